import { dirname } from 'node:path'
import { messageOf } from 'dmq-wire/base/errors'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { AsyncDisk, AsyncFile } from '../../../shared/io/async-disk.ts'
import { isAbsent, isShortage } from '../../../shared/io/descriptors.ts'
import { bytesOf } from './segment-file.ts'

/** Syncs at a time. Each takes a thread of Node's pool, which the journal needs too. */
const SYNCS_MAX = 4

type Opened = {
  readonly file: Promise<AsyncFile>
  users: number
  /** The last user closes the file. */
  isOver: boolean
  unsyncedBytes: number
  /** The last sync. Those of one file run in turn: the system tells an error to only one of them. */
  syncing: Promise<void>
}

export type OpenFilesParts = {
  readonly disk: AsyncDisk
  readonly max: number
  /** Called when a sync has ended well. */
  readonly synced: () => void
  /** Called when a sync has failed. */
  readonly failed: (error: unknown) => void
}

/**
 * Keeps the files of logs open that were used lately, and knows which of them are not synced. There are thousands of
 * partitions: they need no descriptor while nobody writes or reads them.
 *
 * The first sync that fails ends all syncs. The system may have dropped the data, and would not say so again.
 */
export class OpenFiles {
  readonly #parts: OpenFilesParts
  /** Files by their paths, in the order in which they were last used. */
  readonly #files = new Map<string, Opened>()
  /** Folders with new names that may not be durable, each with the number of the newest. */
  readonly #folders = new Map<string, number>()
  #created = 0
  #uses = 0
  #unsyncedBytes = 0
  #failure: Error | null = null

  constructor(parts: OpenFilesParts) {
    this.#parts = parts
  }

  get count(): number {
    return this.#files.size
  }

  /** True if files are in use so often that they may take all their descriptors. Only idle ones can be closed. */
  get isExhausted(): boolean {
    return this.#uses >= this.#parts.max
  }

  get unsyncedBytes(): number {
    return this.#unsyncedBytes
  }

  /** The file stays open as long as the work lasts. */
  use<T>(path: string, work: (file: AsyncFile) => Promise<T>): Promise<T> {
    return this.#use(path, 'existing', work)
  }

  /** Writes to a file; at position 0, to a new one. The bytes and the name are durable after {@link sync}. */
  async write(path: string, bytes: Buffer | readonly Buffer[], position: number): Promise<void> {
    // A removed file may still have an open descriptor: data written to it would be lost.
    if (position === 0) await this.close([path])
    await this.#use(path, position === 0 ? 'create' : 'existing', async (file, opened) => {
      await file.write(bytes, position)
      if (opened.isOver) return
      const count = Buffer.isBuffer(bytes) ? bytes.length : bytesOf(bytes)
      opened.unsyncedBytes += count
      this.#unsyncedBytes += count
      if (position === 0) this.#folders.set(dirname(path), ++this.#created)
    })
  }

  /** Makes everything durable that was written to these files so far; left out: to all files. */
  async sync(paths?: readonly string[]): Promise<void> {
    const files = paths?.flatMap(path => this.#files.get(path) ?? []) ?? [...this.#files.values()]
    const folders = paths === undefined ? [...this.#folders.keys()] : [...new Set(paths.map(dirname))]
    await inParallel(files, SYNCS_MAX, opened => this.#syncFile(opened))
    await inParallel(folders, SYNCS_MAX, folder => this.#syncFolder(folder))
    if (this.#failure !== null) throw this.#failure
  }

  async #use<T>(
    path: string,
    mode: 'create' | 'existing',
    work: (file: AsyncFile, opened: Opened) => Promise<T>,
  ): Promise<T> {
    const opened = this.#files.get(path) ?? this.#open(path, mode)
    this.#files.delete(path)
    this.#files.set(path, opened)
    opened.users += 1
    this.#uses += 1
    try {
      return await work(await opened.file, opened)
    } finally {
      opened.users -= 1
      this.#uses -= 1
      if (opened.isOver) await closeIfUnused(opened)
      if (this.#files.size > this.#parts.max) await this.#closeIdle()
    }
  }

  #open(path: string, mode: 'create' | 'existing'): Opened {
    const file = this.#parts.disk.open(path, mode)
    const opened = { file, users: 0, isOver: false, unsyncedBytes: 0, syncing: Promise.resolve() }
    // Forget a file that could not be opened: the next caller that needs it tries again.
    file.catch(() => {
      if (this.#files.get(path) === opened) this.#files.delete(path)
    })
    return opened
  }

  /** Never rejects. */
  async #syncFile(opened: Opened): Promise<void> {
    if (opened.unsyncedBytes === 0 || opened.isOver) return
    opened.users += 1
    opened.syncing = opened.syncing.then(async () => {
      const bytes = opened.unsyncedBytes
      if (bytes === 0 || this.#failure !== null) return
      await (await opened.file).sync().catch(this.#fail)
      if (!opened.isOver) this.#count(opened, -bytes)
    })
    await opened.syncing
    opened.users -= 1
    if (opened.isOver) await closeIfUnused(opened)
  }

  async #syncFolder(folder: string): Promise<void> {
    const newest = this.#folders.get(folder)
    if (newest === undefined || this.#failure !== null) return
    try {
      await this.#parts.disk.syncFolder(folder)
    } catch (error) {
      if (isShortage(error)) throw error
      // The log may be deleted by now.
      if (!isAbsent(error)) this.#fail(error)
    }
    if (this.#folders.get(folder) === newest) this.#folders.delete(folder)
  }

  readonly #fail = (error: unknown): void => {
    // Without the code of the system, so that nobody waits for space and tries again.
    this.#failure ??= new Error(`a sync has failed: ${messageOf(error)}`, { cause: error })
    this.#parts.failed(this.#failure)
  }

  #count(opened: Opened, bytes: number): void {
    opened.unsyncedBytes += bytes
    this.#unsyncedBytes += bytes
    this.#parts.synced()
  }

  async #closeIdle(): Promise<void> {
    for (const path of this.#files.keys()) {
      if (this.#files.size <= this.#parts.max || this.#failure !== null) return
      await this.closeIfIdle(path)
    }
  }

  /** Closes a file that nobody uses. It is synced first: a later descriptor might not hear of an error. */
  async closeIfIdle(path: string): Promise<void> {
    const opened = this.#files.get(path)
    if (opened === undefined || opened.users > 0) return
    await this.#syncFile(opened)
    const isIdle = opened.users === 0 && opened.unsyncedBytes === 0
    if (isIdle && this.#files.get(path) === opened) await this.close([path])
  }

  /** Closes each file as soon as nobody uses it, without a sync. New callers do not get it any more. */
  async close(paths: Iterable<string> = [...this.#files.keys()]): Promise<void> {
    for (const path of paths) {
      const opened = this.#files.get(path)
      if (opened === undefined) continue
      this.#files.delete(path)
      opened.isOver = true
      if (opened.unsyncedBytes > 0) this.#count(opened, -opened.unsyncedBytes)
      await closeIfUnused(opened)
    }
  }
}

async function closeIfUnused({ users, file }: Opened): Promise<void> {
  if (users === 0) await (await file.catch(() => null))?.close()
}
