import type { AsyncDisk, AsyncFile } from '../../io/async-disk.ts'

/** `isOver`: the last user closes the file. */
type Opened = { readonly file: Promise<AsyncFile>; users: number; isOver: boolean }

/** Keeps segment files open that were used lately. There are thousands of partitions: they need no descriptor while nobody writes or reads them. */
export class OpenFiles {
  readonly #disk: AsyncDisk
  readonly #max: number
  /** Files by their paths, in the order in which they were last used. */
  readonly #files = new Map<string, Opened>()

  constructor(disk: AsyncDisk, max: number) {
    this.#disk = disk
    this.#max = max
  }

  get count(): number {
    return this.#files.size
  }

  /** The file stays open as long as the work lasts. */
  async use<T>(
    path: string,
    work: (file: AsyncFile) => Promise<T>,
    mode: 'create' | 'existing' = 'existing',
  ): Promise<T> {
    // A removed file may still have an open descriptor: data written to it would be lost.
    if (mode === 'create') await this.close([path])

    const opened = this.#files.get(path) ?? this.#open(path, mode)
    this.#files.delete(path)
    this.#files.set(path, opened)
    opened.users += 1

    try {
      return await work(await opened.file)
    } finally {
      opened.users -= 1
      if (opened.isOver && opened.users === 0) await (await opened.file).close()
      await this.#closeIdle()
    }
  }

  #open(path: string, mode: 'create' | 'existing'): Opened {
    const opened = { file: this.#disk.open(path, mode), users: 0, isOver: false }
    // Forget a file that could not be opened: the next caller that needs it tries again.
    opened.file.catch(() => {
      if (this.#files.get(path) === opened) this.#files.delete(path)
    })
    return opened
  }

  async #closeIdle(): Promise<void> {
    for (const [path, { file, users }] of this.#files) {
      if (this.#files.size <= this.#max) return
      if (users > 0) continue
      this.#files.delete(path)
      await (await file).close()
    }
  }

  /** Closes each file as soon as nobody uses it. New callers do not get it any more. */
  async close(paths: Iterable<string> = [...this.#files.keys()]): Promise<void> {
    for (const path of paths) {
      const opened = this.#files.get(path)
      if (opened === undefined) continue
      this.#files.delete(path)
      opened.isOver = true
      if (opened.users === 0) await (await opened.file).close()
    }
  }
}
