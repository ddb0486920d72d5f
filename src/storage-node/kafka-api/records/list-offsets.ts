import { Semaphore } from 'dmq-wire/base/semaphore'
import { onTopic } from 'dmq-wire/security/acl'
import { inParallel } from '../../../shared/base/in-parallel.ts'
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
import type { Broker, Led } from '../../broker/broker.ts'
import { isBucketOutage, isUnreadable, type Searcher } from '../../broker/partition-reads.ts'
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

/** Partitions of one request that may wait for the bucket at once. */
const PARTITIONS_AT_ONCE = 16

export const handleListOffsets = handler(
  listOffsets,
  { each: 'topics', need: ({ name }) => onTopic('DESCRIBE', name), answeredIn: 'topics' },
  async ({ broker, memory }, request, { version, client }) => {
    const { topics, isolationLevel } = request
    refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

    // A search by time reads a piece of each log. One after the other does that, so a request needs the memory of one.
    const turn = new Semaphore(1)
    let isBucketDown = false
    const searcher: Searcher = {
      withMemory: work =>
        turn.run(async () => {
          const giveBack = await memory.reserve(SEARCH_BYTES)
          return work().finally(() => giveBack())
        }),
      isWaiting: () => client.isOpen && !isBucketDown,
    }
    const asked = { isolationLevel, version, searcher, unavailable: () => (isBucketDown = true) }
    const found = topics.map(({ name }) => ({
      name,
      partitions: [] as Awaited<ReturnType<typeof offsetOf>>[],
    }))
    const all = topics.flatMap(({ partitions }, i) =>
      partitions.map((wanted, at) => ({ topic: found[i]!, wanted, at })),
    )
    await inParallel(all, PARTITIONS_AT_ONCE, async ({ topic, wanted, at }) => {
      topic.partitions[at] = await offsetOf(broker, topic.name, wanted, asked)
    })
    return { throttleTimeMs: 0, topics: found }
  },
)

type Asked = {
  readonly isolationLevel: number
  readonly version: number
  readonly searcher: Searcher
  /** Called when a search has given up waiting for the bucket. The others need not wait as long again. */
  readonly unavailable: () => void
}

async function offsetOf(broker: Broker, name: string, wanted: Wanted, asked: Asked) {
  const { version } = asked
  const { partitionIndex, currentLeaderEpoch, timestamp } = wanted
  const led = broker.led(broker.clusterView.image.topic(name), partitionIndex, currentLeaderEpoch)
  const failed = (errorCode: number) => ({ partitionIndex, errorCode, leaderEpoch: -1, ...NOTHING })
  if (timestamp < (version < PENDING_UPLOADS_FROM ? LATEST_TIERED : EARLIEST_PENDING_UPLOAD))
    return failed(KAFKA_ERRORS.UNSUPPORTED_VERSION)
  if ('refused' in led) return failed(codeOf(led))

  const { knowsCommitted } = led.hosted
  const answer = await find(led, timestamp, asked)
  if (answer === null) return failed(KAFKA_ERRORS.KAFKA_STORAGE_ERROR)

  const { offset, timestamp: at } = answer
  // Consumers may have seen more than this leader knows to be committed yet (KIP-207).
  if (!knowsCommitted && (timestamp === LATEST || offset < 0)) return failed(notAvailable(version))
  const leaderEpoch = offset < 0 ? -1 : (led.hosted.epochAt(offset) ?? led.partition.leaderEpoch)
  return { partitionIndex, errorCode: KAFKA_ERRORS.NONE, offset, timestamp: at, leaderEpoch }
}

/** Clients know OFFSET_NOT_AVAILABLE from version 5 on. Older ones ask again when there is no leader. */
function notAvailable(version: number): number {
  return version < 5 ? KAFKA_ERRORS.LEADER_NOT_AVAILABLE : KAFKA_ERRORS.OFFSET_NOT_AVAILABLE
}

/** Null: the records cannot be read. */
async function find(
  { hosted }: Led,
  timestamp: number,
  { isolationLevel, searcher, unavailable }: Asked,
): Promise<Found | null> {
  const upTo = readLimitOf(isolationLevel)
  if (timestamp === LATEST) return { ...NOTHING, offset: hosted.offsetOf(upTo) }
  if (timestamp === EARLIEST) return { ...NOTHING, offset: hosted.start }
  if (timestamp === EARLIEST_LOCAL) return { ...NOTHING, offset: hosted.localStart }
  const tieredEnd = hosted.tierRow?.end
  if (timestamp === LATEST_TIERED) return { ...NOTHING, offset: (tieredEnd ?? 0) - 1 }
  if (timestamp === EARLIEST_PENDING_UPLOAD) {
    const offset = Math.max(tieredEnd ?? 0, hosted.start)
    return hosted.uploadLagBytes === null || offset >= hosted.offsetOf(upTo)
      ? NOTHING
      : { ...NOTHING, offset }
  }

  const found = await hosted.offsetForTime(timestamp === MAX_TIMESTAMP ? 'latest' : timestamp, upTo, searcher)
  if (isBucketOutage(found)) unavailable()
  if (isUnreadable(found)) return null
  return found.kind === 'found' ? found : NOTHING
}
