import { BoundedMap } from 'dmq-wire/base/bounded-map'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { nameOf } from '../ends.ts'
import { type BackupStore, nullIfUnreadable, Unreadable } from './backup-store.ts'
import { type Entry, entryOf, fileOf, namesOf, readList, writeList } from './list-files.ts'
import { type LogFile, type Placed, type SavedPartition, startOf } from './manifest.ts'
import { folderOf } from './partition-folders.ts'

const PAGE_FILES = 1_024
const CACHED_MAX = 256

/** `end`: the offset behind its last file. A killed run may have added files that the manifest still has as its own. */
type Page = { readonly number: number; readonly end: number; readonly files: readonly Entry[] }

/** A file of a backup. `end`: the offset behind it. `page`: left out if the file is in the manifest. */
export type Located = Placed & {
  readonly file: LogFile
  readonly end: number
  readonly page?: number
}

export type PageOptions = {
  readonly pageFiles?: number | undefined
  /** Called with the name of a page whose spare had to stand in. */
  readonly usedSpare?: (name: string) => void
  /** True: such a page is written again. */
  readonly isWriter?: boolean
}

/** The older files of each partition, in pages that are read when they are needed. A run then needs no memory for its past. */
export class FilePages {
  readonly #store: BackupStore
  readonly #options: PageOptions
  /** The one that was used last comes last. */
  readonly #cached = new BoundedMap<string, Page>(CACHED_MAX)
  /** By partition. */
  readonly #lastFound = new Map<string, number>()

  constructor(store: BackupStore, options: PageOptions = {}) {
    this.#store = store
    this.#options = options
  }

  /** Yields the files of a partition in their order, from the one that has `offset` on. */
  async *filesOf(
    place: TopicPartition,
    saved: SavedPartition,
    offset = startOf(saved),
  ): AsyncGenerator<Located> {
    // Files may move into pages while the caller has one, so each is looked for by its offset.
    for (let at = Math.max(offset, startOf(saved)); ;) {
      const found = await this.fileAt(place, saved, at)
      if (found === null) return
      const isLast = found.file.base === saved.files.at(-1)!.base
      yield found
      if (isLast) return
      at = found.end
    }
  }

  /** An offset behind the end has the last file. Null: there is none that begins so early. */
  async fileAt(place: TopicPartition, saved: SavedPartition, offset: number): Promise<Located | null> {
    const { files, paged } = saved
    const i = files.findLastIndex(({ base }) => base <= offset)
    if (i >= 0) return { place, saved, file: files[i]!, end: files[i + 1]?.base ?? saved.end }
    if (offset < saved.start) return compactedAt({ place, saved }, offset)
    if (paged === undefined) return null

    const page = await this.#pageWith({ place, saved }, offset)
    const at = page.files.findLastIndex(([base]) => base <= offset)
    const file = fileOf(page.files[at]!)
    if (paged.damaged.includes(file.base)) file.isDamaged = true
    const end = Math.min(page.files[at + 1]?.[0] ?? page.end, files[0]!.base)
    return { place, saved, file, end, page: page.number }
  }

  async #pageWith(placed: Placed, offset: number): Promise<Page> {
    const { place, saved } = placed
    let { first: low, last: high } = saved.paged!
    // Most readers go forward, so the last page and the one behind it are tried first.
    let guess = Math.min(high, Math.max(low, this.#lastFound.get(nameOf(place)) ?? low))
    for (let tries = 0; low <= high; tries++) {
      const page = await this.#read(placed, guess)
      if (offset < page.files[0]![0]) high = guess - 1
      else if (offset >= page.end) low = guess + 1
      else {
        this.#lastFound.set(nameOf(place), guess)
        return page
      }
      guess = tries === 0 ? low : Math.floor((low + high) / 2)
    }
    throw new Unreadable(
      `${this.#store.locate(`lists/${folderOf(placed)}`)} has no file with offset ${offset}: it is not from the same copy of the backup as copy.json`,
    )
  }

  /** Keeps the changes of a file. Its state of damage is kept with the next manifest. */
  async update({ place, saved, file }: Located): Promise<void> {
    const now = (await this.fileAt(place, saved, file.base))!
    if (now.page === undefined) {
      if (!file.isDamaged) delete now.file.isDamaged
      Object.assign(now.file, file, { checksums: file.checksums })
      return
    }
    const paged = saved.paged!
    paged.damaged = [
      ...paged.damaged.filter(base => base !== file.base),
      ...(file.isDamaged ? [file.base] : []),
    ]
    const [before, entry] = [now.file, file].map(soundEntryOf)
    if (`${before}` === `${entry}`) return
    const page = await this.#read(now, now.page)
    await this.#write(now, { ...page, files: page.files.map(one => (one[0] === file.base ? entry! : one)) })
    paged.bytes += file.bytes - now.file.bytes
  }

  /** Moves all files of a partition but its last into pages. */
  async moveClosed(place: TopicPartition, saved: SavedPartition): Promise<void> {
    const { pageFiles = PAGE_FILES } = this.#options
    const closed = saved.files.slice(0, -1)
    const last = saved.files.at(-1)!
    const { paged } = saved
    if (closed.length === 0) return
    const before =
      paged === undefined
        ? []
        : (await this.#read({ place, saved }, paged.last).catch(nullIfUnreadable))?.files
    const kept = before?.filter(([base]) => base < closed[0]!.base) ?? []
    const isFull = before === undefined || kept.length >= pageFiles
    const entries = [...(isFull ? [] : kept), ...closed.map(soundEntryOf)]
    const first = paged?.first ?? saved.nextPage ?? 0
    let number = (paged?.last ?? first) + (isFull ? 1 : 0) - 1
    for (let at = 0; at < entries.length; at += pageFiles) {
      const end = entries[at + pageFiles]?.[0] ?? last.base
      await this.#write({ place, saved }, { number: ++number, end, files: entries.slice(at, at + pageFiles) })
    }
    const times = [paged?.oldest, ...closed.map(({ oldest }) => oldest)].filter(time => time != null)
    saved.paged = {
      first,
      last: number,
      bytes: closed.reduce((sum, { bytes }) => sum + bytes, paged?.bytes ?? 0),
      oldest: times.length === 0 ? null : times.reduce((a, b) => Math.min(a, b)),
      damaged: [
        ...(paged?.damaged ?? []),
        ...closed.flatMap(({ base, isDamaged }) => (isDamaged ? base : [])),
      ],
    }
    saved.files = [last]
  }

  /** Lets a partition begin with this file. `bytes`: of those before it. Returns the names of the pages that no longer count. */
  beginWith({ place, saved, file, page }: Located, bytes: number): string[] {
    const { paged } = saved
    saved.start = file.base
    saved.files = saved.files.filter(({ base }) => base >= file.base)
    if (paged === undefined) return []
    const first = page ?? paged.last + 1
    if (page === undefined) saved.nextPage = first
    const damaged = paged.damaged.filter(base => base >= file.base)
    saved.paged =
      page === undefined
        ? undefined
        : { ...paged, first, bytes: paged.bytes - bytes, oldest: file.oldest ?? paged.oldest, damaged }
    return Array.from({ length: first - paged.first }, (_, i) =>
      namesOf(listOf({ place, saved }, paged.first + i)),
    ).flat()
  }

  async #read(placed: Placed, number: number): Promise<Page> {
    const list = listOf(placed, number)
    const cached = this.#cached.get(list)
    if (cached !== undefined) return this.#keep(list, cached)
    const { content, isSpare } = await readList<Page>(this.#store, list, number)
    if (isSpare) this.#options.usedSpare?.(namesOf(list)[0])
    if (isSpare && this.#options.isWriter) await writeList(this.#store, list, content)
    return this.#keep(list, content)
  }

  async #write(placed: Placed, page: Page): Promise<void> {
    const list = listOf(placed, page.number)
    this.#cached.delete(list)
    await writeList(this.#store, list, page)
    this.#keep(list, page)
  }

  #keep(list: string, page: Page): Page {
    this.#cached.setNewest(list, page)
    return page
  }
}

function soundEntryOf({ isDamaged: _, ...file }: LogFile): Entry {
  return entryOf(file)
}

function compactedAt({ place, saved }: Placed, offset: number): Located | null {
  const files = saved.compacted?.files ?? []
  const i = files.findLastIndex(({ base }) => base <= offset)
  return i < 0 ? null : { place, saved, file: files[i]!, end: files[i + 1]?.base ?? saved.start }
}

function listOf(placed: Placed, number: number): string {
  return `${folderOf(placed)}/${number}`
}
