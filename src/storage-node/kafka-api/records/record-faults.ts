import { BatchScan, Turn } from '../../../shared/protocol/kafka/batch-content.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { type BatchHeader, codecOf, timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { type BatchFault, type BatchLimits, checkHeader } from './batch-faults.ts'

const NO_TIMESTAMP = -1
/** A `max.decompressed.message.bytes` above this counts as no wish to have batches decompressed. */
const RECORD_LIMIT_MAX = 32 * 1024 * 1024
/** Limit for the records that an answer names. A client sends the others again, and then hears of the next ones. */
const NAMED_MAX = 10_000

const NO_KEY: BatchFault = {
  errorCode: KAFKA_ERRORS.INVALID_RECORD,
  message: 'the topic is compacted, and keeps the newest record of each key: every record needs one',
}

/** Returns whether the records have to be read. Only a topic that trusts its compressed batches can do with their headers. */
export function needsRecords(batch: Buffer, limits: BatchLimits): boolean {
  const { validatesCompressed, isCompacted, takesAppendTime, now, aheadMsMax, behindMsMax } = limits
  if (validatesCompressed || codecOf(batch) === 0) return true
  if (isCompacted || limits.recordBytesMax < RECORD_LIMIT_MAX) return true
  return !takesAppendTime && (behindMsMax <= now || timeOf(batch) > now + aheadMsMax)
}

/** Judges a batch that this node has made of one record. Null: its topic takes it. */
export function ownBatchFault(batch: Buffer, limits: BatchLimits): BatchFault | null {
  const header = checkHeader(batch, limits)
  if ('errorCode' in header) return header
  const check = new RecordCheck(batch, header, limits)
  check.scan.advance(new Turn(Number.POSITIVE_INFINITY))
  return check.fault
}

/** Holds each record of a batch against the rules of its topic, while `scan` runs. The results count when that is over. */
export class RecordCheck {
  readonly scan: BatchScan
  /** The time of the newest record. */
  maxTimestamp = NO_TIMESTAMP
  /** False: the offset deltas are not 0, 1, 2 and so on, as with some old clients. */
  isNumbered = true
  #tooLarge: BatchFault | null = null
  readonly #faults: (BatchFault & { readonly batchIndex: number })[] = []

  constructor(batch: Buffer, { baseTimestamp }: BatchHeader, limits: BatchLimits) {
    const bytesMax = codecOf(batch) === 0 ? Number.POSITIVE_INFINITY : limits.recordBytesMax
    this.scan = new BatchScan(batch, (batchIndex, offsetDelta, timestampDelta, hasKey, bytes) => {
      const timestamp = baseTimestamp + timestampDelta
      if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
      if (offsetDelta !== batchIndex) this.isNumbered = false
      if (bytes > bytesMax)
        this.#tooLarge ??= {
          errorCode: KAFKA_ERRORS.INVALID_RECORD,
          message: `record ${batchIndex} has ${bytes} bytes; max.decompressed.message.bytes of the topic is ${bytesMax}`,
        }
      if (this.#faults.length === NAMED_MAX) return
      const fault = !hasKey && limits.isCompacted ? NO_KEY : timeFault(timestamp, limits)
      if (fault !== null) this.#faults.push({ ...fault, batchIndex })
    })
  }

  /** Why the batch is refused, with the records that break a rule. */
  get fault(): BatchFault | null {
    const content = this.scan.fault
    const faults = this.#faults
    if (content != null)
      return {
        errorCode: content.isTooLarge ? KAFKA_ERRORS.MESSAGE_TOO_LARGE : KAFKA_ERRORS.INVALID_RECORD,
        message: content.message,
      }
    if (this.#tooLarge !== null || faults.length === 0) return this.#tooLarge
    const { errorCode, message } =
      faults.find(one => one.errorCode === KAFKA_ERRORS.INVALID_TIMESTAMP) ?? faults[0]!
    return {
      errorCode,
      message,
      recordErrors: faults.map(one => ({ batchIndex: one.batchIndex, batchIndexErrorMessage: one.message })),
    }
  }
}

function timeFault(
  timestamp: number,
  { takesAppendTime, now, aheadMsMax, behindMsMax }: BatchLimits,
): BatchFault | null {
  if (
    takesAppendTime ||
    timestamp === NO_TIMESTAMP ||
    (timestamp <= now + aheadMsMax && timestamp >= now - behindMsMax)
  )
    return null
  const [config, ms] = timestamp > now ? ['after', aheadMsMax] : ['before', behindMsMax]
  return {
    errorCode: KAFKA_ERRORS.INVALID_TIMESTAMP,
    message: `timestamp ${timestamp} is too far from the broker's clock, which is at ${now} (milliseconds since 1970); message.timestamp.${config}.max.ms of the topic is ${ms}`,
  }
}
