import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUPS_TOPIC } from '../../../../../src/shared/metadata/internal-topics.ts'
import { GroupCoordinator } from '../../../../../src/storage-node/coordinators/groups/group-coordinator.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { Brokers, until } from '../../broker/brokers.ts'
import { committed, NOBODY } from './coordinator.ts'

function coordinatorOn(brokers: Brokers): GroupCoordinator {
  const parts = { initialDelayMs: 0, heartbeatMs: 1_000, createTopic: async () => {}, uuid: () => 'id' }
  return new GroupCoordinator({ broker: brokers.broker(1), clock: new FakeClock(), ...parts })
}

test('groups are known to a node that coordinates them, also if no client ever asks for them', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic(GROUPS_TOPIC, 1, {}, [1])
  await brokers.start(1)
  const first = coordinatorOn(brokers)
  const shard = await first.shardOf('billing')
  assert.ok(typeof shard !== 'string')
  assert.equal(await shard.commit('billing', NOBODY, [committed(17)]), null)
  first.stop()

  const next = coordinatorOn(brokers)
  brokers.createTopic('read', 1, {}, [1])
  brokers.changed()
  await until(
    () => 'the groups are loaded',
    () => next.loaded.length > 0,
  )
  const [group] = next.loaded[0]!.groups
  assert.deepEqual([group!.id, next.offsetsOf(group!).map(({ offset }) => offset)], ['billing', [17]])
  next.stop()
})

test('offsets do not count for a topic that was deleted, or if the client has taken them back', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic(GROUPS_TOPIC, 1, {}, [1])
  brokers.createTopic('read', 3, {}, [1])
  await brokers.start(1)
  const coordinator = coordinatorOn(brokers)
  const shard = await coordinator.shardOf('billing')
  assert.ok(typeof shard !== 'string')
  const offsets = [committed(17, 0), committed(-1, 1), { ...committed(5), topic: 'deleted' }]
  assert.equal(await shard.commit('billing', NOBODY, offsets), null)
  assert.deepEqual(
    coordinator.offsetsOf(shard.group('billing')!).map(({ topic, offset }) => [topic, offset]),
    [['read', 17]],
  )
  coordinator.stop()
})
