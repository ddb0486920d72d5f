import type { Topic } from '../../../metadata/topic.ts'
import { configList, configNumber } from '../../../metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../protocol/kafka/record-batch.ts'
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
  stampAppendTime,
} from '../../../protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../protocol/kafka/records.ts'

const ZSTD = 4
const ZSTD_SINCE_VERSION = 7
/** No codec packs records so tightly. Batches that claim billions would soon push offsets beyond 2^53, where numbers are not exact. */
const RECORDS_PER_BYTE_MAX = 100

export type BatchFault = { readonly errorCode: number; readonly message: string }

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
}

/** Returns the limits that a topic sets. */
export function limitsOf(
  config: Topic['config'],
): Pick<BatchLimits, 'isCompacted' | 'bytesMax' | 'aheadMsMax' | 'behindMsMax' | 'takesAppendTime'> {
  return {
    takesAppendTime: config['message.timestamp.type'] === 'LogAppendTime',
    isCompacted: configList(config, 'cleanup.policy').includes('compact'),
    bytesMax: configNumber(config, 'max.message.bytes'),
    aheadMsMax: configNumber(config, 'message.timestamp.after.max.ms'),
    behindMsMax: configNumber(config, 'message.timestamp.before.max.ms'),
  }
}

/** Judges a batch from a producer by Kafka's rules. Returns its header if it is valid. */
export function checkBatch(
  records: Buffer | null,
  {
    version,
    bytesMax,
    now,
    aheadMsMax,
    behindMsMax,
    isInTransaction,
    isCompacted,
    takesAppendTime,
  }: BatchLimits,
): BatchFault | BatchHeader {
  const invalid = (message: string): BatchFault => ({ errorCode: KAFKA_ERRORS.INVALID_RECORD, message })
  if (records === null || records.length < BATCH_HEADER_BYTES) return invalid('a record batch is expected')
  if (records[16] !== BATCH_FORMAT) return invalid(`record batches have format ${BATCH_FORMAT}`)
  if (batchBytes(records) !== records.length)
    return invalid('one record batch for each partition is expected')
  if (records.length > bytesMax)
    return {
      errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE,
      message: `the batch has ${records.length} bytes; max.message.bytes of the topic is ${bytesMax}`,
    }
  if (!isSound(records))
    return { errorCode: KAFKA_ERRORS.CORRUPT_MESSAGE, message: 'the batch fails its checksum' }

  const header = headerOf(records)
  const { count, lastOffset, baseOffset, producerId, baseSequence, baseTimestamp, maxTimestamp } = header
  if (records.length === BATCH_HEADER_BYTES) return invalid('the batch has no record')
  if (count <= 0 || count !== lastOffset - baseOffset + 1) return invalid('the count of records is wrong')
  if (count > RECORDS_PER_BYTE_MAX * records.length)
    return invalid(`${records.length} bytes cannot hold ${count} records`)
  if (isControl(records)) return invalid('control records are written by brokers')
  if (isTransactional(records) && (producerId === NO_PRODUCER || !isInTransaction))
    return invalid('a batch of a transaction comes with a producer id, in a request with a transactional id')
  // Compressed batches are not opened for this check. Their records without a key stay in the log for ever.
  if (isCompacted && recordsIn(records).some(({ key }) => key === null))
    return invalid('the topic is compacted, and keeps the newest record of each key: every record needs one')
  if (producerId !== NO_PRODUCER && baseSequence < 0)
    return invalid('a producer with an id numbers its records')
  if (!takesAppendTime && hasAppendTime(records))
    return { errorCode: KAFKA_ERRORS.INVALID_TIMESTAMP, message: 'producers give the time of creation' }
  const isOff = Math.max(baseTimestamp, maxTimestamp) > now + aheadMsMax || baseTimestamp < now - behindMsMax
  if (!takesAppendTime && isOff)
    return {
      errorCode: KAFKA_ERRORS.INVALID_TIMESTAMP,
      message: `timestamps ${baseTimestamp} to ${maxTimestamp} are too far from the broker's clock, which is at ${now} (milliseconds since 1970); message.timestamp.after.max.ms and message.timestamp.before.max.ms of the topic say how far they may be`,
    }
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

/** Gives a valid batch its times. Returns the time of all its records if that is the leader's; else -1. */
export function stampTimes(
  batch: Buffer,
  { now, takesAppendTime }: Pick<BatchLimits, 'now' | 'takesAppendTime'>,
): number {
  if (takesAppendTime) stampAppendTime(batch, now)
  else fillMaxTimestamp(batch, now)
  return takesAppendTime ? now : -1
}
