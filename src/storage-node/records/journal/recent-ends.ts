import { type JournalEntry, logEndAfter, payloadOf, rowOf } from './journal-entry.ts'
import type { LogEnd } from './journal-frame.ts'

/** Size of a sector: a disk loses a whole one at once. Many small frames fit into one. */
const SECTOR_BYTES = 4_096

/** A written frame. `payload`: its bytes after the tables. If only these are damaged, the tables say what is lost. */
type Written = {
  readonly bytes: number
  readonly payload: number
  readonly ends: readonly LogEnd[]
}

/**
 * The logs that the last frames of the journal have touched, and where these logs ended. The next frame repeats this. So it is known which logs lost
 * records with damaged frames, as long as the damage is no larger than a bad sector.
 */
export class RecentEnds {
  /** The last frame, and the earlier ones whose tables can be damaged together with it by one bad sector. */
  readonly #frames: Written[] = []

  /** Number of recent frames whose log ends the next frame repeats. */
  get frames(): number {
    return this.#frames.length
  }

  get all(): LogEnd[] {
    const all = new Map<number, number>()
    for (const { ends } of this.#frames) for (const { log, end } of ends) raise(all, log, end)
    return listOf(all)
  }

  wrote(entries: readonly JournalEntry[], bytes: number): void {
    const payload = entries.reduce((sum, entry) => sum + payloadOf(entry).length, 0)
    this.#frames.push({ bytes, payload, ends: endsOf(entries) })
    while (this.#distance >= SECTOR_BYTES) this.#frames.shift()
  }

  /** Bytes from the end of the first frame's tables to the start of the last frame. */
  get #distance(): number {
    const frames = this.#frames
    let bytes = frames.length > 1 ? frames[0]!.payload : 0
    for (let i = 1; i < frames.length - 1; i++) bytes += frames[i]!.bytes
    return bytes
  }
}

function listOf(ends: ReadonlyMap<number, number>): LogEnd[] {
  const list: LogEnd[] = []
  ends.forEach((end, log) => void list.push({ log, end }))
  return list
}

function endsOf(entries: readonly JournalEntry[]): LogEnd[] {
  const ends = new Map<number, number>()
  for (const entry of entries) {
    if (entry.kind === 'truncate') ends.delete(entry.previousLog)
    raise(ends, entry.log, logEndAfter(rowOf(entry)))
  }
  return listOf(ends)
}

/** Raises the end of a log: as long as it keeps its number, it never becomes shorter. */
function raise(ends: Map<number, number>, log: number, end: number): void {
  ends.set(log, Math.max(end, ends.get(log) ?? 0))
}
