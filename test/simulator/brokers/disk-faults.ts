import { join } from 'node:path'
import {
  BATCH_HEADER_BYTES,
  batchBytes,
  lastOffsetOf,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import { COPIES } from '../../../src/storage-node/records/checkpoint/checkpoint.ts'
import type { Chance } from '../../harness/chance.ts'
import { type Fault, type MemoryDisk, SECTOR_BYTES, systemError } from '../../harness/disks/memory-disk.ts'
import type { BrokerMachine } from './broker-machine.ts'

type Place = { readonly at: number; readonly bytes: number }

/** Operations after which a fault strikes, at most. */
const OPERATIONS_MAX = 30
const WHOLE_FILE = { from: 0, to: Number.POSITIVE_INFINITY }

/** The disk works. */
export const none: Fault = () => {}

/** Nothing can be written that needs new space. Parts of the journal have theirs. */
export const full: Fault = ({ kind, path }) => {
  const needsSpace = kind === 'create' || (kind === 'write' && !path.endsWith('.journal'))
  if (needsSpace) throw systemError('ENOSPC', path)
}

/**
 * One call that changes the disk fails soon, and only that one: the disk is broken or full. A failed write ends after some of its sectors. After a
 * failed sync, the system takes the data for written.
 */
export function failedCall(chance: Chance): Fault {
  let left = chance.between(1, OPERATIONS_MAX)
  return ({ kind, path, position = 0, bytes = 0 }) => {
    if (kind === 'close') return
    left -= 1
    if (left !== 0) return

    const end = position + chance.between(0, bytes)
    const written = Math.max(0, end - (end % SECTOR_BYTES) - position)
    throw Object.assign(systemError(chance.pick(['EIO', 'ENOSPC']), path), { written, isStrike: true })
  }
}

/**
 * Damages a random segment: flips a bit, puts a batch in the place of another, as a write does that lands elsewhere, or makes the file unreadable.
 * `committedEnd`: returns the offset up to which a log, of this folder, is committed. Other records may be on this disk alone, and then nobody could
 * repair them. Returns the path of the segment; null: nothing was found to damage.
 */
export function damageRecords(
  { disk, unreadable }: BrokerMachine,
  folder: string,
  committedEnd: (log: string) => number,
  chance: Chance,
): string | null {
  const logs = join(folder, 'logs')
  const segmentsIn = (log: string): string[] =>
    disk.list(join(logs, log)).filter(name => name.endsWith('.log'))
  const segments = disk.list(logs).flatMap(log => segmentsIn(log).map(name => ({ log, name })))
  if (segments.length === 0) return null
  // Few segments are compacted, and their repair is the hardest.
  const compacted = segments.filter(({ name }) => /\.\d+\.log$/.test(name))
  const { log, name } = chance.pick(compacted.length > 0 && chance.happens(0.5) ? compacted : segments)
  const path = join(logs, log, name)
  const batches = committedBatches(disk.readFile(path), committedEnd(log))
  if (batches.length === 0) return null

  const isClosed = name !== segmentsIn(log).at(-1)
  const isCommitted = batches.reduce((sum, { bytes }) => sum + bytes, 0) === disk.readFile(path).length
  if (isClosed && isCommitted && chance.happens(0.4)) unreadable.set(path, WHOLE_FILE)
  else damageBatch(disk, path, batches, chance)
  return path
}

function damageBatch(disk: MemoryDisk, path: string, batches: readonly Place[], chance: Chance): void {
  const damaged = chance.pick(batches)
  const others = batches.filter(({ at, bytes }) => at !== damaged.at && bytes === damaged.bytes)
  disk.damage(path, bytes => {
    if (others.length > 0 && chance.happens(0.3)) putAnother(bytes, damaged.at, chance.pick(others))
    else flipBit(bytes, chance.between(damaged.at, damaged.at + damaged.bytes - 1), chance.between(0, 7))
  })
}

/** Flips a bit in an index, or removes its file. Returns whether there was one. */
export function damageIndex(disk: MemoryDisk, folder: string, chance: Chance): boolean {
  const logs = join(folder, 'logs')
  const all = (disk.exists(logs) ? disk.list(logs) : []).flatMap(log =>
    disk.list(join(logs, log)).map(name => join(logs, log, name)),
  )
  const paths = all.filter(path => /\.(index|aborted)$/.test(path) && disk.readFile(path).length > 0)
  if (paths.length === 0) return false
  const path = chance.pick(paths)
  if (chance.happens(0.3)) disk.remove(path)
  else disk.damage(path, bytes => flipBit(bytes, chance.between(0, bytes.length - 1), chance.between(0, 7)))
  return true
}

/** Flips a bit of what is written in the journal, or makes a sector of it unreadable. Returns where; null: there is no journal. */
export function damageJournal(
  { disk, unreadable }: BrokerMachine,
  folder: string,
  chance: Chance,
): string | null {
  const parts = journalParts(disk, folder)
  if (parts.length === 0) return null

  const path = chance.pick(parts)
  const last = disk.readFile(path).findLastIndex(byte => byte !== 0)
  const at = chance.between(0, last)
  if (chance.happens(0.3)) unreadable.set(path, { from: at, to: at + 1 })
  else disk.damage(path, bytes => flipBit(bytes, at, chance.between(0, 7)))
  return `${path} at ${at}`
}

/** Flips a bit in one copy of the checkpoint, if the other one is as good. Returns whether it did. */
export function damageCheckpoint(disk: MemoryDisk, folder: string, chance: Chance): boolean {
  const paths = COPIES.map(name => join(folder, name))
  const [one, other] = paths.filter(path => disk.exists(path)).map(path => disk.readFile(path))
  if (other === undefined || !other.equals(one!)) return false

  disk.damage(chance.pick(paths), bytes =>
    flipBit(bytes, chance.between(0, bytes.length - 1), chance.between(0, 7)),
  )
  return true
}

export function journalParts(disk: MemoryDisk, folder: string): string[] {
  const journal = join(folder, 'journal')
  return disk
    .list(journal)
    .filter(name => name.endsWith('.journal'))
    .map(name => join(journal, name))
}

function putAnother(segment: Buffer, at: number, other: Place): void {
  segment.copy(segment, at, other.at, other.at + other.bytes)
}

export function flipBit(bytes: Buffer, at: number, bit: number): void {
  bytes[at] = bytes[at]! ^ (1 << bit)
}

/** Returns where the batches before this offset lie, up to the first one that has a damaged length. */
function committedBatches(segment: Buffer, end: number): Place[] {
  const found: Place[] = []
  for (let at = 0; at + BATCH_HEADER_BYTES <= segment.length;) {
    const bytes = batchBytes(segment, at)
    if (bytes < BATCH_HEADER_BYTES || at + bytes > segment.length) break
    if (lastOffsetOf(segment, at) < end) found.push({ at, bytes })
    at += bytes
  }
  return found
}

/** Tells whether the error comes from {@link failedCall}. */
export function hasStruck(error: unknown): boolean {
  const { isStrike, cause } = error as { isStrike?: boolean; cause?: unknown }
  return isStrike === true || (cause !== undefined && hasStruck(cause))
}
