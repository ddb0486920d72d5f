import type { Broker, Led } from '../../../broker/broker.ts'
import {
  EARLIEST,
  EARLIEST_LOCAL,
  LATEST,
  LATEST_TIERED,
  listOffsets,
  MAX_TIMESTAMP,
} from '../../../protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { headerOf, lastOffsetOf } from '../../../protocol/kafka/record-batch.ts'
import { recordSince } from '../../../protocol/kafka/record-since.ts'
import { DamagedRecords } from '../../../records/segments/segment-file.ts'
import { handler } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { readableEnd } from './isolation.ts'

type Wanted = {
  readonly partitionIndex: number
  readonly currentLeaderEpoch: number
  readonly timestamp: number
}
type Found = { readonly offset: number; readonly timestamp: number }

const NOTHING: Found = { offset: -1, timestamp: -1 }

/** Memory for the records that a search reads. */
const SEARCH_BYTES = 4 * 1024 * 1024

/** Searches one partition after the other: a search by time reads a piece of each log. */
export const handleListOffsets = handler(listOffsets, async ({ broker, memory }, request, { version }) => {
  const { topics, isolationLevel } = request
  refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

  const giveBack = await memory.reserve(SEARCH_BYTES)
  try {
    const found = []
    for (const { name, partitions } of topics) {
      const answers = []
      for (const wanted of partitions)
        answers.push(await offsetOf(broker, name, wanted, { isolationLevel, version }))
      found.push({ name, partitions: answers })
    }
    return { throttleTimeMs: 0, topics: found }
  } finally {
    giveBack()
  }
})

type Asked = { readonly isolationLevel: number; readonly version: number }

async function offsetOf(broker: Broker, name: string, wanted: Wanted, { isolationLevel, version }: Asked) {
  const { partitionIndex, currentLeaderEpoch, timestamp } = wanted
  const led = broker.led(broker.place.image.topic(name), partitionIndex, currentLeaderEpoch)
  const failed = (errorCode: number) => ({ partitionIndex, errorCode, leaderEpoch: -1, ...NOTHING })
  if ('refused' in led) return failed(codeOf(led))

  const { knowsCommitted } = led.held.replica
  const end = readableEnd(led.held, isolationLevel)
  const answer = await find(led, timestamp, end).catch(unlessDamaged)
  if (answer === null) return failed(KAFKA_ERRORS.KAFKA_STORAGE_ERROR)

  const { offset, timestamp: at } = answer
  // Consumers may have seen more than this leader knows to be committed yet (KIP-207).
  if (!knowsCommitted && (timestamp === LATEST || offset < 0)) return failed(notAvailable(version))
  const leaderEpoch = offset < 0 ? -1 : (led.held.log.epochAt(offset) ?? led.partition.leaderEpoch)
  return { partitionIndex, errorCode: KAFKA_ERRORS.NONE, offset, timestamp: at, leaderEpoch }
}

/** Clients know OFFSET_NOT_AVAILABLE from version 5 on. Older ones ask again when there is no leader. */
function notAvailable(version: number): number {
  return version < 5 ? KAFKA_ERRORS.LEADER_NOT_AVAILABLE : KAFKA_ERRORS.OFFSET_NOT_AVAILABLE
}

function unlessDamaged(error: unknown): null {
  if (error instanceof DamagedRecords) return null
  throw error
}

async function find({ held }: Led, timestamp: number, end: number): Promise<Found> {
  const { log } = held
  switch (timestamp) {
    case LATEST:
      return { ...NOTHING, offset: end }
    case EARLIEST:
    case EARLIEST_LOCAL:
      return { ...NOTHING, offset: log.start }
    case LATEST_TIERED:
      return NOTHING
    case MAX_TIMESTAMP: {
      const latest = await log.latest()
      return latest === null ? NOTHING : since(latest, headerOf(latest).maxTimestamp, held, end)
    }
    default: {
      const batch = await log.firstSince(timestamp)
      return batch === null ? NOTHING : since(batch, timestamp, held, end)
    }
  }
}

/**
 * Finds the first record of the batch with this timestamp or a later one. Returns NOTHING if consumers may not read the
 * batch yet.
 */
async function since(batch: Buffer, timestamp: number, { start }: Led['held'], end: number): Promise<Found> {
  if (lastOffsetOf(batch) >= end) return NOTHING
  const found = await recordSince(batch, timestamp)
  // The first records of the batch may be deleted.
  return found.offset < start ? { ...found, offset: start } : found
}
