import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countOf } from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import type { ShareHeartbeat } from '../../../../../src/storage-node/groups/share/share-group.ts'
import { newTopic } from '../../../shared/metadata/machine.ts'
import { Coordinator, committed, NOBODY } from './coordinator.ts'

const SESSION_MS = 45_000

async function coordinator(): Promise<Coordinator> {
  const one = await Coordinator.start()
  one.machine.accept({ ...newTopic('t', [[1], [1]]), topicId: '00000000-0000-0000-0000-000000000007' })
  await one.shard.loading
  return one
}

/** Resolves with the error, or with the epoch and the number of partitions; null: they are as before. */
async function beat(
  { shard }: Coordinator,
  memberId: string,
  epoch: number,
  more: Partial<ShareHeartbeat> = {},
) {
  const answer = await shard.shareMembers.heartbeat('g', {
    memberId,
    epoch,
    rackId: null,
    subscribedTopicNames: epoch === 0 ? ['t', 'later'] : null,
    clientId: 'client',
    clientHost: 'host',
    sessionMs: SESSION_MS,
    membersMax: 200,
    ...more,
  })
  return typeof answer === 'string' ? answer : [answer.epoch, answer.assigned && countOf(answer.assigned)]
}

const membersOf = ({ shard }: Coordinator): string[] => [...shard.shares.group('g')!.members.keys()]

test('share members: outlive their coordinator, also after a rewrite of its log', async () => {
  const one = await coordinator()
  assert.deepEqual(await beat(one, 'a', 0), [2, 2])
  await one.next()
  assert.deepEqual(await beat(one, 'a', 2), [2, 2])

  one.clock.aheadMs += 25 * 3_600_000
  const { end } = one.hosted
  assert.deepEqual(await beat(one, 'b', 0), [3, 2])
  await one.clock.pass(0)
  assert.ok(one.hosted.start > end, 'the records of the joins are deleted')
  await one.next()
  assert.deepEqual(
    [await beat(one, 'a', 2), await beat(one, 'b', 3)],
    [
      [3, 2],
      [3, 2],
    ],
  )
})

test('share members: a heartbeat without news writes nothing, and tells no partitions', async () => {
  const one = await coordinator()
  await beat(one, 'a', 0)
  const { end } = one.hosted
  assert.deepEqual([await beat(one, 'a', 2), one.hosted.end], [[2, null], end])
})

test('share members: a new topic is assigned, and told until the member names its epoch', async () => {
  const one = await coordinator()
  await beat(one, 'a', 0)
  one.machine.accept({ ...newTopic('later', [[1]]), topicId: '00000000-0000-0000-0000-000000000008' })
  assert.deepEqual(
    [await beat(one, 'a', 2), await beat(one, 'a', 2), await beat(one, 'a', 3)],
    [
      [3, 3],
      [3, 3],
      [3, null],
    ],
  )
  assert.equal(await beat(one, 'a', 1), 'FENCED_MEMBER_EPOCH')
})

test('share members: a silent one is removed after its session, and the group stays', async () => {
  const one = await coordinator()
  await beat(one, 'a', 0)
  await beat(one, 'b', 0)
  await one.clock.pass(SESSION_MS - 1)
  await beat(one, 'b', 3)
  assert.deepEqual(membersOf(one), ['a', 'b'])
  await one.clock.pass(1)
  assert.deepEqual([membersOf(one), await beat(one, 'a', 2)], [['b'], 'UNKNOWN_MEMBER_ID'])

  await one.next()
  assert.deepEqual(membersOf(one), ['b'])
  await one.clock.pass(60_000)
  assert.equal(one.shard.shares.group('g')!.state, 'Empty')
})

test('share members: a full group takes no further one, but its own may join again', async () => {
  const one = await coordinator()
  await beat(one, 'a', 0)
  assert.equal(await beat(one, 'b', 0, { membersMax: 1 }), 'GROUP_MAX_SIZE_REACHED')
  assert.deepEqual(await beat(one, 'a', 0, { membersMax: 1 }), [2, 2])
})

test('share groups: an id is taken while an open transaction has offsets for it', async () => {
  const one = await coordinator()
  const producer = { producerId: 7, producerEpoch: 0 }
  assert.equal(await one.shard.commitInTransaction('g', NOBODY, producer, [committed(1)]), null)
  assert.equal(await beat(one, 'a', 0), 'GROUP_ID_NOT_FOUND')

  await one.shard.endTransaction({ ...producer, coordinatorEpoch: 0, isCommitted: false })
  assert.deepEqual(await beat(one, 'a', 0), [2, 2])
  assert.equal(
    await one.shard.commitInTransaction('g', NOBODY, { producerId: 8, producerEpoch: 0 }, [committed(1)]),
    'GROUP_ID_NOT_FOUND',
  )
})

test('share members: at a new coordinator they have the session of their group', async () => {
  const one = await coordinator()
  await beat(one, 'a', 0)
  one.sessionMs = 90_000
  await one.next()
  await one.clock.pass(89_999)
  assert.deepEqual(membersOf(one), ['a'])
  await one.clock.pass(1)
  assert.deepEqual(membersOf(one), [])
})
