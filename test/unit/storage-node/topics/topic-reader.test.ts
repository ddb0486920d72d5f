import assert from 'node:assert/strict'
import { test } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, sealedBatch } from '../../../../src/shared/protocol/kafka/records.ts'
import type { LeaderClient } from '../../../../src/storage-node/kafka-api/leader-client.ts'
import { TopicReader } from '../../../../src/storage-node/topics/topic-reader.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

const ZSTD = 4
const MB = 1_000_000

/** Makes a batch of 6 MB that is compressed to a few KB. */
function smallBatch(first: number): Buffer {
  const value = Buffer.alloc(10_000, 'the same text again and again')
  const records = Array.from({ length: 600 }, (_, i) => ({ key: null, value, timestamp: first + i }))
  const content = batchWith(records, { timestamp: first }).subarray(BATCH_HEADER_BYTES)
  const last = first + records.length - 1
  const shape = { first, latest: last, lastDelta: records.length - 1, count: records.length }
  return sealedBatch(zstdCompressSync(content), { ...shape, attributes: ZSTD })
}

/** Returns a client for a leader that has one batch in each partition. */
function clientOf(batches: readonly Buffer[]): LeaderClient {
  const answerFor = ({ partition }: { partition: number }) => ({
    partitionIndex: partition,
    errorCode: KAFKA_ERRORS.NONE,
    records: [batches[partition]],
    abortedTransactions: [],
    logStartOffset: 0,
  })
  const client = {
    broker: { clock: nodeClock, clusterView: { image: { topic: () => ({ id: 'x' }) } } },
    leaderOf: () => 1,
    heldMs: () => 0,
    ask: async (_id: number, _api: object, _version: number, { topics: [topic] }: any) => ({
      topics: [{ partitions: topic.partitions.map(answerFor) }],
    }),
  }
  return client as unknown as LeaderClient
}

test('only what is next is opened: many partitions take no more memory than one', async () => {
  const batches = Array.from({ length: 50 }, (_, partition) => smallBatch(1_000 + partition * 1_000))
  const ranges = batches.map((_, partition) => ({ partition, start: 0, end: 600 }))
  const before = process.memoryUsage().arrayBuffers
  for await (const chunk of new TopicReader(clientOf(batches), 'wide', ranges).read()) {
    if (chunk.length === 0) continue
    assert.deepEqual([chunk[0]!.partition, chunk[0]!.offset], [0, 0])
    break
  }
  const grown = process.memoryUsage().arrayBuffers - before
  assert.ok(grown < 100 * MB, `${Math.round(grown / MB)} MB for one of 50 batches`)
})

test('partitions whose records were written at the same time are merged, though their batches do not fit into memory together', async () => {
  const batches = Array.from({ length: 8 }, (_, partition) => smallBatch(1_000 + partition))
  const ranges = batches.map((_, partition) => ({ partition, start: 0, end: 600 }))
  let [latest, count] = [0, 0]
  for await (const chunk of new TopicReader(clientOf(batches), 'wide', ranges).read())
    for (const { timestamp } of chunk) {
      assert.ok(timestamp >= latest, `${timestamp} after ${latest}`)
      latest = timestamp
      count += 1
    }
  assert.equal(count, 8 * 600)
})

test('a reader is told when the leader cannot read its records', async () => {
  const clock = new FakeClock()
  const client = {
    broker: {
      clock,
      clusterView: { image: { topic: () => ({ id: 'x' }) } },
      peerClient: { leaderOf: () => 101, ask: async () => null },
    },
    leaderOf: () => 101,
    heldMs: () => 0,
    ask: async () => ({
      topics: [{ partitions: [{ partitionIndex: 0, errorCode: KAFKA_ERRORS.KAFKA_STORAGE_ERROR }] }],
    }),
  } as unknown as LeaderClient
  const reading = Array.fromAsync(
    new TopicReader(client, 'orders', [{ partition: 0, start: 3, end: 9 }]).read(),
  )
  const refused = assert.rejects(reading, {
    code: 'RECORDS_UNREADABLE',
    message: /^orders: broker 101 leads partition 0, and cannot read its records from offset 3 on/,
  })
  await clock.pass(60_000)
  await refused
})
