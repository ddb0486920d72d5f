import { crc32 } from 'node:zlib'
import { readU64, writeU64 } from '../../../shared/base/bytes.ts'
import { BATCH_HEADER_BYTES, isSound } from '../../../shared/protocol/kafka/record-batch.ts'
import { type EntryRow, entryOf, type JournalEntry, logEndAfter, payloadOf, rowOf } from './journal-entry.ts'
import type { PartContent } from './sectors.ts'

/** The end of a log after a frame was written: the offset after its last record. */
export type LogEnd = { readonly log: number; readonly end: number }

/**
 * A frame holds everything that the partition logs were given in one group commit. It is written and synced
 * in one piece. Little-endian.
 *
 * ```
 *  0  u32  bytes of the frame, a multiple of 8
 *  4  u32  CRC-32 of everything from 8 to the end of the tables, begun with the salt of the journal
 *  8  u64  number of the frame, grows by one from frame to frame
 * 16  u32  number of entries
 * 20  u32  number of ends
 * 24  u32  CRC-32 of the header, 0 to 3 and 8 to 23
 * 28  u32  number of frames before this one that the ends cover; older releases wrote 0xFFFFFFFF, and meant one
 * 32       entries, 32 bytes each: u32 kind, u32 log, u64 offset, i32 epoch, u32 bytes, u32 CRC-32 of these (of a batch: of its
 *          header), u32 number of offsets, 0xFFFFFFFF where it has no records
 *          ends of the logs that the frames before have touched, 12 bytes each: u32 log, u64 end
 *          the bytes of the entries; then 0xFF up to a multiple of 8
 * ```
 *
 * The tables hold everything except the batches. Each batch has a checksum of its own, so no byte is summed twice. If the tables of a frame are
 * damaged, those of a later frame tell which logs it held ({@link RecentEnds}).
 */
const HEADER_BYTES = 32
const ENTRY_BYTES = 32
const END_BYTES = 12
export const FRAME_ALIGNMENT = 8
const FILL = 0xffff_ffff
const KINDS = [
  'batch',
  'create',
  'delete',
  'epoch',
  'truncate',
  'start',
  'placed',
  'evict',
  'resume',
] as const

export type Frame = {
  readonly number: number
  readonly entries: readonly JournalEntry[]
  readonly ends: readonly LogEnd[]
  /** Number of frames before this one that `ends` covers: it lists exactly the logs that they touched. */
  readonly retold: number
}

export type FoundFrame = Frame & {
  readonly bytes: number
  /** One value for each entry. Null: its bytes are sound. Otherwise: the end of its log after this entry. */
  readonly lost: readonly (LogEnd | null)[]
}

export function frameBytes({ entries, ends }: Pick<Frame, 'entries' | 'ends'>): number {
  let bytes = HEADER_BYTES + entries.length * ENTRY_BYTES + ends.length * END_BYTES
  for (const entry of entries) bytes += payloadOf(entry).length
  return Math.ceil(bytes / FRAME_ALIGNMENT) * FRAME_ALIGNMENT
}

/** Writes the frame into `bytes`, which must have its length. */
export function encodeFrame(
  frame: Frame,
  salt: number,
  bytes: Buffer = Buffer.alloc(frameBytes(frame)),
): Buffer {
  const { number, entries, ends } = frame
  bytes.writeUInt32LE(bytes.length, 0)
  writeU64(bytes, number, 8)
  bytes.writeUInt32LE(entries.length, 16)
  bytes.writeUInt32LE(ends.length, 20)
  bytes.writeUInt32LE(headerChecksum(bytes, 0), 24)
  bytes.writeUInt32LE(frame.retold, 28)

  let at = HEADER_BYTES
  for (const entry of entries) at = writeRow(bytes, rowOf(entry), at)
  for (const { log, end } of ends) {
    bytes.writeUInt32LE(log, at)
    writeU64(bytes, end, at + 4)
    at += END_BYTES
  }
  bytes.writeUInt32LE(crc32(bytes.subarray(8, at), salt), 4)

  for (const entry of entries) at += payloadOf(entry).copy(bytes, at)
  bytes.fill(0xff, at)
  return bytes
}

function writeRow(target: Buffer, row: EntryRow, at: number): number {
  const { kind, log, offset, epoch, payload, end } = row
  target.writeUInt32LE(KINDS.indexOf(kind), at)
  target.writeUInt32LE(log, at + 4)
  writeU64(target, offset, at + 8)
  target.writeInt32LE(epoch, at + 16)
  target.writeUInt32LE(payload.length, at + 20)
  target.writeUInt32LE(payloadChecksum(row), at + 24)
  target.writeUInt32LE(end === null ? FILL : end - offset, at + 28)
  return at + ENTRY_BYTES
}

function payloadChecksum({ kind, payload }: EntryRow): number {
  return crc32(kind === 'batch' ? payload.subarray(0, BATCH_HEADER_BYTES) : payload)
}

/** Returns the frame that begins at `at`; null: none does, or its header or its tables are damaged. */
export function decodeFrame(part: Buffer, at: number, salt: number): FoundFrame | null {
  if (at + HEADER_BYTES > part.length) return null
  const bytes = part.readUInt32LE(at)
  const entryCount = part.readUInt32LE(at + 16)
  const endCount = part.readUInt32LE(at + 20)
  const tables = HEADER_BYTES + entryCount * ENTRY_BYTES + endCount * END_BYTES
  if (bytes < tables || bytes % FRAME_ALIGNMENT !== 0 || at + bytes > part.length) return null
  // Only this checksum covers the length. A wrong length would skip the frames behind this one.
  if (!isHeaderSound(part, at)) return null
  if (part.readUInt32LE(at + 4) !== crc32(part.subarray(at + 8, at + tables), salt)) return null

  const entries: JournalEntry[] = []
  const lost: (LogEnd | null)[] = []
  let payload = at + tables
  for (let i = 0; i < entryCount; i++) {
    const rowAt = at + HEADER_BYTES + i * ENTRY_BYTES
    const row = readRow(part, rowAt, payload)
    payload += row.payload.length
    entries.push(entryOf(row))
    const isWhole = part.readUInt32LE(rowAt + 24) === payloadChecksum(row)
    const isLost = !isWhole || (row.kind === 'batch' && !isSound(row.payload))
    lost.push(isLost ? { log: row.log, end: logEndAfter(row) } : null)
  }
  const ends = readEnds(part, at + HEADER_BYTES + entryCount * ENTRY_BYTES, endCount)
  const retold = part.readUInt32LE(at + 28)
  return { number: readU64(part, at + 8), entries, ends, bytes, lost, retold: retold === FILL ? 1 : retold }
}

function readRow(part: Buffer, row: number, payload: number): EntryRow {
  const offset = readU64(part, row + 8)
  const offsets = part.readUInt32LE(row + 28)
  return {
    kind: KINDS[part.readUInt32LE(row)]!,
    log: part.readUInt32LE(row + 4),
    offset,
    end: offsets === FILL ? null : offset + offsets,
    epoch: part.readInt32LE(row + 16),
    payload: part.subarray(payload, payload + part.readUInt32LE(row + 20)),
  }
}

function readEnds(part: Buffer, from: number, count: number): LogEnd[] {
  return Array.from({ length: count }, (_, i) => {
    const row = from + i * END_BYTES
    return { log: part.readUInt32LE(row), end: readU64(part, row + 4) }
  })
}

function isHeaderSound(part: Buffer, at: number): boolean {
  return part.readUInt32LE(at + 24) === headerChecksum(part, at)
}

function headerChecksum(part: Buffer, at: number): number {
  return crc32(part.subarray(at + 8, at + 24), crc32(part.subarray(at, at + 4)))
}

/**
 * True if the write of the last frame, which begins at `at`, may have been interrupted. Then at least one sector of the frame is still all zero, or has no stamp. If
 * the header is damaged, the length of the frame is not known: only the sectors of the header are checked.
 */
export function isUnfinished({ bytes: part, sectorBytes, unstamped = -1 }: PartContent, at: number): boolean {
  const header = at + HEADER_BYTES
  if (header > part.length) return true
  const sectorEnd = Math.ceil(header / sectorBytes) * sectorBytes
  const end = isHeaderSound(part, at) ? at + part.readUInt32LE(at) : sectorEnd
  const hasUnstamped = unstamped >= at && unstamped - sectorBytes + 1 < end
  return hasUnstamped || hasZeroSector(part, at, Math.min(end, part.length), sectorBytes)
}

/** True if a sector from `from` to `to` is all zero, as it was before anything was written there. */
function hasZeroSector(part: Buffer, from: number, to: number, sectorBytes: number): boolean {
  for (let start = from; start < to;) {
    const end = Math.min(to, start + sectorBytes - (start % sectorBytes))
    if (isZero(part, start, end)) return true
    start = end
  }
  return false
}

export const ZEROS_BYTES = 64 * 1024
const ZEROS = Buffer.alloc(ZEROS_BYTES)

/** For up to {@link ZEROS_BYTES}. */
export function isZero(part: Buffer, from: number, to: number): boolean {
  // Deno, on which `dmq/testing` runs too, refuses the offsets of `compare` if the other buffer is longer.
  return ZEROS.subarray(0, to - from).equals(part.subarray(from, to))
}
