import { parseRecordLine } from 'dmq-wire/rest/record-line'
import { linesIn } from '../../shared/base/line-splitter.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { partitionOfKey } from '../../shared/protocol/kafka/partitioner.ts'
import { BATCH_HEADER_BYTES } from '../../shared/protocol/kafka/record-batch.ts'
import { batchWith, contentBytes, type NewRecord } from '../../shared/protocol/kafka/records.ts'
import type { PlacingKey } from '../broker/placing-key.ts'
import type { BatchFault, BatchLimits } from '../kafka-api/records/batch-faults.ts'
import { ownBatchFault } from '../kafka-api/records/record-faults.ts'
import type { JobJudge } from '../kafka-api/records/scheduled-jobs.ts'
import { BATCHES_KEPT } from '../records/producers/producer-table.ts'
import { recordOf } from './record-lines.ts'

/** Lengths, time and offset of a record take at most so many bytes. */
const RECORD_OVERHEAD = 36
/** Records of a batch keep their times as differences, which are exact only up to here. */
const TIME_SPAN_MAX = 2 ** 51

export type WriteRules = {
  readonly placingKey: PlacingKey
  readonly partitions: number
  readonly batchBytes: number
  readonly limits: BatchLimits
  /** Set if the topic is a schedule. */
  readonly jobJudge?: JobJudge | null
  /** Decides the partition of records without a key. */
  readonly turn: number
  /** True: the plan ends at the first bad line, and before a partition gets more batches than its leader would know again. */
  readonly isRepeatable: boolean
}

export type PlannedBatch = {
  readonly partition: number
  readonly records: NewRecord[]
  /** The line of each record, from 1 on. */
  readonly lines: number[]
  bytes: number
}

export type WritePlan = {
  /** Batches by partition, in their order. */
  readonly batches: ReadonlyMap<number, readonly PlannedBatch[]>
  readonly refused: readonly (BatchFault & { readonly line: number })[]
}

/** Sorts lines of JSON into batches. A record that its topic would refuse stays out, so that it takes no others with it. */
export function planWrite(body: Buffer, rules: WriteRules): WritePlan {
  const batches = new Map<number, PlannedBatch[]>()
  const refused: WritePlan['refused'][number][] = []

  for (const [i, bytes] of linesIn(body).entries()) {
    const placed = place(bytes, rules)
    if (placed === null) continue
    if ('errorCode' in placed) {
      refused.push({ ...placed, line: i + 1 })
      if (rules.isRepeatable) break
      continue
    }

    const { partition, record } = placed
    const queue = batches.get(partition) ?? []
    batches.set(partition, queue)
    if (!fits(record, queue.at(-1), rules)) {
      if (rules.isRepeatable && queue.length === BATCHES_KEPT) break
      queue.push({ partition, records: [], lines: [], bytes: BATCH_HEADER_BYTES })
    }
    const batch = queue.at(-1)!
    batch.records.push(record)
    batch.lines.push(i + 1)
    batch.bytes += sizeOf(record)
  }
  return { batches, refused }
}

/** Returns the record of a line with its partition, or why it is refused. Null: the line is blank. */
function place(
  bytes: Buffer,
  { partitions, turn, limits, jobJudge, placingKey }: WriteRules,
): { partition: number; record: NewRecord } | BatchFault | null {
  const invalid = (message: string): BatchFault => ({ errorCode: KAFKA_ERRORS.INVALID_REQUEST, message })
  const line = parseRecordLine(bytes)
  if (!line.ok) return invalid(line.error)
  if (line.value === null) return null

  const record = recordOf(line.value, partitions)
  const key = placingKey(record)
  const { partition = key === null ? turn % partitions : partitionOfKey(key, partitions) } = record
  if (partition >= partitions)
    return invalid(`there is no partition ${partition}: the topic has ${partitions}, from 0 on`)
  const due = jobJudge?.(record, limits.now) ?? null
  return (typeof due === 'object' ? due : null) ?? faultOf(record, limits) ?? { partition, record }
}

/** Judges a record as a batch of its own. That costs a checksum, and so is left out for those that are plainly good. */
function faultOf(record: NewRecord, limits: BatchLimits): BatchFault | null {
  const { key, timestamp = limits.now } = record
  const isGood =
    BATCH_HEADER_BYTES + sizeOf(record) <= limits.bytesMax &&
    (key !== null || !limits.isCompacted) &&
    timestamp <= limits.now + limits.aheadMsMax &&
    timestamp >= limits.now - limits.behindMsMax
  return isGood ? null : ownBatchFault(batchWith([record], { timestamp }), limits)
}

function fits(record: NewRecord, batch: PlannedBatch | undefined, { batchBytes }: WriteRules): boolean {
  return batch !== undefined && batch.bytes + sizeOf(record) <= batchBytes && isNearInTime(record, batch)
}

export function isNearInTime(record: NewRecord, batch: PlannedBatch): boolean {
  return Math.abs((record.timestamp ?? 0) - (batch.records[0]!.timestamp ?? 0)) < TIME_SPAN_MAX
}

function sizeOf(record: NewRecord): number {
  return RECORD_OVERHEAD + contentBytes(record)
}
