import { join } from 'node:path'
import type { AsyncDisk } from '../../io/async-disk.ts'
import { readReadable } from '../read-readable.ts'
import type { JournalStart } from './journal.ts'
import { decodeFrame, type FoundFrame, FRAME_ALIGNMENT, isUnfinished, isZero } from './journal-frame.ts'
import { decodeHeader, PART_HEADER_BYTES, partName, sequenceOf } from './journal-part.ts'

/**
 * Every state in which a journal may be found, and what is done about it. One row, one test (`journal-recovery.test.ts`).
 *
 * Frame N + 1 is written only after frame N is synced, and a part is full of zeros before use. So an unfinished write can only be the very last
 * frame, and leaves a sector of zeros inside it. All other damaged data was sound once, and a client may rely on it.
 *
 * | found | done |
 * |---|---|
 * | zeros where a frame should begin, nothing behind them | the end |
 * | the last frame is sound | the process before this one may not have synced it: it is written again |
 * | the last frame has a sector of zeros, and its checksum is wrong | its write was interrupted, and nobody was told that it is durable: it is ignored |
 * | frames with damaged tables, sound ones behind them | those are taken; the next tells which logs lost something, if no more than a sector is bad |
 * | a damaged batch, in a frame that is followed by another | the rest of the frame is taken |
 * | the last frame is damaged, without a sector of zeros | its sound batches are taken, and the damage is reported |
 * | a part is missing, or has a damaged header | frames are taken by their own numbers, and the damage is reported |
 * | the oldest part that the checkpoint needs is gone | the others are taken, and the damage is reported: any log may have lost records |
 * | a sector that the disk cannot read | treated as if something else had been written there |
 */
export type FoundJournal = {
  /** Sound frames, in the order of their numbers. */
  readonly frames: readonly FramesFound[]
  /** True: frames are lost, and it is not known which logs they touched. */
  readonly isUntold: boolean
  /** True: the write of the last frame was interrupted. This can be seen only now: once a newer part follows, the frame looks damaged. */
  readonly isUnfinished: boolean
  /** The place where a new journal goes on. */
  readonly next: JournalStart
  /** Paths of the parts that were found. They can be deleted when everything in them is stored elsewhere. */
  readonly paths: readonly string[]
  /** All damage that was found, as text for people. */
  readonly damage: readonly string[]
}

/** `missing`: number of frames that are lost just before this one. */
type FramesFound = FoundFrame & { readonly missing: number }

/** A frame as the process before this one wrote it. */
type Written = { readonly path: string; readonly at: number; readonly bytes: Buffer }

type State = {
  readonly salt: number
  readonly frames: FramesFound[]
  readonly damage: string[]
  /** The number of the next frame; null: it is not known. */
  frame: number | null
  /** Number of the first frame of the newest part. All earlier frames were written: if one is not found, it is lost. */
  begun: number
  /** The last sound frame of the part that was read last; null: it has none. */
  newest: Written | null
  isUntold: boolean
  isUnfinished: boolean
}

/** Reads all parts of a journal. If there are none, writing goes on at `start`. `oldestPart`: the sequence of a part that must be there. */
export async function readJournal(
  disk: AsyncDisk,
  folder: string,
  start: JournalStart,
  oldestPart?: number,
): Promise<FoundJournal> {
  const names = await disk.list(folder)
  const sequences = names.flatMap(name => sequenceOf(name) ?? [])
  const paths = names.filter(name => sequenceOf(name) !== null).map(name => join(folder, name))

  const state: State = {
    salt: start.salt,
    frames: [],
    damage: [],
    frame: null,
    begun: 0,
    newest: null,
    isUntold: false,
    isUnfinished: false,
  }

  if (oldestPart !== undefined && !sequences.includes(oldestPart)) {
    state.damage.push(`${join(folder, partName(oldestPart))}: this file is missing`)
    state.isUntold = true
  }

  for (const [i, path] of paths.entries()) {
    if (i > 0 && sequences[i] !== sequences[i - 1]! + 1)
      state.damage.push(`${folder}: the parts between ${sequences[i - 1]} and ${sequences[i]} are missing`)
    const part = await readReadable(disk, path)
    if (i === 0) beginWith(part, path, start, state)
    readPart(part, path, i === paths.length - 1, state)
  }
  if (state.newest !== null) await makeDurable(disk, state.newest)

  const sequence = Math.max(start.sequence, (sequences.at(-1) ?? 0) + 1)
  const { frames, damage, begun, isUnfinished } = state
  const frame = state.frame ?? 0
  const next = { ...start, sequence, frame: Math.max(start.frame, begun, frame) }
  return { frames, isUntold: state.isUntold || frame < begun, isUnfinished, next, paths, damage }
}

/**
 * Notes which frame must come first: the first of the oldest part, or the first after the checkpoint if that is earlier. The header of a later part
 * must not decide this. It would hide the loss of the oldest part.
 */
function beginWith(part: Buffer, path: string, start: JournalStart, state: State): void {
  const first = decodeHeader(part)?.firstFrame
  if (first === undefined) return

  if (first > start.frame) state.damage.push(`${path}: the parts before it are missing`)
  state.frame = Math.min(first, start.frame)
}

function readPart(part: Buffer, path: string, isLast: boolean, state: State): void {
  const header = decodeHeader(part)
  if (header === null) state.damage.push(`${path}: its header is damaged`)
  state.begun = header?.firstFrame ?? state.begun
  state.newest = null

  const end = endOfWritten(part)
  let at = PART_HEADER_BYTES
  while (at < end) {
    const next = frameFrom(part, at, end, state)
    if (next === null) {
      // Only the last part can end with a write that a crash interrupted.
      state.isUnfinished = isLast && isUnfinished(part, at)
      if (state.isUnfinished) return
      state.damage.push(`${path}: a frame at ${at} is damaged, and nothing sound is behind it`)
      // If another part follows, its first frame tells which logs lost something.
      state.isUntold ||= isLast
      return
    }

    if (next.at > at) state.damage.push(`${path}: ${next.at - at} bytes at ${at} are damaged`)
    const { frame } = next
    at = next.at + frame.bytes
    const isWhole = frame.lost.every(end => end === null)
    state.isUnfinished = !isWhole && isLast && at >= end && isUnfinished(part, next.at)
    if (state.isUnfinished) return

    if (isWhole) state.newest = { path, at: next.at, bytes: part.subarray(next.at, at) }
    else state.damage.push(`${path}: a batch in the frame at ${next.at} is damaged`)
    takeFrame(frame, state)
  }
}

/**
 * Writes a frame again. If the process before this one was killed, its last frame may be only in memory. If that process failed to sync the frame, the
 * system may take it for written, and a sync alone would do nothing.
 */
async function makeDurable(disk: AsyncDisk, { path, at, bytes }: Written): Promise<void> {
  const file = await disk.open(path, 'existing')
  try {
    await file.writeDurably(bytes, at)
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
  const step = 64 * 1024
  let end = part.length
  while (end > step && isZero(part, end - step, end)) end -= step
  while (end > 0 && part[end - 1] === 0) end -= 1
  return end
}
