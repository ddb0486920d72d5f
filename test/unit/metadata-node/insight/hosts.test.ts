import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkHost } from '../../../../src/metadata-node/controller/brokers/host-check.ts'
import { sharedHosts } from '../../../../src/metadata-node/insight/explain/host-findings.ts'
import { planOf } from '../../../../src/metadata-node/insight/plan/plan.ts'
import { commandsFor } from '../../../../src/metadata-node/insight/plan/planned.ts'
import { notesOnSharedHosts } from '../../../../src/metadata-node/insight/plan/shared-hosts.ts'
import { topicDefaults } from '../../../../src/shared/metadata/topic-defaults.ts'
import { moved, newTopic, plainBroker, raised } from '../../shared/metadata/machine.ts'
import { HistoryMachine, lines } from '../controller/history-machine.ts'
import { ReadyClock } from './ready-clock.ts'

/** Brokers 1 and 11 share a machine. Broker 1 has registered alone, before there were hosts. */
function twoHosts(): HistoryMachine {
  const machine = new HistoryMachine().withBrokers(1, 2)
  machine.accept(raised(17))
  machine.accept(plainBroker(11, { hostId: 1 }))
  return machine
}

test('plan lose-host: loses all brokers of the machine, whichever is named', async () => {
  const { metadata } = twoHosts().withTopic('t', [[1], [11], [2]])
  for (const brokerId of [1, 11]) {
    const { outcome } = await planOf({ metadata, clock: new ReadyClock() }, image =>
      commandsFor(image, { action: 'lose-host', brokerId }, () => assert.fail()),
    )
    assert.deepEqual(outcome.leaderless.first.toSorted(), ['t-0', 't-1'])
  }
  assert.throws(
    () => commandsFor(metadata.image, { action: 'lose-host', brokerId: 7 }, () => assert.fail()),
    { code: 'UNKNOWN_BROKER' },
  )
})

test("plan: notes an operator's lists that put two replicas on one host", () => {
  const notes = notesOnSharedHosts(twoHosts().image, [
    newTopic('t', [
      [1, 2],
      [1, 11],
    ]),
    moved('u', [11, 1]),
    moved('v', null),
  ])
  assert.deepEqual(notes, [
    '2 partitions would have several replicas on one host, which are lost together: t-1, u-0',
  ])
})

test('explain: names replicas that share a host, but not a move within a host', () => {
  const machine = twoHosts().withTopic('moving', [[1, 2]])
  machine.accept(moved('moving', [11, 2]))
  assert.equal(machine.theFinding('moving').code, 'MOVING')
  assert.deepEqual(sharedHosts(machine.image), [])

  machine.withTopic('t', [[11, 1]])
  assert.equal(
    machine.theFinding('t').what,
    't-0 has 2 replicas on host 1, which are lost together: brokers 11, 1',
  )
  assert.match(sharedHosts(machine.image)[0]!.what, /^1 partition has several replicas on one host/)
})

test('explain: tells a broker that is away alone from a machine that is away', () => {
  const machine = twoHosts()
  const cause = (brokerId: number) => lines(machine.explainedBroker(brokerId)[0]!)[1]?.trim()
  machine.lose(11)
  assert.equal(cause(11), 'host 1 still runs broker 1')
  machine.lose(1)
  machine.lose(2)
  assert.deepEqual([cause(11), cause(2)], ['all brokers of host 1 are away: 1, 11', undefined])
})

test('registration: a shared host needs level 17, and one id for all its brokers', () => {
  const old = new HistoryMachine().withBrokers(1)
  old.accept(raised(16))
  checkHost(old.image, { brokerId: 2 })
  assert.throws(() => checkHost(old.image, { brokerId: 11, hostId: 1 }), /is at 16.*dmq features upgrade/)

  const { image } = twoHosts()
  checkHost(image, { brokerId: 21, hostId: 1 })
  assert.throws(() => checkHost(image, { brokerId: 21, hostId: 11 }), /--host-id 1$/)
  assert.throws(() => checkHost(image, { brokerId: 1, hostId: 2 }), /start broker 11 with --host-id 2/)
})

test('registration: a repeat without the host takes it away', () => {
  const machine = twoHosts()
  machine.accept(plainBroker(11))
  assert.equal('hostId' in machine.image.broker(11)!, false)
})

test('topic defaults: no more replicas than hosts', () => {
  const machine = twoHosts()
  machine.accept({ type: 'ChangeClusterConfigCommand', config: { 'default.replication.factor': '3' } })
  assert.equal(topicDefaults(machine.image).replicationFactor, 2)
})
