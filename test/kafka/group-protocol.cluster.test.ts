import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { consumerGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { findCoordinator, GROUP } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { groupHeartbeat } from '../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import { joinGroup } from '../../src/shared/protocol/kafka/apis/join-group.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { offsetFetch } from '../../src/shared/protocol/kafka/apis/offset-fetch.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { joining } from '../harness/kafka/requests.ts'

const { NONE, MEMBER_ID_REQUIRED } = KAFKA_ERRORS

/** With {@link COSTLY_PATTERN}, so many long names take several looks. */
const LONG_NAMES = Array.from({ length: 60 }, (_, i) => `${'x'.repeat(240)}${i}`)
const COSTLY_PATTERN = `${'.?'.repeat(500)}[0-9]`

describe('the rules of groups', () => {
  let cluster: Cluster
  let client: RawClient
  before(async () => {
    cluster = await startCluster({
      topics: Object.fromEntries(['orders', ...LONG_NAMES].map(name => [name, 1])),
    })
    client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    const asked = { key: 'any', keyType: GROUP, coordinatorKeys: [] }
    while ((await client.ask(findCoordinator, 3, asked)).errorCode !== NONE);
  })
  after(async () => {
    client?.close()
    await cluster?.stop()
  })

  function join(version: number, memberId = '', member = client): void {
    member.send(joinGroup, version, {
      groupId: 'mixed',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      memberId,
      groupInstanceId: null,
      protocolType: 'consumer',
      reason: null,
      protocols: [{ name: 'range', metadata: Buffer.from('topics') }],
    })
  }

  test('an old client joins a group at once; a new one gets its member id first, and joins with it', async () => {
    join(1)
    const old = await client.answer(joinGroup, 1)
    assert.deepEqual([old.errorCode, old.leader], [NONE, old.memberId])
    join(5)
    const { errorCode, memberId } = await client.answer(joinGroup, 5)
    assert.equal(errorCode, MEMBER_ID_REQUIRED)
    // A request waits for the answer to the one before it, so each member needs its own connection.
    const other = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    join(5, memberId, other)
    const beat = {
      groupId: 'mixed',
      generationId: old.generationId,
      memberId: old.memberId,
      groupInstanceId: null,
    }
    while ((await client.ask(groupHeartbeat, 1, beat)).errorCode !== KAFKA_ERRORS.REBALANCE_IN_PROGRESS);
    join(1, old.memberId)
    assert.equal((await other.answer(joinGroup, 5)).errorCode, NONE)
    assert.equal((await client.answer(joinGroup, 1)).members.length, 2)
    other.close()
  })

  test('KIP-848: the first assignment by a pattern has all its topics', async () => {
    const request = joining('by pattern', 'a', [], { subscribedTopicRegex: COSTLY_PATTERN })
    const { assignment } = await client.ask(consumerGroupHeartbeat, 1, request as never)
    assert.equal(assignment?.topicPartitions.length, LONG_NAMES.length)
  })

  test('OffsetFetch: returns what was committed just before on the connection, whatever number that is', async () => {
    for (const committedOffset of [7, -2, -915_623_761_772, 2n ** 63n - 2n, -(2n ** 62n) - 1n, 8]) {
      const partitions = [
        { partitionIndex: 0, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' },
      ]
      const nobody = { generationId: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
      client.send(offsetCommit, 8, { groupId: 'eager', ...nobody, topics: [{ name: 'orders', partitions }] })
      client.send(offsetFetch, 7, { groupId: 'eager', topics: null, groups: [], requireStable: false })
      await client.answer(offsetCommit, 8)
      const { topics } = await client.answer(offsetFetch, 7)
      assert.equal(topics[0]?.partitions[0]?.committedOffset, committedOffset)
    }
  })

  test('a committed offset comes back with its epoch and its metadata, and a partition without one is no error', async () => {
    const committed = { committedOffset: 5, committedLeaderEpoch: 3, committedMetadata: 'why' }
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, ...committed }] }]
    const nobody = { generationId: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
    await client.ask(offsetCommit, 8, { groupId: 'readers', ...nobody, topics })

    const wanted = [
      { name: 'orders', partitionIndexes: [0, 7] },
      { name: 'nowhere', partitionIndexes: [0] },
    ]
    const groups = ['readers', 'nobody'].map(groupId => ({
      groupId,
      memberId: null,
      memberEpoch: -1,
      topics: wanted,
    }))
    const request = { groupId: '', topics: null, groups, requireStable: true }
    const answer = await client.ask(offsetFetch, 8, request)
    assert.deepEqual(
      answer.groups.map(({ errorCode }) => errorCode),
      [NONE, NONE],
    )
    const found = answer.groups.flatMap(({ topics }) => topics.flatMap(({ partitions }) => partitions))
    const nothing = { committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode: NONE }
    assert.deepEqual(
      found.map(({ partitionIndex: _, ...each }) => each),
      [
        { committedOffset: 5, committedLeaderEpoch: 3, metadata: 'why', errorCode: NONE },
        ...Array(5).fill(nothing),
      ],
    )
  })
})
