import { basename, dirname } from 'node:path'
import type { AsyncDisk, AsyncFile } from '../shared/io/async-disk.ts'
import { inOnePiece } from '../shared/io/async-disk.ts'
import type { Disk, DiskFile } from '../shared/io/disk.ts'

const PAGE_BYTES = 64 * 1024
const ZEROS = Buffer.alloc(PAGE_BYTES)
const FREE_BYTES = 2 ** 40

/** A disk in memory. Everything written stays there, whatever becomes of the node that wrote it: a sync has nothing to do. */
export class MemoryDisk implements Disk {
  readonly #folders = new Set<string>()
  readonly #files = new Map<string, MemoryFile>()

  /** Returns a copy as of now. Neither disk sees later changes of the other. */
  copy(): MemoryDisk {
    const copy = new MemoryDisk()
    for (const folder of this.#folders) copy.#folders.add(folder)
    for (const [path, file] of this.#files) copy.#files.set(path, file.copy())
    return copy
  }

  makeFolder(path: string): void {
    for (let folder = path; !this.#folders.has(folder); folder = dirname(folder)) this.#folders.add(folder)
  }

  list(path: string): string[] {
    const all = [...this.#files.keys(), ...this.#folders]
    return all.flatMap(name => (dirname(name) === path && name !== path ? basename(name) : [])).sort()
  }

  exists(path: string): boolean {
    return this.#files.has(path) || this.#folders.has(path)
  }

  readFile(path: string): Buffer {
    const file = this.#file(path)
    const bytes = Buffer.alloc(file.size)
    file.read(bytes, 0)
    return bytes
  }

  replaceFile(path: string, bytes: Uint8Array): void {
    const file = new MemoryFile()
    file.put(Buffer.from(bytes), 0)
    this.#files.set(path, file)
  }

  open(path: string, mode: 'create' | 'existing'): MemoryFile {
    if (mode === 'create') this.#files.set(path, new MemoryFile())
    return this.#file(path)
  }

  rename(from: string, to: string): void {
    this.#files.set(to, this.#file(from))
    this.#files.delete(from)
  }

  remove(path: string): void {
    this.#files.delete(path)
  }

  removeFolder(path: string): void {
    this.#folders.delete(path)
  }

  syncFolder(): void {}

  freeBytes(): number {
    return FREE_BYTES
  }

  #file(path: string): MemoryFile {
    const file = this.#files.get(path)
    if (file === undefined) throw Object.assign(new Error(`ENOENT: ${path}`), { code: 'ENOENT' })
    return file
  }
}

/** Pages that hold nothing but zeros take no memory: logs are filled with them before use. */
class MemoryFile implements DiskFile {
  readonly #pages = new Map<number, Buffer>()
  size = 0

  copy(): MemoryFile {
    const copy = new MemoryFile()
    copy.size = this.size
    for (const [page, content] of this.#pages) copy.#pages.set(page, Buffer.from(content))
    return copy
  }

  read(target: Buffer, position: number): number {
    const count = Math.max(0, Math.min(target.length, this.size - position))
    for (const { page, from, at, length } of pagesOf(position, count))
      (this.#pages.get(page) ?? ZEROS).copy(target, at, from, from + length)
    return count
  }

  put(bytes: Buffer, position: number): void {
    for (const { page, from, at, length } of pagesOf(position, bytes.length)) {
      const piece = bytes.subarray(at, at + length)
      const known = this.#pages.get(page)
      if (known === undefined && piece.equals(ZEROS.subarray(0, length))) continue
      const content = known ?? Buffer.alloc(PAGE_BYTES)
      piece.copy(content, from)
      this.#pages.set(page, content)
    }
    this.size = Math.max(this.size, position + bytes.length)
  }

  async write(bytes: Buffer, position: number): Promise<void> {
    this.put(bytes, position)
  }

  async writeDurably(bytes: Buffer, position: number): Promise<void> {
    this.put(bytes, position)
  }

  async sync(): Promise<void> {}

  close(): void {}
}

type PagePart = { readonly page: number; readonly from: number; readonly at: number; readonly length: number }

/** The parts of a range, page by page: `from` in the page, `at` in the range. */
function* pagesOf(position: number, count: number): Generator<PagePart> {
  for (let at = 0; at < count;) {
    const from = (position + at) % PAGE_BYTES
    const length = Math.min(PAGE_BYTES - from, count - at)
    yield { page: Math.floor((position + at) / PAGE_BYTES), from, at, length }
    at += length
  }
}

/** Returns the same disk with asynchronous calls. */
export function asyncDisk(disk: MemoryDisk): AsyncDisk {
  const fileOf = (file: MemoryFile): AsyncFile => ({
    size: async () => file.size,
    read: async (target, position) => file.read(target, position),
    write: (bytes, position) => file.write(inOnePiece(bytes), position),
    writeDurably: (bytes, position) => file.writeDurably(bytes, position),
    sync: () => file.sync(),
    close: async () => {},
  })

  return {
    makeFolder: async path => disk.makeFolder(path),
    list: async path => disk.list(path),
    readFile: async path => (disk.exists(path) ? disk.readFile(path) : null),
    replaceFile: async (path, bytes) => disk.replaceFile(path, bytes),
    open: async (path, mode) => fileOf(disk.open(path, mode === 'reading' ? 'existing' : mode)),
    rename: async (from, to) => disk.rename(from, to),
    remove: async path => disk.remove(path),
    removeFolder: async path => disk.removeFolder(path),
    syncFolder: async () => {},
  }
}
