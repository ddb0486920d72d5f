import type { FolderParts } from './log-folder.ts'
import { removeSegments } from './log-folder.ts'
import { extend, newestArrival, type Segment, segmentFor } from './segment.ts'
import type { SegmentList } from './segment-list.ts'
import type { ReaderParts } from './segment-reader.ts'

type ReplacerParts = FolderParts & Pick<ReaderParts, 'now' | 'intervalBytes' | 'changed'>

type Origin = { readonly round: number; readonly arrivedAt: number | undefined }

/** Keeps the state of a log in step with its segments: no reader and no checkpoint may see one without the other. */
export type Swap = {
  /** Called until it returns null. The segments are replaced in that same turn of the event loop. */
  readonly prepare?: () => Promise<void> | null
  /** Called at the moment when they are replaced. */
  readonly done: () => void
}

/** Writes segments that take the place of others, for compaction and repair. It deletes the old files when no checkpoint names them. */
export class SegmentReplacer {
  readonly #parts: ReplacerParts
  readonly #list: SegmentList
  /** Number of the last compaction or repair. */
  #round: number
  /** The last checkpoint still names these files, so a restart may need them. */
  readonly #replaced = new Set<string>()

  constructor(parts: ReplacerParts, list: SegmentList) {
    this.#parts = parts
    this.#list = list
    this.#round = list.all.reduce((latest, { round = 0 }) => Math.max(latest, round), 0)
  }

  /** Replaces the segments by these batches; without `old` they come first. False: segments have changed meanwhile, and nothing was replaced. */
  async replace(
    old: readonly Segment[],
    batches: AsyncIterable<Buffer>,
    segmentBytesMax: number,
    swap: Swap,
  ): Promise<boolean> {
    const haveChanged = this.#list.watch()
    const round = ++this.#round
    const fresh: Segment[] = []
    // A rewrite must not let retention begin again.
    const arrivedAt = old.length === 0 ? this.#parts.now() : newestArrival(old)

    try {
      // The folder may be missing: the log has no segment yet, or the disk has lost it.
      await this.#parts.disk.makeFolder(this.#parts.folder)
      for await (const batch of batches) {
        if (haveChanged()) break
        await this.#write(batch, fresh, { round, arrivedAt }, segmentBytesMax)
      }

      await this.#parts.files.sync(fresh.map(({ path }) => path))
      while (!haveChanged()) {
        const preparing = swap.prepare?.() ?? null
        if (preparing === null) break
        await preparing
      }
      if (haveChanged()) return false

      this.#list.swap(old, fresh)
      for (const { path } of old) this.#replaced.add(path)
      swap.done()
      this.#parts.changed()
      return true
    } catch (error) {
      // The new files are removed as well by whoever truncates or deletes the log.
      if (haveChanged()) return false
      throw error
    } finally {
      if (!this.#list.all.includes(fresh[0]!))
        await removeSegments(
          this.#parts,
          fresh.map(({ path }) => path),
        )
    }
  }

  async #write(
    batch: Buffer,
    fresh: Segment[],
    { round, arrivedAt }: Origin,
    segmentBytesMax: number,
  ): Promise<void> {
    const { files, folder, now } = this.#parts
    const last = fresh.at(-1)
    const isFull = last === undefined || last.bytes + batch.length > segmentBytesMax
    const segment = isFull ? segmentFor(folder, batch, now(), round) : last
    if (isFull) fresh.push(segment)
    await files.write(segment.path, batch, segment.bytes)
    extend(segment, [batch], arrivedAt, this.#parts)
  }

  /** Files that the next checkpoint does not name any more. {@link removeReplaced} deletes them when it is written. */
  get replaced(): readonly string[] {
    return [...this.#replaced]
  }

  async removeReplaced(paths: readonly string[]): Promise<void> {
    // A new segment may have taken one of these names meanwhile.
    await removeSegments(
      this.#parts,
      paths.filter(path => this.#replaced.has(path)),
    )
    for (const path of paths) this.#replaced.delete(path)
  }

  /** Notes that a new segment takes this path. After a truncation it may be that of a replaced file, and must not be deleted any more. */
  reuse(path: string): void {
    this.#replaced.delete(path)
  }
}
