import { join } from 'node:path'
import type { AsyncDisk } from '../../../shared/io/async-disk.ts'
import { readReadable } from '../read-readable.ts'
import type { JournalStart } from './journal.ts'
import { decodeHeader, FILE_HEADER_BYTES, journalFileName, PART_FORMAT, sequenceOf } from './journal-file.ts'
import {
  decodeFrame,
  type FoundFrame,
  FRAME_ALIGNMENT,
  isUnfinished,
  isZero,
  ZEROS_BYTES,
} from './journal-frame.ts'
import { positionOf, SECTOR_BYTES, withoutStamps } from './sectors.ts'

/**
 * Every state in which a journal may be found, and what is done about it. One row, one test (`journal-recovery.test.ts`).
 *
 * Frame N + 1 is written only after frame N is synced, and what was never written to a journal file reads as
 * zeros (sectors.ts). So an unfinished write can only be the very last frame, and leaves a sector of zeros
 * inside it. All other damaged data was sound once, and a client may rely on it.
 *
 * | found | done |
 * |---|---|
 * | zeros where a frame should begin, nothing behind them | the end |
 * | sectors with an older stamp, in a journal file that was used again | taken as zeros |
 * | the last frame is sound | the process before this one may not have synced it: it is written again |
 * | the last frame has a sector of zeros or without a stamp, and its checksum is wrong | its write was interrupted, and nobody was told that it is durable: it is ignored |
 * | frames with damaged tables, sound ones behind them | those are taken; the next tells which logs lost something, if no more than a sector is bad |
 * | frames with damaged tables, and only an interrupted one behind them | the damage is reported: any log may have lost records |
 * | a damaged batch, in a frame that is followed by another | the rest of the frame is taken |
 * | the last frame is damaged, without a sector of zeros | its sound batches are taken, and the damage is reported |
 * | a file is missing, or has a damaged header | frames are taken by their own numbers; damage is reported |
 * | the oldest file that the checkpoint needs is gone | the others are taken, and the damage is reported: any log may have lost records |
 * | an entry that says where large batches lie in a segment | they were synced before it was written: the segment counts up to there |
 * | batches in a segment of which no entry and no checkpoint tells | nobody was told that they are durable: they are written over, or their file is deleted |
 * | a sector that the disk cannot read | treated as if something else had been written there |
 */
export type FoundJournal = {
  /** Sound frames, in the order of their numbers. */
  readonly frames: readonly FramesFound[]
  /** True: frames are lost, and it is not known which logs they touched. */
  readonly isUntold: boolean
  /**
   * True: the write of the last frame was interrupted. This can be seen only now: once a newer journal file
   * follows, the frame looks damaged.
   */
  readonly isUnfinished: boolean
  /** The place where a new journal goes on. */
  readonly next: JournalStart
  /**
   * Paths of the journal files that were found. They can be deleted when everything in them is stored
   * elsewhere.
   */
  readonly paths: readonly string[]
  /** All damage that was found, as text for people. */
  readonly damage: readonly string[]
}

/** `missing`: number of frames that are lost just before this one. */
type FramesFound = FoundFrame & { readonly missing: number }

/** The place of a frame in its file. */
type Written = { readonly path: string; readonly from: number; readonly to: number }

type State = {
  readonly salt: number
  /** Format of a journal file whose header is damaged. */
  readonly format: number
  readonly frames: FramesFound[]
  readonly damage: string[]
  /** The number of the next frame; null: it is not known. */
  frame: number | null
  /**
   * Number of the first frame of the newest journal file. All earlier frames were written: if one is not
   * found, it is lost.
   */
  begun: number
  /** The last sound frame of the journal file that was read last; null: it has none. */
  newest: Written | null
  isUntold: boolean
  isUnfinished: boolean
}

/**
 * Reads all journal files. If there are none, writing goes on at `start`. `oldestPart` is the sequence of a
 * journal file that must be there. `format` is that of the checkpoint.
 */
export async function readJournal(
  disk: AsyncDisk,
  folder: string,
  start: JournalStart,
  { oldestPart, format = PART_FORMAT }: { readonly oldestPart?: number; readonly format?: number } = {},
): Promise<FoundJournal> {
  const names = await disk.list(folder)
  const sequences = names.flatMap(name => sequenceOf(name) ?? [])
  const paths = names.filter(name => sequenceOf(name) !== null).map(name => join(folder, name))

  const state: State = {
    salt: start.salt,
    format,
    frames: [],
    damage: [],
    frame: null,
    begun: 0,
    newest: null,
    isUntold: false,
    isUnfinished: false,
  }

  if (oldestPart !== undefined && !sequences.includes(oldestPart)) {
    state.damage.push(`${join(folder, journalFileName(oldestPart))}: this file is missing`)
    state.isUntold = true
  }

  for (const [i, path] of paths.entries()) {
    if (i > 0 && sequences[i] !== sequences[i - 1]! + 1)
      state.damage.push(`${folder}: the parts between ${sequences[i - 1]} and ${sequences[i]} are missing`)
    const part = await readReadable(disk, path)
    if (i === 0) beginWith(part, path, start, state)
    readPart(part, { path, sequence: sequences[i]!, isLast: i === paths.length - 1 }, state)
  }
  if (state.newest !== null) await makeDurable(disk, state.newest)

  const sequence = Math.max(start.sequence, (sequences.at(-1) ?? 0) + 1)
  const { frames, damage, begun, isUnfinished } = state
  const frame = state.frame ?? 0
  const next = { ...start, sequence, frame: Math.max(start.frame, begun, frame) }
  return { frames, isUntold: state.isUntold || frame < begun, isUnfinished, next, paths, damage }
}

/**
 * Notes which frame must come first: the first of the oldest journal file, or the first after the checkpoint
 * if that is earlier. The header of a later file must not decide this. It would hide the loss of the oldest
 * file.
 */
function beginWith(part: Buffer, path: string, start: JournalStart, state: State): void {
  const first = decodeHeader(part)?.firstFrame
  if (first === undefined) return

  if (first > start.frame) state.damage.push(`${path}: the parts before it are missing`)
  state.frame = Math.min(first, start.frame)
}

type PartName = { readonly path: string; readonly sequence: number; readonly isLast: boolean }

function readPart(file: Buffer, { path, sequence, isLast }: PartName, state: State): void {
  const header = decodeHeader(file)
  if (header === null) state.damage.push(`${path}: its header is damaged`)
  state.begun = header?.firstFrame ?? state.begun
  state.newest = null

  const sectors = file.subarray(FILE_HEADER_BYTES)
  const hasStamps = (header?.format ?? state.format) > 1
  const content = hasStamps
    ? withoutStamps(sectors, sequence, state.salt)
    : { bytes: sectors, sectorBytes: SECTOR_BYTES }
  const inFile = (at: number): number => FILE_HEADER_BYTES + positionOf(content, at)
  const part = content.bytes
  const end = endOfWritten(part)
  let at = 0
  while (at < end) {
    const next = frameFrom(part, at, end, state)
    if (next === null) {
      // Only the last journal file can end with a write that a crash interrupted.
      state.isUnfinished = isLast && isUnfinished(content, at)
      if (state.isUnfinished) return
      state.damage.push(`${path}: a frame at ${inFile(at)} is damaged, and nothing sound is behind it`)
      // If another journal file follows, its first frame tells which logs lost something.
      state.isUntold ||= isLast
      return
    }

    const followsDamage = next.at > at
    if (followsDamage) state.damage.push(`${path}: ${next.at - at} bytes at ${inFile(at)} are damaged`)
    const { frame } = next
    at = next.at + frame.bytes
    const isWhole = frame.lost.every(end => end === null)
    state.isUnfinished = !isWhole && isLast && at >= end && isUnfinished(content, next.at)
    if (state.isUnfinished) {
      // The damaged frames were synced, and no frame that is taken tells of their logs.
      state.isUntold ||= followsDamage
      return
    }

    if (isWhole) state.newest = { path, from: inFile(next.at), to: inFile(at - 1) + 1 }
    else state.damage.push(`${path}: a batch in the frame at ${inFile(next.at)} is damaged`)
    takeFrame(frame, state)
  }
}

/**
 * Writes a frame again. If the process before this one was killed, its last frame may be only in memory. If that process failed to sync the frame, the
 * system may take it for written, and a sync alone would do nothing.
 */
async function makeDurable(disk: AsyncDisk, { path, from, to }: Written): Promise<void> {
  const file = await disk.open(path, 'existing')
  try {
    const position = from - (from % SECTOR_BYTES)
    const bytes = Buffer.alloc(Math.ceil(to / SECTOR_BYTES) * SECTOR_BYTES - position)
    await file.writeDurably(bytes.subarray(0, await file.read(bytes, position)), position)
  } finally {
    await file.close()
  }
}

function takeFrame(frame: FoundFrame, state: State): void {
  const missing = state.frame === null ? Number.POSITIVE_INFINITY : frame.number - state.frame
  state.isUntold ||= missing > frame.retold
  state.frames.push({ ...frame, missing })
  state.frame = frame.number + 1
}

/** Finds the next sound frame from `at` on that was not found before. */
function frameFrom(
  part: Buffer,
  at: number,
  end: number,
  { frame: number, salt }: State,
): { readonly at: number; readonly frame: FoundFrame } | null {
  for (let position = at; position < end; position += FRAME_ALIGNMENT) {
    const frame = decodeFrame(part, position, salt)
    if (frame !== null && frame.number >= (number ?? 0)) return { at: position, frame }
  }
  return null
}

/** Returns the position after the last byte that is not zero. */
function endOfWritten(part: Buffer): number {
  const step = ZEROS_BYTES
  let end = part.length
  while (end > step && isZero(part, end - step, end)) end -= step
  while (end > 0 && part[end - 1] === 0) end -= 1
  return end
}
