import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { type fetched, plainFetch } from '../../../../src/shared/protocol/kafka/apis/fetch.ts'
import { LATEST } from '../../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import type { produced } from '../../../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../../src/shared/protocol/kafka/fields.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import type { PositionsAnswer } from '../../../../src/shared/protocol/rest/group-schemas.ts'
import type { KafkaHandler } from '../../../../src/storage-node/kafka-api/handler.ts'
import { handleFetch } from '../../../../src/storage-node/kafka-api/records/fetch.ts'
import { handleListOffsets } from '../../../../src/storage-node/kafka-api/records/list-offsets.ts'
import { handleProduce } from '../../../../src/storage-node/kafka-api/records/produce.ts'
import type { StorageContext } from '../../../../src/storage-node/rest-api/context.ts'
import { handlePositions } from '../../../../src/storage-node/rest-api/endpoints/positions.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../broker/brokers.ts'
import { producedBatch } from '../records/batches.ts'
import { callOf, contextOf } from './client.ts'

/** Returns the answer for the first requested partition. */
async function ask<T>(brokers: Brokers, id: number, { handle }: KafkaHandler, request: object): Promise<T> {
  const answer = await handle(contextOf(brokers.broker(id)), request as never, callOf(9))
  return (answer as { topics: { partitions: T[] }[] }).topics[0]!.partitions[0]!
}

function wanted(fetchOffset: number) {
  const unknown = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
  return { ...unknown, partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }
}

function read(brokers: Brokers, id: number, fetchOffset: number): Promise<typeof fetched> {
  const topics = [{ name: 't', topicId: NO_UUID, partitions: [wanted(fetchOffset)] }]
  return ask(brokers, id, handleFetch, {
    ...plainFetch,
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 1_000_000,
    topics,
  })
}

type Offset = { readonly errorCode: number; readonly offset: number; readonly leaderEpoch: number }

function find(brokers: Brokers, id: number, timestamp: number): Promise<Offset> {
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
  return ask(brokers, id, handleListOffsets, { isolationLevel: 0, topics: [{ name: 't', partitions }] })
}

function send(brokers: Brokers, id: number, acks: number, timeoutMs = 60_000): Promise<typeof produced> {
  const partitions = [{ index: 0, records: producedBatch({ timestamp: Date.now() }) }]
  return ask(brokers, id, handleProduce, {
    acks,
    timeoutMs,
    transactionalId: null,
    topics: [{ name: 't', partitions }],
  })
}

/** Returns the offset to which `--to latest` sets a group; nothing if the node does not know it yet. */
async function latest(brokers: Brokers, id: number): Promise<unknown[]> {
  const { clusterView, clock, hosted } = brokers.broker(id)
  const context = {
    logOf: hosted.bind(brokers.broker(id)),
    node: clusterView,
    clock,
  } as unknown as StorageContext
  const body = { partitions: [{ topic: 't', partition: 0, to: 'latest' as const }] }
  const answer = await handlePositions.handle(context, { body } as never)
  return (answer as PositionsAnswer).positions.map(({ to }) => to)
}

/** Starts brokers 1 and 2 with three committed records. A record is committed when both have it. */
async function withRecords(): Promise<Brokers> {
  const brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  for (const id of [1, 2]) await brokers.start(id)
  for (let i = 0; i < 3; i++) assert.equal((await send(brokers, 1, -1)).baseOffset, i)
  return brokers
}

test('a consumer sees only what is committed, also of a producer with acks=1', async () => {
  await using brokers = await withRecords()
  brokers.broker(2).mayCopy(false)
  assert.equal((await send(brokers, 1, 1)).baseOffset, 3)
  const { errorCode, highWatermark, records } = await read(brokers, 1, 2)
  assert.deepEqual([errorCode, highWatermark, records.length], [KAFKA_ERRORS.NONE, 3, 1])
})

test('a consumer at the end is not sent back by a new leader that does not know yet what is committed', async () => {
  await using brokers = await withRecords()
  // After its restart the leader cannot know whether the follower had this record.
  brokers.broker(2).mayCopy(false)
  await send(brokers, 1, 1)
  brokers.setStatus(2, 'OFFLINE')
  await brokers.start(1)
  const { errorCode, records } = await read(brokers, 1, 3)
  assert.deepEqual([errorCode, records.length], [KAFKA_ERRORS.NONE, 0])
  assert.equal((await find(brokers, 1, LATEST)).errorCode, KAFKA_ERRORS.OFFSET_NOT_AVAILABLE)
  assert.deepEqual(await latest(brokers, 1), [], 'no group is set back')
  brokers.broker(2).mayCopy(true)
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'it knows',
    () => brokers.hosted(1).highWatermark === 4,
  )
  assert.equal((await find(brokers, 1, LATEST)).offset, 4)
  assert.deepEqual(await latest(brokers, 1), [4])
})

test('a producer may send a batch again when the answer is late, or the leader leads no more', async () => {
  await using brokers = await withRecords()
  brokers.broker(2).mayCopy(false)
  assert.equal((await send(brokers, 1, -1, 5)).errorCode, KAFKA_ERRORS.REQUEST_TIMED_OUT)
  const sending = send(brokers, 1, -1)
  brokers.setStatus(1, 'OFFLINE')
  assert.equal((await sending).errorCode, KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER)
})

test('an offset comes with the epoch of its record, however often the leader has changed since', async () => {
  await using brokers = await withRecords()
  for (const id of [1, 2, 1]) {
    brokers.setStatus(id, 'OFFLINE')
    brokers.setStatus(id, 'ONLINE')
    await until(
      () => 'both are in sync',
      () => brokers.machine.partition('t').isr.length === 2,
    )
  }
  const { leader, leaderEpoch } = brokers.machine.partition('t')
  assert.ok(leaderEpoch >= 3)
  const found = await find(brokers, leader!, 0)
  assert.deepEqual([found.offset, found.leaderEpoch], [0, 0])
})

test('a search for a time in the middle of a batch finds the record there', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  const record = { key: null, value: Buffer.from('x') }
  const times = [5, 7, 9]
  appendTo(
    brokers.hosted(1),
    batchWith(
      times.map(timestamp => ({ ...record, timestamp })),
      { timestamp: 5 },
    ),
  )
  appendTo(brokers.hosted(1), batchWith([record], { timestamp: 20 }))
  brokers.setStatus(2, 'OFFLINE')
  await new Promise(resolve => brokers.hosted(1).whenCommitted(4, resolve))
  const found = await Promise.all([5, 6, 9, 10, 21].map(time => find(brokers, 1, time)))
  assert.deepEqual(
    found.map(({ offset }) => offset),
    [0, 1, 2, 3, -1],
  )
})

test('a fetch that waits for more sees what came while another partition was read', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 2, {}, [1])
  const disk = asyncDisk(new MemoryDisk())
  let reads = (): Promise<void> => Promise.resolve()
  const open: AsyncDisk['open'] = async (path, mode) => {
    const file = await disk.open(path, mode)
    const read = file.read.bind(file)
    return Object.assign(file, { read: (...to: Parameters<typeof read>) => reads().then(() => read(...to)) })
  }
  await brokers.start(1, { ...disk, open })
  appendTo(brokers.hosted(1, 't', 1), producedBatch())
  // A restart moves the batch into a segment. The fetch then has to read the disk.
  await brokers.start(1)
  reads = async () => {
    reads = () => Promise.resolve()
    const hosted = brokers.hosted(1)
    appendTo(hosted, producedBatch({ payload: 'x'.repeat(900) }))
    await new Promise(resolve => hosted.whenCommitted(1, resolve))
  }
  const partitions = [0, 1].map(partition => ({ ...wanted(0), partition }))
  const topics = [{ name: 't', topicId: NO_UUID, partitions }]
  const limits = { maxWaitMs: 60_000, minBytes: 500, maxBytes: 1_000_000 }
  const { records } = await ask<typeof fetched>(brokers, 1, handleFetch, {
    ...plainFetch,
    ...limits,
    topics,
  })
  assert.equal(records.length, 1)
})
