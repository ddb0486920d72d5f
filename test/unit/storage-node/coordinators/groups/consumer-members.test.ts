import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { i32, list, struct, text } from '../../../../../src/shared/protocol/kafka/fields.ts'
import { assignedPartitions, writeAssignment } from '../../../../../src/shared/protocol/kafka/subscription.ts'
import { WireWriter } from '../../../../../src/shared/protocol/kafka/wire-writer.ts'
import { wireListOf } from '../../../../../src/storage-node/coordinators/groups/stored-consumer-groups.ts'
import type { JoinAnswer, JoinRequest } from '../../../../../src/storage-node/groups/classic/messages.ts'
import type {
  ConsumerHeartbeat,
  HeartbeatAnswer,
} from '../../../../../src/storage-node/groups/consumer/messages.ts'
import { NO_PARTITIONS } from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import { newTopic } from '../../../shared/metadata/machine.ts'
import { Coordinator, committed, NOBODY } from './coordinator.ts'

const PARTITIONS = 4
const TOPIC_ID = '00000000-0000-0000-0000-000000000007'

/** Starts a coordinator in a cluster with a topic `t`. Members read from it. */
async function coordinator(): Promise<Coordinator> {
  const one = await Coordinator.start()
  const topic = newTopic(
    't',
    Array.from({ length: PARTITIONS }, () => [1]),
  )
  one.machine.accept({ ...topic, topicId: TOPIC_ID })
  return one
}

function heartbeat(
  memberId: string,
  epoch: number,
  more: Partial<ConsumerHeartbeat> = {},
): ConsumerHeartbeat {
  const details = epoch === 0 ? { topicNames: ['t'], rebalanceTimeoutMs: 60_000 } : {}
  const owned = epoch === 0 ? NO_PARTITIONS : null
  return { memberId, epoch, instanceId: null, details, owned, asksForAll: false, ...more }
}

/** Returns the epoch and the partitions of an answer. Null: the partitions stay as before. */
function epochAndPartitions(
  answer: string | HeartbeatAnswer,
): readonly [epoch: number, partitions: readonly number[] | null] {
  assert.ok(typeof answer !== 'string', `refused: ${answer}`)
  return [
    answer.epoch,
    answer.assigned && wireListOf(answer.assigned).flatMap(({ partitions }) => partitions),
  ]
}

/** Request to join of a member of the classic protocol that reads `t`. `owned`: partitions that it keeps while it joins. */
function joining(
  id: string,
  owned: readonly number[] = [],
  memberId = '',
  instanceId: string | null = null,
): JoinRequest {
  const writer = new WireWriter(64)
  writer.i16(1)
  list(text).codec(0, false).write(writer, ['t'])
  writer.i32(-1)

  const assigned = struct({ topic: text, partitions: list(i32) })
  list(assigned)
    .codec(0, false)
    .write(writer, owned.length === 0 ? [] : [{ topic: 't', partitions: owned }])

  return {
    memberId,
    newMemberId: id,
    asksForId: false,
    instanceId,
    protocolType: 'consumer',
    groupMaxSize: 100,
    clientId: 'client',
    clientHost: 'host',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocols: [{ name: 'range', metadata: Buffer.concat(writer.finish()) }],
  }
}

async function joined(one: Coordinator, ...request: Parameters<typeof joining>): Promise<JoinAnswer> {
  const answer = (await one.shard.join('g', joining(...request)))!
  assert.equal(answer.error, null)
  return answer
}

/** Returns the partitions that a member of the classic protocol is assigned. */
async function synced(one: Coordinator, { memberId, generation }: JoinAnswer): Promise<readonly number[]> {
  const caller = { memberId, instanceId: null, generation }
  const answer = (await one.shard.sync('g', {
    ...caller,
    protocolType: null,
    protocol: null,
    assignments: [],
  }))!
  assert.equal(answer.error, null)
  return assignedPartitions(answer.assignment).flatMap(({ partitions }) => partitions)
}

test('the next coordinator goes on where the one before was, also when the log was written anew', async () => {
  const one = await coordinator()
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('a', 0))), [
    2,
    [0, 1, 2, 3],
  ])
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 0))), [3, []])
  const halved = epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('a', 2)))
  assert.deepEqual(halved, [2, [0, 1]])
  const metadata = 'm'.repeat(2_000)
  for (let i = 0; one.hosted.start === 0; i++)
    await one.shard.commit('other', NOBODY, [{ ...committed(i), metadata }])
  await one.next()
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 3))), [3, []])
  const owned = new Map([[TOPIC_ID, new Set([0, 1])]])
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('a', 2, { owned }))), [
    3,
    null,
  ])
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 3))), [3, [2, 3]])
})

test('a group that is left and deleted leaves nothing', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('a', -1))), [-1, null])
  assert.equal(one.shard.group('g')!.group.state, 'Empty')
  assert.equal(await one.shard.delete('g'), null)
  await one.next()
  assert.deepEqual([...one.shard.groups], [])
})

test('who is in no group is refused, and leaves none', async () => {
  const { shard } = await coordinator()
  assert.equal(await shard.consumerHeartbeat('g', heartbeat('a', 5)), 'GROUP_ID_NOT_FOUND')
  assert.deepEqual([...shard.groups], [])
})

test('a group that cannot be kept leaves nothing', async () => {
  const { shard } = await coordinator()
  mock.method(shard.log, 'write', () => null)
  assert.equal(await shard.consumerHeartbeat('g', heartbeat('a', 0)), 'COORDINATOR_NOT_AVAILABLE')
  assert.deepEqual([...shard.groups], [])
})

test('a member of the classic protocol follows in a group that the coordinator shares out', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  const follower = await joined(one, 'b')
  assert.deepEqual([follower.leader, follower.members, follower.generation], ['', [], 3])
  assert.deepEqual(await synced(one, follower), [], 'a has to give up something first')
  const caller = { memberId: 'b', instanceId: null, generation: 3 }
  assert.equal(one.shard.heartbeat('g', caller), null)

  await one.shard.consumerHeartbeat('g', heartbeat('a', 2))
  const owned = new Map([[TOPIC_ID, new Set([0, 1])]])
  await one.shard.consumerHeartbeat('g', heartbeat('a', 2, { owned }))
  assert.equal(one.shard.heartbeat('g', caller), 'REBALANCE_IN_PROGRESS')
  assert.deepEqual(await synced(one, await joined(one, 'b', [], 'b')), [2, 3])
})

test('a group of the classic protocol takes in a newer member, and goes on by itself when that has left', async () => {
  const one = await coordinator()
  const first = await joined(one, 'a')
  const all = [
    {
      memberId: 'a',
      assignment: Buffer.from('000000000001000174000000040000000000000001000000020000000300000000', 'hex'),
    },
  ]
  const caller = { memberId: 'a', instanceId: null, generation: first.generation }
  await one.shard.sync('g', { ...caller, protocolType: null, protocol: null, assignments: all })

  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 0))), [2, []])
  assert.equal(one.shard.heartbeat('g', caller), 'REBALANCE_IN_PROGRESS')
  // The member keeps its partitions while it joins, as clients with cooperative rebalancing do.
  const again = await joined(one, 'a', [0, 1, 2, 3], 'a')
  assert.deepEqual(await synced(one, again), [0, 1])
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 2))), [2, null])
  await joined(one, 'a', [0, 1], 'a')
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 2))), [2, [2, 3]])

  await one.next()
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', -1))), [-1, null])
  const { group } = one.shard.group('g')!
  assert.equal(group.state, 'PreparingRebalance')
  await one.next()
  const last = await joined(one, 'a', [], 'a')
  assert.equal(last.leader, 'a', 'it shares out the partitions again')
})

test('a static member that is started again with the newer protocol has what it had', async () => {
  const one = await coordinator()
  const { memberId, generation } = await joined(one, 'old', [], '', 'static')
  const assignment = writeAssignment([{ topic: 't', partitions: [0, 1, 2, 3] }])
  const caller = { memberId, instanceId: 'static', generation, protocolType: null, protocol: null }
  await one.shard.sync('g', { ...caller, assignments: [{ memberId, assignment }] })

  const newer = heartbeat('new', 0, { instanceId: 'static' })
  const details = { ...newer.details, instanceId: 'static' }
  assert.deepEqual(
    epochAndPartitions(await one.shard.consumerHeartbeat('g', { ...newer, details }))[1],
    [0, 1, 2, 3],
  )
  assert.equal(one.shard.heartbeat('g', caller), 'FENCED_INSTANCE_ID')
})

test('a static member of the classic protocol that another one has replaced does not take its place back', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  await joined(one, 'b', [], '', 'static')
  const { generation } = await joined(one, 'b2', [], '', 'static')
  const zombie = await one.shard.join('g', joining('b3', [], 'b', 'static'))
  assert.equal(zombie!.error, 'FENCED_INSTANCE_ID')
  assert.equal(one.shard.heartbeat('g', { memberId: 'b2', instanceId: 'static', generation }), null)
})

test('offsets for an epoch in which the member did not have the partition are refused, in a transaction too', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  const caller = { memberId: 'a', instanceId: null, generation: 0 }
  const transaction = { producerId: 1, producerEpoch: 0 }
  const error = await one.shard.commitInTransaction('g', caller, transaction, [committed(1)])
  assert.equal(error, 'STALE_MEMBER_EPOCH')
  assert.equal(await one.shard.commit('g', caller, [committed(1)]), 'STALE_MEMBER_EPOCH')
})

test('a group settles, though a member of the classic protocol was given partitions that its topic does not have', async () => {
  const one = await coordinator()
  const first = await joined(one, 'a')
  const assignment = writeAssignment([{ topic: 't', partitions: [0, 1, 2, 3, 4, 5] }])
  const caller = { memberId: 'a', instanceId: null, generation: first.generation }
  const assignments = [{ memberId: 'a', assignment }]
  await one.shard.sync('g', { ...caller, protocolType: null, protocol: null, assignments })

  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 0))), [2, []])
  await joined(one, 'a', [], 'a')
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 2))), [2, [2, 3]])
  const owned = new Map([[TOPIC_ID, new Set([2, 3])]])
  assert.deepEqual(epochAndPartitions(await one.shard.consumerHeartbeat('g', heartbeat('b', 2, { owned }))), [
    2,
    null,
  ])
})

test('a session of a member ends while nobody else speaks', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  await one.clock.pass(45_000)
  assert.equal(one.shard.group('g')!.group.state, 'Empty')
})

test('at a new coordinator, a member has the session of its group', async () => {
  const one = await coordinator()
  await one.shard.consumerHeartbeat('g', heartbeat('a', 0))
  one.sessionMs = 10_000
  await one.next()
  await one.clock.pass(9_999)
  assert.notEqual(one.shard.group('g')!.group.state, 'Empty')
  await one.clock.pass(1)
  assert.equal(one.shard.group('g')!.group.state, 'Empty')
})
