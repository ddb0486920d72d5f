import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import type { RequestOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { deleteGroups } from '../../src/shared/protocol/kafka/apis/delete-groups.ts'
import { describeGroups } from '../../src/shared/protocol/kafka/apis/describe-groups.ts'
import { findCoordinator, GROUP } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { groupHeartbeat } from '../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import { joinGroup } from '../../src/shared/protocol/kafka/apis/join-group.ts'
import { leaveGroup } from '../../src/shared/protocol/kafka/apis/leave-group.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { offsetDelete } from '../../src/shared/protocol/kafka/apis/offset-delete.ts'
import { syncGroup } from '../../src/shared/protocol/kafka/apis/sync-group.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

const INSTANCE = 'till'
/** Subscription to the topic `orders`, as consumers write it: version, names of topics, and no data of their own. */
const SUBSCRIPTION = Buffer.from([0, 0, 0, 0, 0, 1, 0, 6, ...Buffer.from('orders'), 255, 255, 255, 255])

const NAMES = new Map<number, string>(Object.entries(KAFKA_ERRORS).map(([name, code]) => [code, name]))

describe('what a coordinator of groups refuses', () => {
  let cluster: Cluster
  let client: RawClient
  before(async () => {
    cluster = await startCluster({
      config: { 'group.max.size': '1', 'group.min.session.timeout.ms': '6000' },
    })
    client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
  })
  after(async () => {
    client?.close()
    await cluster?.stop()
  })
  beforeEach(async () => {
    await cluster.reset()
    await cluster.createTopic('orders')
    await cluster.createTopic('bills')
    const asked = { key: 'any', keyType: GROUP, coordinatorKeys: [] }
    while ((await client.ask(findCoordinator, 3, asked)).errorCode !== KAFKA_ERRORS.NONE);
  })

  function join(request: Partial<RequestOf<typeof joinGroup>> = {}) {
    return client.ask(joinGroup, 5, {
      groupId: 'readers',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      memberId: '',
      groupInstanceId: INSTANCE,
      protocolType: 'consumer',
      reason: null,
      protocols: [{ name: 'range', metadata: SUBSCRIPTION }],
      ...request,
    })
  }

  /** Makes a stable group of one static member. Returns how the member names itself. */
  async function stable() {
    const { memberId, generationId } = await join()
    const member = { groupId: 'readers', memberId, generationId, groupInstanceId: INSTANCE }
    const assignments = [{ memberId, assignment: Buffer.from('all') }]
    const protocol = { protocolType: null, protocolName: null }
    assert.equal(
      (await client.ask(syncGroup, 3, { ...member, ...protocol, assignments })).errorCode,
      KAFKA_ERRORS.NONE,
    )
    return member
  }

  async function commit(request: Partial<RequestOf<typeof offsetCommit>>, metadata = '', topic = 'orders') {
    const committed = { committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: metadata }
    const answer = await client.ask(offsetCommit, 8, {
      groupId: 'readers',
      generationId: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: [{ name: topic, partitions: [{ partitionIndex: 0, ...committed }] }],
      ...request,
    })
    return nameOf(answer.topics[0]!.partitions[0]!)
  }

  test('a member must name a group, and a session timeout within the limits', async () => {
    assert.equal(nameOf(await join({ groupId: '' })), 'INVALID_GROUP_ID')
    const member = { groupId: '', memberId: 'a', generationId: 1, groupInstanceId: null }
    assert.equal(nameOf(await client.ask(groupHeartbeat, 4, member)), 'INVALID_GROUP_ID')
    const nothing = { protocolType: null, protocolName: null, assignments: [], members: [] }
    assert.equal(nameOf(await client.ask(syncGroup, 3, { ...member, ...nothing })), 'INVALID_GROUP_ID')
    assert.equal(nameOf(await client.ask(leaveGroup, 3, { ...member, ...nothing })), 'INVALID_GROUP_ID')
    for (const sessionTimeoutMs of [1, 1_800_001])
      assert.equal(nameOf(await join({ sessionTimeoutMs })), 'INVALID_SESSION_TIMEOUT')
  })

  test('a group has at most `group.max.size` members', async () => {
    await stable()
    assert.equal(nameOf(await join({ groupInstanceId: null })), 'GROUP_MAX_SIZE_REACHED')
  })

  test('an offset comes from a member, for a topic that is there, with a short text', async () => {
    const member = await stable()
    assert.equal(await commit(member), 'NONE')
    assert.equal(await commit(member, 'x'.repeat(4_097)), 'OFFSET_METADATA_TOO_LARGE')
    assert.equal(await commit(member, '', 'nowhere'), 'UNKNOWN_TOPIC_OR_PARTITION')
    assert.equal(await commit({}), 'UNKNOWN_MEMBER_ID')
  })

  test('a group with members is not deleted, nor its offsets in the topics that it reads', async () => {
    await stable()
    const { results } = await client.ask(deleteGroups, 2, { groupsNames: ['readers', 'unknown'] })
    assert.deepEqual(results.map(nameOf), ['NON_EMPTY_GROUP', 'GROUP_ID_NOT_FOUND'])
    const partitions = [{ partitionIndex: 0 }]
    const topics = ['orders', 'bills'].map(name => ({ name, partitions }))
    const deleted = await client.ask(offsetDelete, 0, { groupId: 'readers', topics })
    assert.deepEqual(
      deleted.topics.map(topic => [topic.name, ...topic.partitions.map(nameOf)]),
      [
        ['orders', 'GROUP_SUBSCRIBED_TO_TOPIC'],
        ['bills', 'NONE'],
      ],
    )
  })

  test('a group that is not there is dead, and newer clients are told that it is unknown', async () => {
    const request = { groups: ['unknown'], includeAuthorizedOperations: false }
    const asked = async (version: number) => (await client.ask(describeGroups, version, request)).groups[0]!
    const [older, newer] = [await asked(5), await asked(6)]
    assert.deepEqual([older.groupState, nameOf(older)], ['Dead', 'NONE'])
    assert.deepEqual([newer.groupState, nameOf(newer)], ['Dead', 'GROUP_ID_NOT_FOUND'])
  })

  test('an administrator removes a member by its instance id', async () => {
    const member = await stable()
    const members = [INSTANCE, 'nobody'].map(groupInstanceId => ({
      memberId: '',
      groupInstanceId,
      reason: null,
    }))
    const left = await client.ask(leaveGroup, 5, { groupId: 'readers', memberId: '', members })
    assert.deepEqual(left.members.map(nameOf), ['NONE', 'UNKNOWN_MEMBER_ID'])
    assert.equal(nameOf(await client.ask(groupHeartbeat, 4, member)), 'UNKNOWN_MEMBER_ID')
  })
})

function nameOf({ errorCode }: { readonly errorCode: number }): string | undefined {
  return NAMES.get(errorCode)
}
