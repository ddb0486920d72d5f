import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MIN_INSYNC, minIsrFor } from '../../../../src/shared/metadata/min-isr.ts'
import { HistoryMachine } from '../../metadata-node/controller/history-machine.ts'
import { moved, raised } from './machine.ts'

function clusterAt(level: number): HistoryMachine {
  const machine = new HistoryMachine()
  machine.accept(raised(level))
  return machine.withBrokers(1, 2, 3, 4)
}

function requiredOf({ image }: HistoryMachine, name: string): number[] {
  return image.partitionsOf(image.topic(name)!).map(partition => image.minIsrOf(partition).required)
}

test('minimum ISR: comes from the topic, else from all brokers, else from the number of replicas', () => {
  const features = { 'metadata.version': 17 }
  const shared = { features, config: { [MIN_INSYNC]: '1' } }
  assert.deepEqual(minIsrFor({ [MIN_INSYNC]: '5' }, shared, 3), { value: 5, source: 'topic', required: 3 })
  assert.deepEqual(minIsrFor({}, shared, 3), { value: 1, source: 'cluster', required: 1 })
  assert.deepEqual(minIsrFor({}, { features }, 3), { value: 2, source: 'default', required: 2 })
  assert.deepEqual(minIsrFor({}, { features }, 2), { value: 1, source: 'default', required: 1 })
  assert.equal(minIsrFor({}, { features: { 'metadata.version': 16 } }, 3).value, 1)
})

test('minimum ISR: the default decides who stays eligible, and who counts as refusing writes', () => {
  const machine = clusterAt(17).withTopic('t', [[1, 2, 3]])
  machine.lose(3)
  machine.lose(2)
  assert.deepEqual(machine.led('t'), { leader: 1, isr: [1], elr: [2], last: null })
  assert.equal(machine.image.partitionHealth().underMinIsr, 1)
  assert.match(machine.theFinding('t').what, /min\.insync\.replicas is 2 \(the default for its replicas\)/)

  machine.accept({ type: 'ChangeClusterConfigCommand', config: { [MIN_INSYNC]: '1' } })
  assert.deepEqual([machine.led('t').elr, machine.image.partitionHealth().underMinIsr], [[], 0])
})

test('minimum ISR: changes when a move is done, and the history says so', () => {
  const machine = clusterAt(17).withTopic('t', [[1, 2]])
  machine.accept(moved('t', [1, 2, 3]))
  assert.deepEqual(requiredOf(machine, 't'), [1])
  machine.setIsr('t', [1, 2, 3])
  assert.deepEqual(requiredOf(machine, 't'), [2])
  assert.match(machine.texts.at(-1)!, /min\.insync\.replicas of t-0 rises from 1 to 2$/)

  machine.accept(moved('t', [1, 2, 4]))
  machine.setIsr('t', [1, 2, 3, 4])
  assert.doesNotMatch(machine.texts.at(-1)!, /min\.insync/)
  machine.accept(moved('t', [1, 2]))
  assert.match(machine.texts.at(-1)!, /min\.insync\.replicas of t-0 falls from 2 to 1$/)
})

test('level 17: stores a minimum for exactly the topics whose minimum would change', () => {
  const machine = clusterAt(16)
    .withTopic('bare', [[1, 2, 3]])
    .withTopic('own', [[1, 2, 3]], { [MIN_INSYNC]: '3' })
    .withTopic('small', [[1, 2]])
    .withTopic('growing', [[1, 2]])
  machine.accept(moved('growing', [1, 2, 3]))
  machine.accept(raised(17))

  const { image } = machine
  const stored = Object.fromEntries(
    image.topicNames.map(name => [name, image.topic(name)!.config[MIN_INSYNC]]),
  )
  assert.deepEqual(stored, { bare: '1', growing: '1', own: '3', small: undefined })
  assert.equal(
    machine.texts.at(-1),
    'metadata.version is 17 now; 2 topics keep min.insync.replicas=1 as an own config',
  )
})

test('level 17: stores no minimum while all brokers have one', () => {
  const machine = clusterAt(16).withTopic('bare', [[1, 2, 3]])
  machine.accept({ type: 'ChangeClusterConfigCommand', config: { [MIN_INSYNC]: '1' } })
  assert.equal(machine.accept(raised(17)).length, 1)
})

test('configs: are stored as given from level 17, and rewritten before, so that old logs replay alike', () => {
  const storedAt = (level: number) => {
    const machine = clusterAt(level).withTopic('t', [[1]], { 'cleanup.policy': 'delete,compact' })
    const config = { 'log.cleaner.min.cleanable.ratio': '1.0' }
    machine.accept({ type: 'ChangeOwnConfigCommand', kind: 'broker', name: '1', config })
    return Object.values({
      ...machine.image.topic('t')!.config,
      ...machine.image.cluster.ownConfigs![0]!.config,
    })
  }
  assert.deepEqual(storedAt(16), ['compact,delete', '1'])
  assert.deepEqual(storedAt(17), ['delete,compact', '1.0'])
})
