import { readdirSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Semaphore } from 'dmq-wire/base/semaphore'
import { type AsyncDisk, type AsyncFile, inOnePiece } from '../../src/shared/io/async-disk.ts'
import { nodeAsyncDisk } from '../../src/shared/io/node-async-disk.ts'

/**
 * Loaded into a storage node with `--import`. What the node writes to its records stays in its memory until it is synced, and so do new, changed and
 * removed names. So `kill -9` does what a loss of power does.
 */
const UNSYNCED = '.unsynced'
const real: AsyncDisk = { ...nodeAsyncDisk }
/** Names that are not synced yet: the file that each stands for; null: it was removed. */
const names = new Map<string, string | null>()
/** Calls that use names run one at a time: a sync of a folder renames files, and must not do that under a call that has looked one up. */
const turns = new Semaphore(1)
let made = 0

function fileOf(path: string): string | null {
  return names.has(path) ? names.get(path)! : path
}

async function list(path: string): Promise<string[]> {
  const known = (await real.list(path)).filter(name => !name.endsWith(UNSYNCED))
  const fresh = [...names.keys()].filter(name => dirname(name) === path).map(name => basename(name))
  return [...new Set([...known, ...fresh])].filter(name => fileOf(join(path, name)) !== null).sort()
}

function syncNames(folder: string): void {
  for (const [name, file] of names) {
    if (dirname(name) !== folder) continue
    names.delete(name)
    if (file === null) rmSync(name, { force: true })
    else if (file !== name) renameSync(file, name)
  }
}

const disk: AsyncDisk = {
  makeFolder: path => real.makeFolder(path),

  list: path => turns.run(() => list(path)),

  readFile: path => turns.run(async () => (fileOf(path) === null ? null : real.readFile(fileOf(path)!))),

  replaceFile: (path, bytes) =>
    turns.run(async () => {
      await real.replaceFile(path, bytes)
      names.delete(path)
    }),

  open: (path, mode) =>
    turns.run(async () => {
      const name = mode === 'create' ? `${path}.${++made}${UNSYNCED}` : (fileOf(path) ?? path)
      const file = await real.open(name, mode)
      if (mode === 'create') names.set(path, name)
      return new VolatileFile(file)
    }),

  rename: (from, to) =>
    turns.run(async () => {
      names.set(to, fileOf(from))
      names.set(from, null)
    }),

  remove: path => turns.run(async () => void names.set(path, null)),

  removeFolder: path =>
    turns.run(async () => {
      syncNames(path)
      for (const name of await real.list(path)) if (name.endsWith(UNSYNCED)) rmSync(join(path, name))
      await real.removeFolder(path)
    }),

  async syncFolder(path) {
    await turns.run(async () => syncNames(path))
    if (readdirSync(dirname(path)).includes(basename(path))) await real.syncFolder(path)
  },
}

/** A file whose bytes are on the disk only when they are synced. */
class VolatileFile implements AsyncFile {
  readonly #file: AsyncFile
  #written: { readonly bytes: Buffer; readonly position: number }[] = []

  constructor(file: AsyncFile) {
    this.#file = file
  }

  async size(): Promise<number> {
    const end = this.#written.reduce(
      (most, { bytes, position }) => Math.max(most, position + bytes.length),
      0,
    )
    return Math.max(await this.#file.size(), end)
  }

  async read(target: Buffer, position: number): Promise<number> {
    const written = [...this.#written]
    let count = await this.#file.read(target, position)
    for (const { bytes, position: at } of written) {
      const [from, to] = [Math.max(at, position), Math.min(at + bytes.length, position + target.length)]
      if (from >= to) continue
      bytes.copy(target, from - position, from - at, to - at)
      count = Math.max(count, to - position)
    }
    return count
  }

  async write(bytes: Buffer | readonly Buffer[], position: number): Promise<void> {
    this.#written.push({ bytes: Buffer.from(inOnePiece(bytes)), position })
  }

  writeDurably(bytes: Buffer, position: number): Promise<void> {
    return this.#file.writeDurably(bytes, position)
  }

  async sync(): Promise<void> {
    const written = new Set(this.#written)
    for (const { bytes, position } of written) await this.#file.write(bytes, position)
    this.#written = this.#written.filter(one => !written.has(one))
    await this.#file.sync()
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}

Object.assign(nodeAsyncDisk, disk)
