import { fetch, plainFetch } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import { listOffsets } from '../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { encodeRequest, readResponse } from '../../../src/shared/protocol/kafka/headers.ts'
import { batchBytes } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import { WireReader } from '../../../src/shared/protocol/kafka/wire-reader.ts'

const PRODUCE_VERSION = 9
const FETCH_VERSION = 13
const LIST_OFFSETS_VERSION = 7
const RECORDS_MAX = 3
const KEYS = 40
/** After this many values the oldest key is not written any more. Only then can its tombstone stay the newest record, and be removed. */
const VALUES_PER_KEY = 10
const FETCH_BYTES = 1_000

/** A request of a producer, for a few records. The first has this value, a third one has none, and all have this time (epoch milliseconds). */
export function produceRequest(
  topic: string,
  partition: number,
  { value, timestamp, acks }: Record<'value' | 'timestamp' | 'acks', number>,
  timeoutMs: number,
): Buffer {
  const records = Array.from({ length: 1 + (value % RECORDS_MAX) }, (_, i) => ({
    key: Buffer.from(String(Math.floor(value / VALUES_PER_KEY) + ((value + i) % KEYS))),
    value: i === RECORDS_MAX - 1 ? null : Buffer.from(`${value}${'+'.repeat(i)}`),
  }))
  const topics = [
    { name: topic, partitions: [{ index: partition, records: batchWith(records, { timestamp }) }] },
  ]
  return encodeRequest(produce, PRODUCE_VERSION, { transactionalId: null, acks, timeoutMs, topics })
}

export function produceAnswer(answer: Buffer): { errorCode: number; baseOffset: number } {
  return readResponse(new WireReader(answer), produce, PRODUCE_VERSION).topics[0]!.partitions[0]!
}

/** A request of a consumer. */
export function fetchRequest(topicId: string, partition: number, fetchOffset: number): Buffer {
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
  const partitions = [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES, ...epochs }]
  return encodeRequest(fetch, FETCH_VERSION, {
    ...plainFetch,
    maxWaitMs: 100,
    minBytes: 1,
    maxBytes: FETCH_BYTES,
    topics: [{ name: '', topicId, partitions }],
  })
}

/** A request for the first offset since a time (epoch milliseconds), or for the high watermark. */
export function timeRequest(name: string, partitionIndex: number, timestamp: number): Buffer {
  const topics = [{ name, partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp }] }]
  return encodeRequest(listOffsets, LIST_OFFSETS_VERSION, {
    replicaId: -1,
    isolationLevel: 0,
    topics,
    timeoutMs: 0,
  })
}

export function offsetAnswer(answer: Buffer): { errorCode: number; offset: number } {
  return readResponse(new WireReader(answer), listOffsets, LIST_OFFSETS_VERSION).topics[0]!.partitions[0]!
}

export function* fetchedBatches(answer: Buffer): Generator<Buffer> {
  const bytes = Buffer.concat(
    readResponse(new WireReader(answer), fetch, FETCH_VERSION).topics[0]?.partitions[0]?.records ?? [],
  )
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at))
    yield bytes.subarray(at, at + batchBytes(bytes, at))
}
