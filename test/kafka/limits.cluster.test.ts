import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { sealedBatch } from '../../src/shared/protocol/kafka/records.ts'
import { assignedPartitions, writeAssignment } from '../../src/shared/protocol/kafka/subscription.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { CLOSED, exchange, sent } from './hostile/exchange.ts'

type Many = (item: unknown) => unknown[]

/** Requests with the list that `many` makes. */
const REPEATING: readonly (readonly [api: string, version: number, request: (many: Many) => object])[] = [
  ['Fetch', 11, many => ({ topics: [{ name: 't', partitions: many({}) }] })],
  ['Fetch', 13, many => ({ topics: many({ partitions: [{}] }) })],
  ['ListOffsets', 5, many => ({ topics: many({ name: 't', partitions: [{}] }) })],
  ['DeleteRecords', 0, many => ({ topics: [{ name: 't', partitions: many({}) }] })],
  ['OffsetCommit', 8, many => ({ topics: [{ name: 't', partitions: many({}) }] })],
  ['TxnOffsetCommit', 3, many => ({ topics: [{ name: 't', partitions: many({}) }] })],
  ['OffsetDelete', 0, many => ({ topics: [{ name: 't', partitions: many({}) }] })],
  ['OffsetFetch', 7, many => ({ topics: [{ name: 't', partitionIndexes: many(0) }] })],
  ['OffsetFetch', 8, many => ({ groups: many({ groupId: 'g', topics: null }) })],
  ['DescribeProducers', 0, many => ({ topics: [{ name: 't', partitionIndexes: many(0) }] })],
  ['DescribeConfigs', 1, many => ({ resources: many({ resourceType: 2, resourceName: 't' }) })],
  ['DescribeGroups', 0, many => ({ groups: many('g') })],
  ['ConsumerGroupDescribe', 0, many => ({ groupIds: many('g') })],
  ['DescribeTransactions', 0, many => ({ transactionalIds: many('x') })],
]

describe('requests at their limits', () => {
  let cluster: InnerCluster
  let port: number
  let topicId: string

  before(async () => {
    cluster = await InnerCluster.start()
    port = await kafkaPort(cluster)
    topicId = await createTopic(cluster, 't')
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  const ask = (...request: Parameters<typeof sent>) => exchange(port, sent(...request))

  /** Checks that a request is answered at the limit, and closes its connection above it. */
  async function assertLimit(limit: number, askFor: (count: number) => Promise<unknown>): Promise<void> {
    assert.equal(typeof (await askFor(limit)), 'object')
    assert.equal(await askFor(limit + 1), CLOSED)
  }

  function askWithEntries(topic: string, entries: number): Promise<unknown> {
    return ask('DescribeLogDirs', 1, { topics: [{ topic, partitions: Array(entries - 1).fill(0) }] })
  }

  test('all lists of a request have 100,000 entries together, and fewer beside a long text', async () => {
    await assertLimit(100_000, count => askWithEntries('t'.repeat(249), count))
    await assertLimit(2_048, count => askWithEntries('t'.repeat(16_384), count))
  })

  test('all texts of a request have 8 MiB together', () =>
    assertLimit(262, count => ask('ListGroups', 4, { statesFilter: Array(count).fill('x'.repeat(32_000)) })))

  test('tagged fields count as entries, in the header and in the body', async () => {
    const { frame, ...rest } = sent('ListGroups', 3, {})
    const [none, tooMany] = ['00', `a18d06${'0000'.repeat(100_001)}`]
    for (const tags of [tooMany + none, none + tooMany]) {
      const tagged = Buffer.concat([frame.subarray(0, -2), Buffer.from(tags, 'hex')])
      assert.equal(await exchange(port, { ...rest, frame: tagged }), CLOSED)
    }
  })

  test('an assignment with too many entries is not read', () => {
    const assignment = writeAssignment([{ topic: 't', partitions: Array(100_000).fill(0) }])
    assert.equal(assignedPartitions(assignment).length, 0)
  })

  for (const [api, version, request] of REPEATING)
    test(`${api} ${version} may name one thing ten times`, () =>
      assertLimit(10, count =>
        ask(
          api,
          version,
          request(item => Array(count).fill(item)),
        ),
      ))

  test('a fetch may name a topic anew for each of its partitions', async () => {
    const topics = Array.from({ length: 20 }, (_, partition) => ({ topicId, partitions: [{ partition }] }))
    assert.equal((await ask('Fetch', 13, { topics })).topics.length, 20)
  })

  test('a batch cannot take far more offsets than it has bytes', async () => {
    const count = 2 ** 31 - 1
    const claims = { first: 1, latest: 1, count, lastDelta: count - 1, attributes: 1 }
    const topics = [{ name: 't', partitions: [{ records: sealedBatch(Buffer.alloc(10), claims) }] }]
    const answer = await ask('Produce', 9, { transactionalId: null, acks: 1, timeoutMs: 60_000, topics })
    assert.equal(answer.topics[0].partitions[0].errorCode, KAFKA_ERRORS.INVALID_RECORD)
  })

  test('a topic is described once, whatever names come with its id', async () => {
    const topics = ['a', 'b'].map(name => ({ name, topicId }))
    assert.equal((await ask('Metadata', 12, { topics, allowAutoTopicCreation: false })).topics.length, 1)
  })

  test('an unknown topic has a name in versions that need one', async () => {
    const topics = [{ name: null, topicId: '11111111-1111-1111-1111-111111111111' }]
    assert.equal((await ask('Metadata', 11, { topics })).topics[0].name, '')
    assert.equal((await ask('Metadata', 12, { topics })).topics[0].name, null)
  })

  test('a broker with replicas, and a feature named constructor, are refused with a known error', async () => {
    const brokerId = cluster.storage[0]!.entry.id
    assert.equal((await ask('UnregisterBroker', 0, { brokerId })).errorCode, KAFKA_ERRORS.INVALID_REQUEST)

    const featureUpdates = [{ feature: 'dmq.constructor', maxVersionLevel: 0 }]
    assert.equal((await ask('UpdateFeatures', 1, { featureUpdates })).errorCode, KAFKA_ERRORS.INVALID_REQUEST)
  })
})
