import type { Topic } from '../../../shared/metadata/topic.ts'
import { abortedList, fetched, READ_COMMITTED } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { Broker, Led } from '../../broker/broker.ts'
import { isUnreadable, NO_RECORDS } from '../../broker/partition-reads.ts'
import type { Lending } from '../../records/segments/segment-file.ts'
import { bytesOf, LargeBatch } from '../../records/segments/segment-file.ts'
import { codeOf } from '../refusal.ts'
import { readLimitOf } from './isolation.ts'
import { nearestReplica, type Reader } from './nearest-replica.ts'

export type Wanted = {
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly partitionMaxBytes: number
}
export type Asker = Reader & { readonly isolationLevel: number; readonly version: number }
export type Fetched = typeof fetched
/** `isUrgent`: the answer does not wait for more records. */
export type Found = {
  readonly answer: Fetched
  readonly bytes: number
  readonly isUrgent: boolean
  readonly led?: Led
  /** Set while its records are loaded from the bucket. */
  readonly loaded?: Promise<void>
}

/** `isFirst`: the answer has no records yet. Its first batch comes whatever its size. */
export type Allowance = {
  readonly bytesMax: number
  readonly isFirst: boolean
  readonly lending: Lending
  readonly takesFiles: boolean
}

/** Reads one partition of a fetch. */
export async function fetchOne(
  broker: Broker,
  topic: Topic,
  wanted: Wanted,
  asked: Asker,
  allowance: Allowance,
): Promise<Found> {
  const { image } = broker.clusterView
  const { partition, currentLeaderEpoch, fetchOffset } = wanted
  // A consumer without a rack was never sent to a follower. It has old metadata, and is told so.
  const led =
    asked.rackId === ''
      ? broker.led(topic, partition, currentLeaderEpoch)
      : broker.readable(topic, partition, currentLeaderEpoch)
  if ('refused' in led) return failed(wanted, codeOf(led))

  const preferredReadReplica = nearestReplica(image, led, asked, fetchOffset)
  if (preferredReadReplica !== null)
    return {
      answer: { ...emptyAnswer(led, asked.isolationLevel), preferredReadReplica },
      bytes: 0,
      isUrgent: true,
    }

  const found = await read(led, wanted, asked.isolationLevel, allowance)
  // Only the leader can say that an offset is wrong. A consumer that heard it here would skip records, or read them twice.
  const isDoubtful =
    found.answer.errorCode !== KAFKA_ERRORS.NONE || found.answer.divergingEpoch.endOffset >= 0
  return isDoubtful && !led.hosted.isLeader ? failed(wanted, KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER) : found
}

function emptyAnswer({ hosted }: Led, isolationLevel: number): Fetched {
  const { highWatermark, lastStableOffset, start: logStartOffset } = hosted
  const abortedTransactions = isolationLevel === READ_COMMITTED ? [] : null
  return {
    ...fetched,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions,
    partitionIndex: hosted.id,
  }
}

async function read(led: Led, wanted: Wanted, isolationLevel: number, allowance: Allowance): Promise<Found> {
  const { hosted } = led
  const { fetchOffset: offset, lastFetchedEpoch } = wanted
  const empty = emptyAnswer(led, isolationLevel)
  const { highWatermark, lastStableOffset, logStartOffset } = empty
  const state = { highWatermark, lastStableOffset, logStartOffset }
  const isStable = isolationLevel === READ_COMMITTED
  const nothing = { answer: empty, bytes: 0, isUrgent: false, led }

  if (lastFetchedEpoch > led.partition.leaderEpoch)
    return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, state)
  const diverging =
    lastFetchedEpoch < 0 || offset < logStartOffset ? null : hosted.endOfEpoch(lastFetchedEpoch)
  if (diverging !== null && (diverging.epoch < lastFetchedEpoch || diverging.end < offset)) {
    const divergingEpoch = { epoch: diverging.epoch, endOffset: diverging.end }
    return { ...nothing, answer: { ...empty, divergingEpoch }, isUrgent: true }
  }

  const { isFirst, lending, takesFiles } = allowance
  const upTo = readLimitOf(isolationLevel)
  const bytesMax = Math.max(0, Math.min(wanted.partitionMaxBytes, allowance.bytesMax))
  if (bytesMax === 0 && !isFirst && offset >= logStartOffset && offset <= hosted.end) return nothing

  if (offset === hosted.offsetOf(upTo) && offset >= logStartOffset) return nothing
  const found = await hosted
    .readNow({ offset, bytesMax, upTo, lending, takesFiles })
    .catch((error: unknown) => {
      if (isFirst || !(error instanceof LargeBatch)) throw error
      return NO_RECORDS
    })
  if (found.kind === 'later') return { ...nothing, loaded: found.loaded }
  if (found.kind === 'outOfRange') {
    hosted.noteMissedRead(offset)
    return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, { ...state, logStartOffset: hosted.start })
  }
  if (isUnreadable(found)) return failed(wanted, KAFKA_ERRORS.KAFKA_STORAGE_ERROR, state)

  const bytes = bytesOf(found.batches) + (found.inFile?.length ?? 0)
  // Only the very first batch of an answer may be larger than what was asked for.
  if (bytes > bytesMax && !isFirst) return nothing
  const answer = {
    ...empty,
    // The writer of the answer takes a range of a file for a buffer.
    records:
      found.inFile === undefined ? found.batches : [...found.batches, found.inFile as unknown as Buffer],
    abortedTransactions: isStable ? abortedList(found.aborted) : null,
  }
  // The bucket gives one chunk at a time, so a wait for `fetch.min.bytes` would bring no more.
  return { answer, bytes, isUrgent: bytes > 0 && offset < hosted.localStart, led }
}

export function failed({ partition }: Wanted, errorCode: number, state: Partial<Fetched> = {}): Found {
  const answer = { ...fetched, highWatermark: -1, ...state, partitionIndex: partition, errorCode }
  return { answer, bytes: 0, isUrgent: true }
}
