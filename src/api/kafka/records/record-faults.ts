import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { type BatchHeader, codecOf, timeOf } from '../../../protocol/kafka/record-batch.ts'
import { factsOfRecords, type RecordFacts } from '../../../protocol/kafka/records.ts'
import type { BatchFault, BatchLimits } from './batch-faults.ts'

const NO_TIMESTAMP = -1
/** No batch is opened that has more, so a larger limit needs no look. */
const OPENED_BYTES_MAX = 32 * 1024 * 1024
/** Limit for the records that an answer names. A client sends the others again, and then hears of the next ones. */
const NAMED_MAX = 10_000

/** Returns whether the header leaves open if a record breaks a rule. With the default configs it does not, and records stay unread. */
export function needsRecords(batch: Buffer, limits: BatchLimits): boolean {
  const { isCompacted, takesAppendTime, now, aheadMsMax, behindMsMax, recordBytesMax } = limits
  if (isCompacted || (codecOf(batch) !== 0 && recordBytesMax < OPENED_BYTES_MAX)) return true
  return !takesAppendTime && (behindMsMax <= now || timeOf(batch) > now + aheadMsMax)
}

/** Names the records that break a rule. Where a batch cannot be opened, its header stands for its records. */
export function recordsFault(
  opened: Buffer,
  header: BatchHeader,
  wasCompressed: boolean,
  limits: BatchLimits,
): BatchFault | null {
  const faults: (BatchFault & { readonly batchIndex: number })[] = []
  let batchIndex = 0
  for (const facts of factsOfRecords(opened)) {
    if (wasCompressed && facts.bytes > limits.recordBytesMax)
      return {
        errorCode: KAFKA_ERRORS.INVALID_RECORD,
        message: `record ${batchIndex} has ${facts.bytes} bytes; max.decompressed.message.bytes of the topic is ${limits.recordBytesMax}`,
      }
    const fault = keyFault(facts, limits) ?? timeFault(facts.timestamp, limits)
    if (fault !== null && faults.push({ ...fault, batchIndex }) === NAMED_MAX) break
    batchIndex += 1
  }

  // A header that claims the future would keep its segment, whatever its records say.
  if (faults.length === 0) return timeFault(Math.max(header.baseTimestamp, header.maxTimestamp), limits)
  const { errorCode, message } =
    faults.find(one => one.errorCode === KAFKA_ERRORS.INVALID_TIMESTAMP) ?? faults[0]!
  return {
    errorCode,
    message,
    recordErrors: faults.map(one => ({ batchIndex: one.batchIndex, batchIndexErrorMessage: one.message })),
  }
}

function keyFault({ hasKey }: RecordFacts, { isCompacted }: BatchLimits): BatchFault | null {
  if (hasKey || !isCompacted) return null
  return {
    errorCode: KAFKA_ERRORS.INVALID_RECORD,
    message: 'the topic is compacted, and keeps the newest record of each key: every record needs one',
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
