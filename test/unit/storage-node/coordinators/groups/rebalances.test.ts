import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_PARTITIONS } from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import { newTopic } from '../../../shared/metadata/machine.ts'
import { Coordinator, joining } from './coordinator.ts'

/** Takes the rebalances since the last call, each as its cause, its members and the client's reason. */
function taken(one: Coordinator): string[] {
  return one.rebalances
    .splice(0)
    .map(({ cause, members, reason }) =>
      [cause, ...members.map(({ id }) => id), reason ?? []].flat().join(' '),
    )
}

test('rebalances of a classic group: each is reported once, with its cause and member', async () => {
  const one = await Coordinator.start()
  await one.joined('g', { reason: 'it has started' })
  await one.joined('g', { memberId: 'a' })
  await one.joined('g', { memberId: 'a', protocols: [{ name: 'range', metadata: Buffer.from('others') }] })
  one.shard.leave('g', { memberId: 'a', instanceId: null, reason: 'it is closed' })
  assert.deepEqual(taken(one), [
    'joined a it has started',
    'leaderRejoined a',
    'subscriptionChanged a',
    'left a it is closed',
  ])

  await one.joined('g')
  await one.clock.pass(10_000)
  await one.shard.join('g', joining({ newMemberId: 'b', rebalanceTimeoutMs: 1_000 }))
  await one.clock.pass(1_000)
  assert.deepEqual(taken(one), ['joined a', 'sessionExpired a', 'joined b', 'rebalanceTimeout b'])
})

test('rebalances of a classic group: a static member that restarts causes none, unless its assignment is void', async () => {
  const one = await Coordinator.start()
  await one.shard.join('g', joining({ instanceId: 'i' }))
  await one.joined('g', { instanceId: 'i', newMemberId: 'b' })
  await one.joined('g', { instanceId: 'i', newMemberId: 'c' })
  one.shard.leave('g', { memberId: '', instanceId: 'i' })
  assert.deepEqual(taken(one), ['joined a', 'restarted b', 'removed c'])
})

test('rebalances of KIP-848: each new epoch is reported with its cause and member', async () => {
  const one = await Coordinator.start()
  const epochs = new Map<string, number>()
  async function heartbeat(
    memberId: string,
    topicNames?: string[],
    epoch = epochs.get(memberId) ?? 0,
  ): Promise<void> {
    const details = topicNames === undefined ? {} : { topicNames, rebalanceTimeoutMs: 1_000 }
    const owned = epoch === 0 ? NO_PARTITIONS : null
    const answer = await one.shard.consumerHeartbeat('g', {
      memberId,
      epoch,
      instanceId: null,
      details,
      owned,
      asksForAll: false,
    })
    assert.ok(typeof answer !== 'string', `refused: ${answer}`)
    epochs.set(memberId, answer.epoch)
  }

  await heartbeat('a', ['s'])
  await heartbeat('a')
  await heartbeat('a', ['t'])
  one.machine.accept(newTopic('t', [[1], [1]]))
  await heartbeat('a')
  assert.deepEqual(taken(one), ['joined a', 'subscriptionChanged a', 'topicsChanged'])

  await heartbeat('b', ['t'])
  await heartbeat('a')
  await one.clock.pass(1_000)
  await heartbeat('c', ['t'])
  await heartbeat('c', undefined, -1)
  await one.clock.pass(45_000)
  assert.deepEqual(taken(one), ['joined b', 'rebalanceTimeout a', 'joined c', 'left c', 'sessionExpired b'])
})
