import {
  EARLIEST,
  EARLIEST_LOCAL,
  EARLIEST_PENDING_UPLOAD,
  LATEST,
  LATEST_TIERED,
  listOffsets,
  MAX_TIMESTAMP,
} from '../../../shared/protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import type { Broker, Led } from '../../broker/broker.ts'
import { isUnreadable, type ReadLimit } from '../../broker/partition-reads.ts'
import { handler } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { readLimitOf } from './isolation.ts'

type Wanted = {
  readonly partitionIndex: number
  readonly currentLeaderEpoch: number
  readonly timestamp: number
}
type Found = { readonly offset: number; readonly timestamp: number }

const PENDING_UPLOADS_FROM = 11
const NOTHING: Found = { offset: -1, timestamp: -1 }

/** Memory for the records that a search reads. */
const SEARCH_BYTES = 4 * 1024 * 1024

/** Searches one partition after the other: a search by time reads a piece of each log. */
export const handleListOffsets = handler(
  listOffsets,
  { each: 'topics', need: ({ name }) => onTopic('DESCRIBE', name), answeredIn: 'topics' },
  async ({ broker, memory }, request, { version }) => {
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
  },
)

type Asked = { readonly isolationLevel: number; readonly version: number }

async function offsetOf(broker: Broker, name: string, wanted: Wanted, { isolationLevel, version }: Asked) {
  const { partitionIndex, currentLeaderEpoch, timestamp } = wanted
  const led = broker.led(broker.place.image.topic(name), partitionIndex, currentLeaderEpoch)
  const failed = (errorCode: number) => ({ partitionIndex, errorCode, leaderEpoch: -1, ...NOTHING })
  if (timestamp < (version < PENDING_UPLOADS_FROM ? LATEST_TIERED : EARLIEST_PENDING_UPLOAD))
    return failed(KAFKA_ERRORS.UNSUPPORTED_VERSION)
  if ('refused' in led) return failed(codeOf(led))

  const { knowsCommitted } = led.held
  const answer = await find(led, timestamp, readLimitOf(isolationLevel))
  if (answer === null) return failed(KAFKA_ERRORS.KAFKA_STORAGE_ERROR)

  const { offset, timestamp: at } = answer
  // Consumers may have seen more than this leader knows to be committed yet (KIP-207).
  if (!knowsCommitted && (timestamp === LATEST || offset < 0)) return failed(notAvailable(version))
  const leaderEpoch = offset < 0 ? -1 : (led.held.epochAt(offset) ?? led.partition.leaderEpoch)
  return { partitionIndex, errorCode: KAFKA_ERRORS.NONE, offset, timestamp: at, leaderEpoch }
}

/** Clients know OFFSET_NOT_AVAILABLE from version 5 on. Older ones ask again when there is no leader. */
function notAvailable(version: number): number {
  return version < 5 ? KAFKA_ERRORS.LEADER_NOT_AVAILABLE : KAFKA_ERRORS.OFFSET_NOT_AVAILABLE
}

/** Null: the records are damaged. */
async function find({ held }: Led, timestamp: number, upTo: ReadLimit): Promise<Found | null> {
  if (timestamp === LATEST) return { ...NOTHING, offset: held.offsetOf(upTo) }
  if (timestamp === EARLIEST) return { ...NOTHING, offset: held.start }
  if (timestamp === EARLIEST_LOCAL) return { ...NOTHING, offset: held.localStart }
  const tieredEnd = held.tierRow?.end
  if (timestamp === LATEST_TIERED) return { ...NOTHING, offset: (tieredEnd ?? 0) - 1 }
  if (timestamp === EARLIEST_PENDING_UPLOAD) {
    const offset = Math.max(tieredEnd ?? 0, held.start)
    return held.uploadLagBytes === null || offset >= held.offsetOf(upTo) ? NOTHING : { ...NOTHING, offset }
  }

  const found = await held.offsetForTime(timestamp === MAX_TIMESTAMP ? 'latest' : timestamp, upTo)
  if (isUnreadable(found)) return null
  return found.kind === 'found' ? found : NOTHING
}
