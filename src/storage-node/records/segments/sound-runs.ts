import type { AsyncFile } from '../../../shared/io/async-disk.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_END,
  baseOffsetOf,
  batchBytes,
  isSound,
  lastOffsetOf,
  leaderEpochOf,
  mayBeBatch,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { Gaps } from '../gaps.ts'
import { readAroundErrors } from '../read-readable.ts'
import type { Segment } from './segment.ts'
import type { Lending } from './segment-file.ts'
import { bytesOf, readBatches, SCAN_BYTES } from './segment-file.ts'
import type { BatchPlace } from './segment-index.ts'

/** Facts about a log that its batches must agree with. The checksum of a batch leaves out its offset and its leader epoch. */
export type LogFacts = {
  /** The offset after the last record. */
  readonly end: number
  /** The leader epoch of the record with this offset; null: it is not known. */
  epochAt(offset: number): number | null
  /** True if all records from the offset `from` up to `to` are known to be missing. */
  lacks(from: number, to: number): boolean
  readonly gaps: Pick<Gaps, 'has'>
}

/** Sound batches that follow each other in a segment. There are none if the segment ends with damage. */
export type Run = {
  /** Position of the first batch in the file, in bytes. */
  readonly position: number
  readonly batches: Buffer[]
  /** The offset from which on records before this run are damaged; null: none are. */
  readonly damagedFrom: number | null
}

export type RunParts = {
  readonly segment: Pick<Segment, 'bytes' | 'cut' | 'round'>
  readonly log: LogFacts
  /** Returns the offset at which the log goes on after the segment. It changes while the segment grows. */
  readonly nextOffset: () => number
  /** Works with the file of the segment. Null: there is no such file. */
  readonly reading: <T>(work: (file: AsyncFile) => Promise<T>) => Promise<T | null>
  readonly lending?: Lending | undefined
}

/**
 * Reads a segment from a batch on, about `bytesMax` at a time. Every reader of segments goes through here, so nobody is given a damaged byte. Behind
 * damage it goes on with the next sound batch: one bad sector costs the batches in it, and no others.
 */
export async function* soundRuns(parts: RunParts, from: BatchPlace, bytesMax: number): AsyncGenerator<Run> {
  const { segment, reading } = parts
  for (let next = from; next.position < segment.bytes && !isCutOff(parts, next.offset);) {
    const run = await reading(file => runAt(parts, file, next, bytesMax))
    if (run === null) return yield { position: segment.bytes, batches: [], damagedFrom: next.offset }
    yield { ...run, batches: run.batches.filter(batch => !isCutOff(parts, baseOffsetOf(batch))) }

    const last = run.batches.at(-1)
    if (last === undefined) return
    next = { position: run.position + bytesOf(run.batches), offset: lastOffsetOf(last) + 1 }
  }
}

async function runAt(parts: RunParts, file: AsyncFile, from: BatchPlace, bytesMax: number): Promise<Run> {
  const { position, offset } = from
  const found = await readBatches(file, position, parts.segment.bytes, bytesMax, parts.lending)
  const firstDoubtful = found.findIndex((batch, i) => {
    const expected = i === 0 ? offset : lastOffsetOf(found[i - 1]!) + 1
    return !isGenuine(parts, batch) || !isInLine(parts.log, expected, batch, found[i + 1])
  })

  const batches = firstDoubtful < 0 ? found : found.slice(0, firstDoubtful)
  if (batches.length > 0) return { position, batches, damagedFrom: null }

  const [first] = found
  if (first === undefined || !mayResume(parts, offset, first)) return runBehind(parts, file, from)
  if (await fitsNext(parts, file, position, first)) return { position, batches: [first], damagedFrom: null }

  // This batch and the next one disagree. Either may be wrong, so both count as damaged.
  return runBehind(parts, file, { position: position + first.length, offset })
}

/**
 * True if the batch begins at the expected offset. If the log lacks records there, that proves nothing: a flipped bit may have given a later batch
 * this offset. Then the next batch must follow it, too.
 */
function isInLine(log: LogFacts, expected: number, batch: Buffer, next: Buffer | undefined): boolean {
  if (baseOffsetOf(batch) !== expected) return false
  return (
    !log.lacks(expected, expected + 1) ||
    (next !== undefined && baseOffsetOf(next) === lastOffsetOf(batch) + 1)
  )
}

/** True if the log may go on with this batch where it is known to lack records. */
function mayResume(parts: RunParts, expected: number, batch: Buffer): boolean {
  if (!isGenuine(parts, batch)) return false
  const base = baseOffsetOf(batch)
  // A repaired segment may have records in a gap: the gap stays marked until the repair is done.
  const isRepaired = base === expected && parts.segment.round !== undefined
  return isRepaired || (leadsTo(parts, expected, base) && !isInGap(parts, batch))
}

/** Finds the first sound batch behind a damaged one. */
async function runBehind(parts: RunParts, file: AsyncFile, damaged: BatchPlace): Promise<Run> {
  const { bytes } = parts.segment
  for await (const position of candidates(file, damaged, bytes)) {
    if (position === bytes) break
    const [batch] = await readBatches(file, position, bytes, BATCH_HEADER_BYTES)
    if (batch === undefined || baseOffsetOf(batch) <= damaged.offset || !isGenuine(parts, batch)) continue

    if (!isInGap(parts, batch) && (await fitsNext(parts, file, position, batch)))
      return { position, batches: [batch], damagedFrom: damaged.offset }
  }
  return { position: bytes, batches: [], damagedFrom: damaged.offset }
}

/**
 * True if what comes next does not contradict the offset of this batch. No checksum covers that offset. Usually the batch before confirms it, but not
 * across damage or missing records. A batch that was cut off is not checked: nobody is given it.
 */
async function fitsNext(parts: RunParts, file: AsyncFile, position: number, batch: Buffer): Promise<boolean> {
  if (isCutOff(parts, baseOffsetOf(batch))) return true

  const next = await offsetAt(parts, file, position + batch.length)
  return next === null || leadsTo(parts, lastOffsetOf(batch) + 1, next)
}

/** Returns the offset that the header at this position names; null: the header is destroyed. At the end of the file, it is the offset after the segment. */
async function offsetAt(parts: RunParts, file: AsyncFile, position: number): Promise<number | null> {
  if (position >= parts.segment.bytes) return parts.nextOffset()

  const header = Buffer.alloc(BATCH_HEADER_BYTES)
  await readAroundErrors(file, header, position)
  return mayBeBatch(header, 0) ? baseOffsetOf(header) : null
}

/** True if the segment can go on at `next` after records that end at `end`: any records between them are known to be missing. */
function leadsTo({ log, segment }: RunParts, end: number, next: number): boolean {
  return end <= next && log.lacks(end, Math.min(next, segment.cut ?? next))
}

function isInGap(parts: RunParts, batch: Buffer): boolean {
  const last = lastOffsetOf(batch)
  return !isCutOff(parts, last) && parts.log.gaps.has(last)
}

/**
 * Yields positions at which the next batch may begin. The first is the one that the length of the damaged batch names, since a record in it may look
 * like a batch. That length may be wrong, so all positions follow whose bytes look like a header.
 */
async function* candidates(file: AsyncFile, after: BatchPlace, end: number): AsyncGenerator<number> {
  const head = Buffer.alloc(BATCH_LENGTH_END)
  await readAroundErrors(file, head, after.position)
  const length = batchBytes(head)
  if (length >= BATCH_HEADER_BYTES && after.position + length <= end) yield after.position + length

  for (let start = after.position + BATCH_HEADER_BYTES; start < end; start += SCAN_BYTES) {
    const chunk = Buffer.allocUnsafe(Math.min(SCAN_BYTES + BATCH_HEADER_BYTES - 1, end - start))
    const count = await readAroundErrors(file, chunk, start)
    for (let at = 0; at + BATCH_HEADER_BYTES <= count; at++)
      if (mayBeBatch(chunk, at) && baseOffsetOf(chunk, at) > after.offset) yield start + at
  }
}

/**
 * True if the checksum is right, and the log has such an offset in such an epoch. The log has forgotten batches that were cut off. A batch that
 * reaches over a cut counts as damaged: other records have taken some of its offsets.
 */
function isGenuine(parts: RunParts, batch: Buffer): boolean {
  if (!isSound(batch)) return false
  const last = lastOffsetOf(batch)
  if (isCutOff(parts, last)) return isCutOff(parts, baseOffsetOf(batch))

  const epoch = parts.log.epochAt(last)
  return last < parts.log.end && (epoch === null || epoch === leaderEpochOf(batch))
}

function isCutOff({ segment: { cut } }: RunParts, offset: number): boolean {
  return cut !== undefined && offset >= cut
}
