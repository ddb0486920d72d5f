// What `--keep` does with a schedule. An old file may have the only record of a job that still waits, so none can just be deleted.
//
//   | compacted files | expired files | older batches | batches within --keep ...
//   |<------- are rewritten -------->|
//   |<------------ say which keys are live -------->|
//
// Batches within `--keep` replace nothing, so a restore up to any time among them has the schedule as it was then.

import { timeText } from 'dmq-wire/base/time-text'
import { sizeText } from '../../../shared/base/size-text.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { lastOffsetOf, recordCountOf, timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { type Config, nameOf } from '../ends.ts'
import { type BackupStore, Unreadable } from './backup-store.ts'
import { type CompactedLimits, CompactedWriter } from './compacted-writer.ts'
import { type Expired, expiredFiles } from './expiry.ts'
import type { FilePages } from './file-pages.ts'
import { LiveRecords } from './live-records.ts'
import { LogFileReader } from './log-file-reader.ts'
import { type CompactedFiles, type Placed, startOf } from './manifest.ts'
import { logName } from './partition-folders.ts'

/** A compaction reads and writes all live jobs. It comes this often, or twice within a shorter `--keep`. */
const INTERVAL_MS_MAX = 24 * 3_600_000

type Options = CompactedLimits & { readonly keepMs: number; readonly tell: (note: string) => void }

export class QueueLogCompaction {
  readonly #store: BackupStore
  readonly #pages: FilePages
  readonly #options: Options
  /** When this run has last tried each schedule. One that fails is not read again in every round. */
  readonly #triedAt = new Map<string, number>()

  constructor(store: BackupStore, pages: FilePages, options: Options) {
    this.#store = store
    this.#pages = pages
    this.#options = options
  }

  /** For a dry run. Resolves with a line, if a compaction is due. */
  async preview(placed: Placed): Promise<string[]> {
    const before = this.#options.now() - this.#options.keepMs
    if (!this.#isDue(placed) || !hasNews(placed, await this.#expiredIn(placed, before))) return []
    return [`${nameOf(placed.place)}: --keep would compact the records up to ${timeText(before)}`]
  }

  /** Compacts a schedule if that is due. Resolves with the files to remove once the next manifest is durable. */
  async compact(placed: Placed, config: Config): Promise<string[]> {
    if (!this.#isDue(placed)) return []
    const { now, keepMs, tell } = this.#options
    const before = now() - keepMs
    try {
      const expired = await this.#expiredIn(placed, before)
      if (!hasNews(placed, expired)) return []
      // Another copy may be reading this backup. It can rely on delete.retention.ms, as it does with a cluster.
      const live = new LiveRecords(before - configNumber(config, 'delete.retention.ms'))
      const obsolete = await this.#rewrite(placed, expired, before, live)
      this.#triedAt.set(placed.place.topic, now())
      return obsolete
    } catch (error) {
      if (!(error instanceof Unreadable)) throw error
      this.#triedAt.set(placed.place.topic, now())
      tell(`${nameOf(placed.place)}: --keep cannot compact it: ${error.message}`)
      return []
    }
  }

  #isDue({ place, saved }: Placed): boolean {
    const { now, keepMs } = this.#options
    const lastAt = this.#triedAt.get(place.topic) ?? saved.compacted?.at
    return lastAt === undefined || now() - lastAt >= Math.min(keepMs / 2, INTERVAL_MS_MAX)
  }

  #expiredIn({ place, saved }: Placed, before: number): Promise<Expired | null> {
    const files = this.#pages.filesOf(place, saved, saved.start)
    // A compaction keeps every live job, so it need not wait for the source.
    return expiredFiles(
      files,
      { before, sourceStart: 0, deletesWhileAtSource: true },
      Number.POSITIVE_INFINITY,
    )
  }

  async #rewrite(
    placed: Placed,
    expired: Expired | null,
    before: number,
    live: LiveRecords,
  ): Promise<string[]> {
    const { place, saved } = placed
    const old = saved.compacted
    const { readTo, exactFrom } = await this.#noteOlder(placed, before, live)
    const end = expired?.next.file.base ?? saved.start
    // With a longer --keep than the last one, the compacted files are not old enough.
    if (readTo < end || (expired === null && readTo <= old!.readTo)) return []

    const writer = new CompactedWriter(this.#store, placed, this.#options)
    for await (const batch of this.#batchesOf(placed, end)) {
      const left = await live.thin(batch)
      if (left !== null) await writer.add(left)
    }
    const written = await writer.finish(end)
    const at = this.#options.now()
    saved.compacted = { ...written, readTo, at, exactFrom: Math.max(exactFrom, old?.exactFrom ?? 0) }
    if (saved.lastAt !== null && saved.lastAt[0] < end) saved.lastAt = null

    const bytesBefore = bytesOf(old) + (expired?.bytes ?? 0)
    this.#options.tell(
      `${nameOf(place)}: --keep compacts the records up to ${timeText(saved.compacted.exactFrom)}, from ${sizeText(bytesBefore)} to ${sizeText(bytesOf(saved.compacted))}. --until reaches back to that time`,
    )
    return [
      ...[...(old?.files ?? []), ...(expired?.bases ?? []).map(base => ({ base }))].map(file =>
        logName(placed, file),
      ),
      ...(expired === null ? [] : this.#pages.beginWith(expired.next, expired.bytes)),
    ]
  }

  async #noteOlder(
    placed: Placed,
    before: number,
    live: LiveRecords,
  ): Promise<Pick<CompactedFiles, 'readTo' | 'exactFrom'>> {
    const found = { readTo: startOf(placed.saved), exactFrom: 0 }
    for await (const batch of this.#batchesOf(placed, placed.saved.end)) {
      if (recordCountOf(batch) > 0) {
        if (timeOf(batch) >= before) break
        await live.note(batch)
        found.exactFrom = Math.max(found.exactFrom, timeOf(batch))
      }
      found.readTo = lastOffsetOf(batch) + 1
    }
    return found
  }

  /** Yields the batches of the files that begin before an offset. Throws {@link Unreadable} at damage, which may hide a tombstone. */
  async *#batchesOf({ place, saved }: Placed, end: number): AsyncGenerator<Buffer> {
    for await (const located of this.#pages.filesOf(place, saved)) {
      if (located.file.base >= end) return
      for await (const { batches, damage } of new LogFileReader(this.#store, located).stretches()) {
        if (damage !== undefined) {
          await this.#pages.update({ ...located, file: { ...located.file, isDamaged: true } })
          throw new Unreadable(damage)
        }
        yield* batches
      }
    }
  }
}

/** True: a compaction may find something to remove. */
function hasNews({ saved: { compacted, end } }: Placed, expired: Expired | null): boolean {
  return (
    expired !== null || (compacted !== undefined && compacted.firstRecord !== null && compacted.readTo < end)
  )
}

function bytesOf(compacted: CompactedFiles | undefined): number {
  return (compacted?.files ?? []).reduce((sum, { bytes }) => sum + bytes, 0)
}
