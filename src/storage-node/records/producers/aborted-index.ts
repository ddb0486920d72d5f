import { join } from 'node:path'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import { isAbsent } from '../../../shared/io/descriptors.ts'
import { readMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import {
  headerOf,
  isControl,
  isTransactional,
  lastOffsetOf,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { Gap } from '../gaps.ts'
import type { FolderParts } from '../segments/log-folder.ts'
import { removeFiles } from '../segments/log-folder.ts'
import { NO_ROWS, type RowFile } from '../segments/row-files.ts'
import { SCAN_BYTES } from '../segments/segment-file.ts'
import type { ReaderParts } from '../segments/segment-reader.ts'
import type { RelearnedLog } from './relearning.ts'
import type { Aborted, AbortedPage } from './transactions.ts'
import { Transactions } from './transactions.ts'

/** Numbers of a row: producer id, epoch, first offset, offset of the marker, records, offset after the last record. */
const WIDTH = 6

/** `min`: fewer transactions stay in the checkpoint. `max`: rows of a page, which is made again as a whole. */
export type PageRows = { readonly min: number; readonly max: number }

export type AbortedIndexParts = FolderParts &
  Pick<ReaderParts, 'rows' | 'indexLost' | 'changed'> & { readonly pageRows: PageRows }

/** A log, as far as its index of aborted transactions needs it. */
type IndexedLog = Pick<RelearnedLog, 'start' | 'committed' | 'transactions' | 'read'> & {
  readonly flushedEnd: number
}

/**
 * The aborted transactions of a log. All but the newest lie in files beside its segments, and are read when a consumer
 * needs them. A file that is missing or damaged is made again from the records. Methods throw {@link UnreadableRecords}.
 */
export class AbortedIndex {
  readonly #parts: AbortedIndexParts
  readonly #log: IndexedLog
  /** Ids of the pages that have a file. */
  readonly #files: Set<number>
  #lastId: number
  readonly #rebuilding = new Map<number, Promise<Float64Array>>()
  /** Callers for which no transaction may move to a page. */
  #pins = 0

  constructor(parts: AbortedIndexParts, log: IndexedLog) {
    this.#parts = parts
    this.#log = log
    this.#files = new Set(log.transactions.pages.map(({ id }) => id))
    this.#lastId = this.#files.values().reduce((last, id) => Math.max(last, id), 0)
  }

  get paths(): string[] {
    return Array.from(this.#files, id => this.#pathOf(id))
  }

  /** Returns the transactions that were aborted, and have records between these offsets. */
  between(from: number, to: number): Aborted[] | Promise<Aborted[]> {
    const { transactions } = this.#log
    const lately = transactions.abortedLately(from, to)
    const pages = transactions.pages.filter(page => page.lastMarker >= from && page.from < to)
    return pages.length === 0 ? lately : this.#inPages(pages, from, to).then(paged => [...paged, ...lately])
  }

  async #inPages(pages: readonly AbortedPage[], from: number, to: number): Promise<Aborted[]> {
    const found: Aborted[] = []
    for (const page of pages) {
      const markerMin = Math.max(from, page.keptFrom)
      const rows = (await this.#rowsOf(page, markerMin, to + page.span)) ?? (await this.#rebuilt(page))
      const first = lowerBound(rows.length / WIDTH, i => rows[i * WIDTH + 3]! < markerMin)
      for (let at = first * WIDTH; at < rows.length; at += WIDTH)
        if (rows[at + 2]! < to) found.push(unpack(rows, at))
    }
    return found
  }

  /** Counts the records from `from` on of the transactions that were aborted before `to`. One that began earlier counts with its share. */
  async recordsIn({ from, to }: Gap): Promise<number> {
    const { transactions } = this.#log
    const pages = transactions.pages.filter(({ lastMarker }) => lastMarker >= from)
    const isWhole = (page: AbortedPage): boolean =>
      page.from >= from && page.keptFrom <= page.from && page.lastMarker < to
    const lately = transactions.abortedLately(from, to)
    const paged = await this.#inPages(
      pages.filter(page => !isWhole(page)),
      from,
      to,
    )
    const shareOf = ({ first, end, records }: Aborted): number =>
      first >= from ? records : Math.round((records * Math.max(0, end - from)) / (end - first))
    const shares = [...paged, ...lately].filter(({ marker }) => marker < to).map(shareOf)
    return [...shares, ...pages.filter(isWhole).map(({ records }) => records)].reduce(
      (sum, one) => sum + one,
      0,
    )
  }

  /**
   * Returns what {@link Transactions.truncate} needs of the pages for a cut at this offset. Until {@link unpin} no
   * more transactions move to pages.
   */
  recall(offset: number): Promise<Aborted[]> {
    this.#pins += 1
    const pages = this.#log.transactions.pages.filter(page => page.lastMarker >= offset && page.from < offset)
    return this.#inPages(pages, 0, offset)
  }

  unpin(): void {
    this.#pins -= 1
  }

  /** Moves the transactions to pages that are aborted for good. */
  async store(): Promise<void> {
    const { transactions } = this.#log
    if (transactions.isEmpty) return
    transactions.committed(this.#log.committed)
    const { min, max } = this.#parts.pageRows
    const all = transactions.pageable(this.#log.flushedEnd)
    for (let next = 0; all.length >= min && next < all.length && this.#pins === 0;) {
      const { pages } = transactions
      const last = pages.at(-1)
      const before = last !== undefined && last.stored.rows < max ? last : undefined
      const some = all.slice(next, next + max - (before?.stored.rows ?? 0))
      const page = await this.#extended(before ?? this.#newPage(some[0]!.first), some)
      // Records may have been deleted, cut off or read again meanwhile.
      if (page === null || transactions.pages !== pages || this.#pins > 0) return
      transactions.paged(page, before)
      next += some.length
    }
  }

  #newPage(from: number): AbortedPage {
    return { id: ++this.#lastId, stored: NO_ROWS, from, keptFrom: 0, lastMarker: from, span: 0, records: 0 }
  }

  /** Writes transactions to the end of a page. Null: its file is gone, and is made again. */
  async #extended(page: AbortedPage, more: readonly Aborted[]): Promise<AbortedPage | null> {
    const { disk, folder, rows } = this.#parts
    this.#files.add(page.id)
    if (page.stored.rows === 0) await disk.makeFolder(folder)
    try {
      return {
        ...page,
        stored: await rows.append(this.#fileOf(page), more.flatMap(pack)),
        from: more.reduce((from, { first }) => Math.min(from, first), page.from),
        lastMarker: more.at(-1)?.marker ?? page.lastMarker,
        span: more.reduce((span, { first, marker }) => Math.max(span, marker - first), page.span),
        records: more.reduce((sum, { records }) => sum + records, page.records),
      }
    } catch (error) {
      if (!isAbsent(error)) throw error
      this.#rebuilt(page).catch(() => {})
      return null
    }
  }

  /** Deletes the files of pages that neither the log nor its last checkpoint has. */
  async removeAllBut(saved: readonly AbortedPage[]): Promise<void> {
    if (this.#files.size === 0 || this.#rebuilding.size > 0 || this.#pins > 0) return
    const gone = this.#files.difference(
      new Set([...saved, ...this.#log.transactions.pages].map(({ id }) => id)),
    )
    for (const id of gone) this.#files.delete(id)
    await removeFiles(
      this.#parts,
      Array.from(gone, id => this.#pathOf(id)),
    )
  }

  /** Reads the rows with markers between two offsets. Null: the file is missing or damaged. */
  async #rowsOf(page: AbortedPage, from: number, to: number): Promise<Float64Array | null> {
    if (page.stored.rows === 0) return new Float64Array()
    const { rows } = this.#parts
    const file = this.#fileOf(page)
    const first = await rows.search(file, (numbers, at) => numbers[at + 3]! < from)
    const end = first && (await rows.search(file, (numbers, at) => numbers[at + 3]! < to))
    return first && end && rows.read(file, first.count, end.count)
  }

  #rebuilt(page: AbortedPage): Promise<Float64Array> {
    const { id } = page
    if (!this.#rebuilding.has(id))
      this.#rebuilding.set(
        id,
        this.#rebuild(page).finally(() => this.#rebuilding.delete(id)),
      )
    return this.#rebuilding.get(id)!
  }

  async #rebuild(page: AbortedPage): Promise<Float64Array> {
    const { transactions } = this.#log
    const before = transactions.pages.findLast(({ lastMarker }) => lastMarker < page.lastMarker)
    const found = await abortedBetween(this.#log, page.from, page.lastMarker + 1)
    const own = found.filter(({ marker }) => marker >= page.keptFrom && marker > (before?.lastMarker ?? -1))
    const empty = { ...this.#newPage(page.from), keptFrom: page.keptFrom }
    // If the disk takes no file now, the next reader tries again.
    const fresh = await this.#extended(empty, own).catch(() => null)
    if (fresh !== null && transactions.pages.includes(page)) {
      transactions.paged({ ...fresh, lastMarker: page.lastMarker }, page)
      this.#parts.indexLost(this.#pathOf(page.id))
      this.#parts.changed()
    }
    return Float64Array.from(own.flatMap(pack))
  }

  #fileOf({ id, stored }: AbortedPage): RowFile {
    return { path: this.#pathOf(id), width: WIDTH, stored }
  }

  #pathOf(id: number): string {
    return join(this.#parts.folder, `${String(id).padStart(20, '0')}.aborted`)
  }
}

/** Reads the records between two offsets, and returns the transactions that were aborted there. */
async function abortedBetween(log: IndexedLog, from: number, to: number): Promise<Aborted[]> {
  const found = new Transactions()
  for (let offset = Math.max(from, log.start); offset < to;) {
    const batches = await log.read(offset, SCAN_BYTES)
    for (const batch of batches.filter(isTransactional)) {
      const { producerId, producerEpoch, baseOffset, lastOffset, count } = headerOf(batch)
      if (baseOffset >= to) break
      if (isControl(batch)) found.ended(producerId, baseOffset, readMarker(batch)?.isCommitted ?? true)
      else found.wrote(producerId, baseOffset, producerEpoch, { end: lastOffset + 1, records: count })
    }
    const next = batches.length === 0 ? log.start : lastOffsetOf(batches.at(-1)!) + 1
    if (next <= offset) break
    offset = next
    found.committed(offset)
  }
  return found.abortedLately(0, to)
}

function pack({ producerId, epoch, first, marker, records, end }: Aborted): number[] {
  return [producerId, epoch, first, marker, records, end]
}

function unpack(rows: Float64Array, at: number): Aborted {
  const [producerId, epoch, first, marker, records, end] = rows.subarray(
    at,
    at + WIDTH,
  ) as unknown as number[]
  return { producerId, epoch, first, marker, records, end } as Aborted
}
