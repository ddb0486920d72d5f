import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DmqError } from 'dmq-wire/base/errors'
import {
  type HistoryEntry,
  PARTITIONS_KEPT,
  TOPICS_KEPT,
} from '../../../../src/metadata-node/history/entry.ts'
import { History } from '../../../../src/metadata-node/history/history.ts'
import { type HistoryFilter, historyPage } from '../../../../src/metadata-node/history/history-page.ts'
import { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import type { Command } from '../../../../src/shared/metadata/command.ts'
import { History as RandomHistory } from '../../shared/metadata/history.ts'
import { brokerProcess, type Intent, newTopic } from '../../shared/metadata/machine.ts'
import { FakeClock } from '../consensus/fake-clock.ts'
import { HistoryMachine } from '../controller/history-machine.ts'

function page(machine: HistoryMachine, filter: Partial<HistoryFilter> = {}) {
  return historyPage(machine.metadata.history, machine.image, { limit: 100, ...filter })
}

const versions = (entries: readonly { version: number }[]): number[] => entries.map(({ version }) => version)

test('every kind of command has its sentence', () => {
  const machine = new HistoryMachine().withBrokers(1, 2, 3)
  machine.withTopic(
    'orders',
    [
      [1, 2],
      [2, 1],
    ],
    { 'retention.ms': '7' },
  )
  machine.accept({
    type: 'UpdateTopicConfigCommand',
    topicName: 'orders',
    config: { 'retention.ms': null, 'min.insync.replicas': '2' },
  })
  machine.accept({ type: 'CreatePartitionsCommand', topicName: 'orders', from: 2, assignments: [[1, 2]] })
  machine.setIsr('orders', [1])
  machine.lose(2)
  machine.setStatus(2, 'ONLINE')
  machine.setIsr('orders', [1, 2])
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' })
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: null })
  machine.accept({
    type: 'ElectLeadersCommand',
    electionType: 'PREFERRED',
    partitions: [{ topic: 'orders', partition: 0 }],
  })
  machine.accept({
    type: 'AlterReplicasCommand',
    cause: 'MANUAL',
    changes: [{ topic: 'orders', partition: 0, replicas: [1, 3] }],
  })
  machine.accept({
    type: 'AlterReplicasCommand',
    cause: 'MANUAL',
    changes: [{ topic: 'orders', partition: 0, replicas: null }],
  })
  machine.accept({
    type: 'AlterReplicasCommand',
    cause: 'MANUAL',
    changes: [{ topic: 'orders', partition: 0, replicas: [1, 3] }],
  })
  machine.setIsr('orders', [1, 2, 3])
  machine.accept(brokerProcess(4, 'first'))
  machine.accept({ type: 'UnregisterBrokerCommand', brokerId: 4, force: false })
  machine.accept({ type: 'DeleteTopicCommand', topicName: 'orders' })
  assert.deepEqual(machine.texts, [
    'broker 1 registered at localhost:9001',
    'broker 2 registered at localhost:9002',
    'broker 3 registered at localhost:9003',
    'topic orders created: 2 partitions, 2 replicas each',
    'topic orders: retention.ms is its default again, min.insync.replicas=2',
    'topic orders: 1 partition added, 3 in all',
    'orders-0: ISR [1,2] -> [1], ELR [] -> [2], said by broker 1',
    'broker 2 OFFLINE: no heartbeat for 6000 ms; 2 partitions changed',
    'broker 2 ONLINE: told so by a test',
    'orders-0: ISR [1] -> [1,2], ELR [2] -> [], said by broker 1',
    'broker 1 is to be drained; 1 partition changed',
    'broker 1 is no longer drained',
    'orders-0: leader 2 -> 1 (preferred election)',
    'orders-0: replicas [1,2] -> [1,2,3], moves to [1,3] (manual move)',
    'orders-0: replicas [1,2,3] -> [1,2], the move to [1,3] is given up (manual move, cancelled by an operator)',
    'orders-0: replicas [1,2] -> [1,2,3], moves to [1,3] (manual move)',
    'orders-0: ISR [1,2] -> [1,3], replicas [1,2,3] -> [1,3], the move is done, said by broker 1',
    'broker 4 registered at localhost:9004',
    'broker 4 was removed',
    'topic orders deleted',
  ])
})

test('a move that is given up is told by who began it, and who gave it up', () => {
  const machine = new HistoryMachine().withBrokers(1, 2, 3)
  machine.withTopic('orders', [[1, 2]])
  const alter = (cause: 'MANUAL' | 'REBALANCE', replicas: number[] | null): void =>
    void machine.accept({
      type: 'AlterReplicasCommand',
      cause,
      changes: [{ topic: 'orders', partition: 0, replicas }],
    })
  alter('REBALANCE', [1, 3])
  alter('MANUAL', null)
  alter('REBALANCE', [1, 3])
  alter('REBALANCE', null)
  alter('REBALANCE', [1, 3])
  alter('MANUAL', [2, 3])
  const ends = machine.texts.slice(-6).map(text => text.slice(text.lastIndexOf('(')))
  assert.deepEqual(ends, [
    '(rebalance move)',
    '(rebalance move, cancelled by an operator)',
    '(rebalance move)',
    '(rebalance move, cancelled by the controller)',
    '(rebalance move)',
    '(manual move)',
  ])
})

test('a process that amends what it says of itself has not registered again', () => {
  const machine = new HistoryMachine().withBrokers(1)
  const first = brokerProcess(4, 'first')
  machine.accept(first)
  machine.accept({ ...first, pairedMetadataServiceId: 2 } as Intent)
  machine.accept({ ...first, rack: 'b' } as Intent)
  machine.accept({ ...first, rack: 'b', incarnationId: 'second' } as Intent)
  assert.deepEqual(machine.texts.slice(-4), [
    'broker 4 registered at localhost:9004',
    'broker 4 is paired with metadata node 2 now',
    'broker 4 is paired with no metadata node now',
    'broker 4 registered again at localhost:9004, rack b',
  ])
})

test('an entry says who asked, and under which key', () => {
  const machine = new HistoryMachine().withBrokers(1)
  machine.accept({
    ...newTopic('orders', [[1]]),
    by: 'POST /topics',
    idempotency: { key: 'k1', request: 'r' },
  } as Intent)
  const { by, idempotencyKey, time, commandType, topics } = page(machine).entries.at(-1)!
  assert.deepEqual(
    [by, idempotencyKey, time, commandType, topics],
    ['POST /topics', 'k1', machine.index * 1000, 'CreateTopicCommand', ['orders']],
  )
  assert.equal(page(machine).entries[0]!.by, null)
})

test('what is rejected, repeated or changes nothing is not in the history', () => {
  const machine = new HistoryMachine().withBrokers(1).withTopic('orders', [[1]])
  machine.refuse(newTopic('orders', [[1]]), 'TOPIC_ALREADY_EXISTS')
  machine.ignore({ type: 'UpdateTopicConfigCommand', topicName: 'orders', config: {} })
  assert.equal(machine.texts.length, 2)
})

test('of a topic it shows the partitions as they were and as they became', () => {
  const machine = new HistoryMachine()
    .withBrokers(1, 2)
    .withTopic('orders', [
      [1, 2],
      [2, 1],
    ])
    .withTopic('other', [[1, 2]])
  const lost = machine.lose(1)
  const { entries } = page(machine, { topic: 'orders' })
  assert.deepEqual(versions(entries), [3, lost])
  const { partitions, complete, partitionCount, topics, topicCount } = entries[1]!
  assert.deepEqual([complete, partitionCount, topics, topicCount], [true, 3, ['orders', 'other'], 2])
  assert.deepEqual(partitions[0], {
    topic: 'orders',
    partition: 0,
    text: 'orders-0: leader 1 -> 2, ISR [1,2] -> [2]',
    before: { leader: 1, leaderEpoch: 0, partitionEpoch: 0, replicas: [1, 2], isr: [1, 2], elr: [] },
    after: { leader: 2, leaderEpoch: 1, partitionEpoch: 1, replicas: [1, 2], isr: [2], elr: [] },
  })
  assert.deepEqual(
    partitions.map(({ partition }) => partition),
    [0, 1],
  )
})

test('of a broker it shows what it did itself, and its part in partitions', () => {
  const machine = new HistoryMachine()
    .withBrokers(1, 2, 3)
    .withTopic('a', [[1, 2]])
    .withTopic('b', [[1, 3]])
  machine.setIsr('a', [1])
  machine.setIsr('b', [1])
  assert.deepEqual(versions(page(machine, { broker: 2 }).entries), [2, 6])
  assert.deepEqual(
    page(machine, { broker: 3, topic: 'b' }).entries.map(({ text }) => text),
    ['b-0: ISR [1,3] -> [1], said by broker 1'],
  )
})

test('pages follow each other; without a beginning it is the newest', () => {
  const machine = new HistoryMachine().withBrokers(1, 2, 3, 4, 5)
  assert.deepEqual(versions(page(machine, { limit: 2 }).entries), [4, 5])
  assert.equal(page(machine, { limit: 2 }).next, undefined)
  const first = page(machine, { from: 2, limit: 2 })
  assert.deepEqual([versions(first.entries), first.next], [[2, 3], 3])
  const second = page(machine, { after: 3, to: 4, limit: 2 })
  assert.deepEqual([versions(second.entries), second.next], [[4], undefined])
  assert.deepEqual(page(machine, { from: 9 }).entries, [])
  assert.deepEqual(versions(page(machine, { from: 0 }).entries), [1, 2, 3, 4, 5])
})

function plain(version: number): HistoryEntry {
  return {
    version,
    time: version,
    commandType: 'DeleteTopicCommand',
    text: 'x'.repeat(100),
    by: null,
    idempotencyKey: null,
    topics: [],
    topicCount: 0,
    brokers: [],
    statuses: [],
    partitions: [],
    partitionCount: 0,
  }
}

test('it is bounded in entries and in bytes, and what is forgotten is VERSION_COMPACTED', () => {
  const image = new HistoryMachine().image
  for (const bounds of [
    { entriesMax: 10, bytesMax: 1e9 },
    { entriesMax: 1e9, bytesMax: 4_000 },
  ]) {
    const history = new History(0, [], bounds)
    for (let version = 1; version <= 100; version++) {
      history.add(plain(version))
      assert(history.entries.length <= 10)
      assert.equal(history.entries[0]!.version, history.from + 1)
    }
    const { from } = history
    const ask = (filter: Partial<HistoryFilter>) => historyPage(history, image, { limit: 100, ...filter })
    assert.deepEqual(ask({ from: from + 1 }), ask({ after: from }))
    assert.equal(ask({}).knownAfter, from)
    for (const filter of [{ from }, { from: 0 }, { after: from - 1 }])
      assert.throws(
        () => ask(filter),
        (error: DmqError) => error.code === 'VERSION_COMPACTED',
      )
  }
})

test('one entry larger than all bounds is kept alone', () => {
  const history = new History(0, [], { entriesMax: 10, bytesMax: 10 })
  history.add(plain(1))
  history.add(plain(2))
  assert.deepEqual([versions(history.entries), history.from], [[2], 1])
})

test('the loss of a large broker keeps a bounded part, counts the rest, and is found by any topic', () => {
  const machine = new HistoryMachine().withBrokers(1, 2)
  const topics = TOPICS_KEPT + 5
  for (let i = 0; i < topics; i++) machine.withTopic(`t${i}`, [[1, 2]])
  const lost = machine.lose(1)
  const entry = machine.metadata.history.entries.at(-1)!
  assert.deepEqual(
    [entry.partitions.length, entry.partitionCount, entry.topics.length, entry.topicCount],
    [PARTITIONS_KEPT, topics, TOPICS_KEPT, topics],
  )
  for (const topic of ['t0', `t${topics - 1}`]) {
    const found = page(machine, { topic }).entries.at(-1)!
    assert.deepEqual([found.version, found.complete], [lost, false])
  }
  machine.withTopic('later', [[2]])
  assert.deepEqual(versions(page(machine, { topic: 'later' }).entries), [lost + 1])
})

test('a node that starts from a snapshot knows what came before it', () => {
  const machine = new HistoryMachine().withBrokers(1, 2).withTopic('orders', [[1, 2]])
  machine.lose(1)
  const metadata = new MetadataState(new FakeClock())
  copy(machine.metadata, metadata)
  assert.deepEqual(metadata.history.entries, machine.metadata.history.entries)
  assert.equal(metadata.history.from, 0)
  assert.equal(metadata.image.stateHash, machine.image.stateHash)
})

test('a snapshot holds as much of the history as it may, the newest first', () => {
  const machine = new HistoryMachine(
    new MetadataState(new FakeClock(), { savedHistoryBytes: 600 }),
  ).withBrokers(1, 2, 3, 4, 5, 6)
  const metadata = new MetadataState(new FakeClock())
  copy(machine.metadata, metadata)
  const { entries, from } = metadata.history
  assert(entries.length > 0 && entries.length < 6)
  assert.deepEqual(entries, machine.metadata.history.entries.slice(-entries.length))
  assert.equal(from, 6 - entries.length)
  const none = new MetadataState(new FakeClock())
  copy(
    new HistoryMachine(new MetadataState(new FakeClock(), { savedHistoryBytes: 0 })).withBrokers(1, 2)
      .metadata,
    none,
  )
  assert.deepEqual([none.history.entries, none.history.from], [[], 2])
})

test('the history in a snapshot is that of the moment when it was begun', () => {
  const machine = new HistoryMachine().withBrokers(1, 2)
  const pieces = machine.metadata.capture()
  machine.withBrokers(3)
  const metadata = new MetadataState(new FakeClock())
  install(pieces, metadata)
  assert.deepEqual(versions(metadata.history.entries), [1, 2])
})

function copy(from: MetadataState, to: MetadataState): void {
  install(from.capture(), to)
}

function install(pieces: Iterable<Uint8Array>, to: MetadataState): void {
  const restoration = to.restore()
  for (const piece of pieces) restoration.take(piece)
  restoration.install()
}

test('nodes that apply the same commands tell the same history', () => {
  const random = new RandomHistory(7)
  const nodes = [new HistoryMachine(), new HistoryMachine()]
  for (let i = 0; i < 300; i++) {
    const command = random.next(nodes[0]!.image) as Command
    for (const node of nodes) node.apply(command as Intent)
  }
  assert.deepEqual(nodes[0]!.metadata.history.entries, nodes[1]!.metadata.history.entries)
  assert(nodes[0]!.texts.length > 50)
  for (const text of nodes[0]!.texts) assert.doesNotMatch(text, /of which nothing can be told|undefined/)
})
