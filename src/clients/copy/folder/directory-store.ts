import { basename, dirname, join } from 'node:path'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { AsyncDisk, AsyncFile } from '../../../shared/io/async-disk.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { isAbsent } from '../../../shared/io/descriptors.ts'
import type { BackupStore, CountedFile, NameRange } from './backup-store.ts'
import { isLogName } from './partition-folders.ts'

const SYNCS_AT_ONCE = 4

/** A backup in a directory. No file stays open between calls, since a backup may have more partitions than a process has descriptors. */
export class DirectoryStore implements BackupStore {
  readonly #disk: AsyncDisk
  readonly #root: string
  readonly #clock: Pick<Clock, 'epoch'>
  readonly #unsyncedFiles = new Set<string>()
  readonly #unsyncedFolders = new Set<string>()

  constructor(disk: AsyncDisk, root: string, clock: Pick<Clock, 'epoch'>) {
    this.#disk = disk
    this.#root = root
    this.#clock = clock
  }

  canAppend(): boolean {
    return true
  }

  locate(name: string): string {
    return join(this.#root, name)
  }

  read(name: string, position: number, target: Buffer): Promise<number | null> {
    return this.#withFile(this.locate(name), 'reading', file => file.read(target, position)).catch(
      nullIfAbsent,
    )
  }

  async append(name: string, position: number, batches: readonly Buffer[]): Promise<void> {
    const path = this.locate(name)
    if (position === 0) {
      await this.#disk.makeFolder(dirname(path))
      this.#unsyncedFolders.add(dirname(path))
    }
    await this.#withFile(path, position === 0 ? 'create' : 'existing', file => file.write(batches, position))
    this.#unsyncedFiles.add(path)
  }

  async closeFile(): Promise<void> {}

  async sync(): Promise<void> {
    const files = [...this.#unsyncedFiles]
    const folders = [...this.#unsyncedFolders]
    this.#unsyncedFiles.clear()
    this.#unsyncedFolders.clear()
    await inParallel(files, SYNCS_AT_ONCE, path => this.#withFile(path, 'existing', file => file.sync()))
    await inParallel(folders, SYNCS_AT_ONCE, path => this.#disk.syncFolder(path))
  }

  readFile(name: string): Promise<Buffer | null> {
    return this.#disk.readFile(this.locate(name))
  }

  async replaceFile(name: string, bytes: Buffer): Promise<void> {
    await this.#disk.makeFolder(dirname(this.locate(name)))
    await this.#disk.replaceFile(this.locate(name), bytes)
  }

  list(folder: string): Promise<string[]> {
    return this.#disk.list(this.locate(folder))
  }

  remove(name: string): Promise<void> {
    return this.#disk.remove(this.locate(name))
  }

  /** Kafka would read strays. They are kept under `aside/`: after an older manifest is put back, they are the only copy of their records. */
  async setStraysAside(folder: string, counted: readonly CountedFile[], paged?: NameRange): Promise<void> {
    const isPaged = (name: string): boolean => paged !== undefined && name >= paged.from && name < paged.to
    const own = new Set(counted.map(({ name }) => basename(name)))
    for (const name of await this.list(folder))
      if (isLogName(name) && !own.has(name) && !isPaged(`${folder}/${name}`))
        await this.#disk.rename(this.locate(join(folder, name)), await this.#asidePath(folder, name))
    const last = counted.at(-1)
    if (last !== undefined) await this.#truncateTail(folder, last).catch(nullIfAbsent)
  }

  #truncateTail(folder: string, { name, bytes }: CountedFile): Promise<void> {
    return this.#withFile(this.locate(name), 'existing', async file => {
      const size = await file.size()
      if (size <= bytes) return
      const tail = Buffer.allocUnsafe(size - bytes)
      await file.read(tail, bytes)
      await this.#disk.replaceFile(await this.#asidePath(folder, `tail-of-${basename(name)}`), tail)
      await file.truncate?.(bytes)
    })
  }

  async #asidePath(folder: string, name: string): Promise<string> {
    const aside = join(this.#root, 'aside', String(Math.round(this.#clock.epoch())), folder)
    await this.#disk.makeFolder(aside)
    return join(aside, name)
  }

  async #withFile<T>(
    path: string,
    mode: Parameters<AsyncDisk['open']>[1],
    work: (file: AsyncFile) => Promise<T>,
  ): Promise<T> {
    const file = await this.#disk.open(path, mode)
    return work(file).finally(() => file.close())
  }
}

function nullIfAbsent(error: unknown): null {
  if (isAbsent(error)) return null
  throw error
}
