import type { Topic } from '../../../shared/metadata/topic.ts'
import { configList, configNumber, VALIDATE_COMPRESSED } from '../../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  BATCH_FORMAT,
  BATCH_HEADER_BYTES,
  batchBytes,
  codecOf,
  fillMaxTimestamp,
  hasAppendTime,
  headerOf,
  isControl,
  isSound,
  isTransactional,
  NO_PRODUCER,
  setMaxTimestamp,
  stampAppendTime,
  unstampAppendTime,
} from '../../../shared/protocol/kafka/record-batch.ts'

const ZSTD = 4
const ZSTD_SINCE_VERSION = 7
/** No codec packs records so tightly. Batches that claim billions would soon push offsets beyond 2^53, where numbers are not exact. */
const RECORDS_PER_BYTE_MAX = 100

/** `recordErrors`: the records for which the batch is refused (KIP-467). */
export type BatchFault = {
  readonly errorCode: number
  readonly message: string
  readonly recordErrors?: readonly { readonly batchIndex: number; readonly batchIndexErrorMessage: string }[]
}

export type BatchLimits = {
  /** The topic keeps only the newest record of each key. */
  readonly isCompacted: boolean
  /** The leader gives the records their time, and the producer's does not count. */
  readonly takesAppendTime: boolean
  /** The version of the request. */
  readonly version: number
  readonly bytesMax: number
  /** The request names a transactional id. */
  readonly isInTransaction: boolean
  /** Epoch milliseconds. Records from the future would be kept as long as those that come after them. */
  readonly now: number
  readonly aheadMsMax: number
  readonly behindMsMax: number
  /** Limit for each record of a compressed batch. */
  readonly recordBytesMax: number
  /** False: a compressed batch is decompressed only if another limit needs its records. */
  readonly validatesCompressed: boolean
}

export type TopicLimits = Omit<BatchLimits, 'version' | 'isInTransaction' | 'now'>

/** Returns the limits that a topic sets. */
export function limitsOf(config: Topic['config']): TopicLimits {
  return {
    takesAppendTime: config['message.timestamp.type'] === 'LogAppendTime',
    isCompacted: configList(config, 'cleanup.policy').includes('compact'),
    recordBytesMax: configNumber(config, 'max.decompressed.message.bytes'),
    validatesCompressed: config[VALIDATE_COMPRESSED] !== 'false',
    bytesMax: configNumber(config, 'max.message.bytes'),
    aheadMsMax: configNumber(config, 'message.timestamp.after.max.ms'),
    behindMsMax: configNumber(config, 'message.timestamp.before.max.ms'),
  }
}

/** Adds what a request brings. It runs for each batch, where a spread would take ten times as long. */
export function limitsAt(
  topic: TopicLimits,
  version: number,
  now: number,
  isInTransaction: boolean,
): BatchLimits {
  return {
    version,
    now,
    isInTransaction,
    takesAppendTime: topic.takesAppendTime,
    isCompacted: topic.isCompacted,
    recordBytesMax: topic.recordBytesMax,
    validatesCompressed: topic.validatesCompressed,
    bytesMax: topic.bytesMax,
    aheadMsMax: topic.aheadMsMax,
    behindMsMax: topic.behindMsMax,
  }
}

/** Judges a batch from a producer by Kafka's rules, except for its records. Returns its header if it is valid. */
export function checkHeader(records: Buffer | null, limits: BatchLimits): BatchFault | BatchHeader {
  const { version, bytesMax, isInTransaction } = limits
  const invalid = (message: string): BatchFault => ({ errorCode: KAFKA_ERRORS.INVALID_RECORD, message })
  if (records === null || records.length < BATCH_HEADER_BYTES)
    return invalid(`${records?.length ?? 'no'} bytes came; a record batch has at least ${BATCH_HEADER_BYTES}`)
  if (records[16] !== BATCH_FORMAT) {
    const fault = invalid(`the batch has format ${records[16]}; expected ${BATCH_FORMAT}`)
    return records[16]! > BATCH_FORMAT ? { ...fault, errorCode: KAFKA_ERRORS.CORRUPT_MESSAGE } : fault
  }
  if (batchBytes(records) !== records.length)
    return invalid(
      `${records.length} bytes came, and their first batch has ${batchBytes(records)}; expected one whole batch for each partition`,
    )
  if (records.length > bytesMax)
    return {
      errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE,
      message: `the batch has ${records.length} bytes; max.message.bytes of the topic is ${bytesMax}`,
    }
  if (!isSound(records))
    return { errorCode: KAFKA_ERRORS.CORRUPT_MESSAGE, message: 'the batch fails its checksum' }

  const header = headerOf(records)
  const { count, lastOffset, baseOffset, producerId, baseSequence } = header
  if (records.length === BATCH_HEADER_BYTES) return invalid('the batch has no record')
  if (count <= 0 || count !== lastOffset - baseOffset + 1)
    return invalid(`the batch counts ${count} records, and has offsets for ${lastOffset - baseOffset + 1}`)
  if (count > RECORDS_PER_BYTE_MAX * records.length)
    return invalid(`${records.length} bytes cannot hold ${count} records`)
  if (isControl(records)) return invalid('control records are written by brokers')
  if (isTransactional(records) && (producerId === NO_PRODUCER || !isInTransaction))
    return {
      errorCode: isInTransaction
        ? KAFKA_ERRORS.INVALID_RECORD
        : KAFKA_ERRORS.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      message: 'a batch of a transaction comes with a producer id, in a request with a transactional id',
    }
  if (producerId !== NO_PRODUCER && baseSequence < 0)
    return invalid('a producer with an id numbers its records')
  if (codecOf(records) > ZSTD)
    return {
      errorCode: KAFKA_ERRORS.UNSUPPORTED_COMPRESSION_TYPE,
      message: `codec ${codecOf(records)} is not known`,
    }
  if (codecOf(records) === ZSTD && version < ZSTD_SINCE_VERSION)
    return {
      errorCode: KAFKA_ERRORS.UNSUPPORTED_COMPRESSION_TYPE,
      message: `zstd needs Produce ${ZSTD_SINCE_VERSION}`,
    }
  return header
}

/**
 * Gives a valid batch its times. Retention and the search by time trust its header, so that gets `maxTimestamp`, the time of its newest
 * record; null: the records were not read. Returns the time of all records if that is the leader's; else -1.
 */
export function stampTimes(
  batch: Buffer,
  { now, takesAppendTime }: Pick<BatchLimits, 'now' | 'takesAppendTime'>,
  maxTimestamp: number | null = null,
): number {
  if (takesAppendTime) stampAppendTime(batch, now)
  else {
    // Only the leader says that a time is its own.
    if (hasAppendTime(batch)) unstampAppendTime(batch)
    if (maxTimestamp === null) fillMaxTimestamp(batch, now)
    else setMaxTimestamp(batch, maxTimestamp)
  }
  return takesAppendTime ? now : -1
}
