import { sep } from 'node:path'
import { basename, dirname } from 'node:path/posix'
import type { Disk, DiskFile } from '../../../src/shared/io/disk.ts'

/**
 * A disk in memory that can lose power.
 *
 * Processes see the content of the files. Beside it, the disk keeps the content that is on the device. A write or a change
 * of a name is *pending* until a sync covers it. When the power fails, every pending sector and name is lost or kept on
 * its own: this covers torn and reordered writes. A sector of 512 bytes is never half written.
 *
 * Two methods show what a failure leaves, at any moment: `killed()` returns the disk after the process died (everything it
 * wrote is seen, nothing more is durable), `outages()` returns the disks that a power failure could leave.
 */
export const SECTOR_BYTES = 512

/** Decides, anew for every outage, whether a pending change is lost or kept. See {@link MemoryDisk.outage}. */
export type Fate = (change: number, versions: number) => number

export type Operation = {
  readonly kind: string
  readonly path: string
  readonly position?: number
  readonly bytes?: number
}

/**
 * Throws to make an operation fail. After a failed sync, the data stays in memory and never reaches the device. After a
 * failed write, the first `written` bytes are in the file; the error has that number.
 */
export type Fault = (operation: Operation) => void

export class MemoryDisk implements Disk {
  readonly operations: Operation[] = []
  /** Called before an operation; may throw. */
  fault: Fault = () => {}
  /** Called before a part of a file is read; may throw. Reads change nothing, and are not among the operations. */
  readFault: Fault = () => {}
  /** Called whenever the disk has changed: at each of these moments the power may fail. */
  changed: () => void = () => {}
  #gate: PromiseWithResolvers<void> | null = null
  readonly #folders: Set<string>
  readonly #names: Map<string, Inode>
  readonly #durableNames: Map<string, Inode>
  #pendingNames: NameChange[]

  constructor(from?: Contents) {
    this.#folders = new Set(from?.folders)
    this.#names = from?.names ?? new Map()
    this.#durableNames = from?.durableNames ?? new Map()
    this.#pendingNames = from?.pendingNames ?? []
  }

  /** Result of {@link freeBytes}. */
  free = Number.POSITIVE_INFINITY

  freeBytes(): number {
    return this.free
  }

  // Methods of `Disk`.

  makeFolder(given: string): void {
    const path = slashed(given)
    this.begin({ kind: 'makeFolder', path })
    for (let folder = path; !this.#folders.has(folder); folder = dirname(folder)) this.#folders.add(folder)
  }

  list(given: string): string[] {
    const path = slashed(given)
    if (!this.#folders.has(path)) throw systemError('ENOENT', path)
    const inside = [...this.#names.keys(), ...this.#folders].filter(
      name => dirname(name) === path && name !== path,
    )
    return inside.map(name => basename(name)).sort()
  }

  exists(given: string): boolean {
    const path = slashed(given)
    return this.#names.has(path) || this.#folders.has(path)
  }

  readFile(path: string): Buffer {
    return Buffer.from(this.#inode(path).seen)
  }

  replaceFile(given: string, bytes: Uint8Array): void {
    const path = slashed(given)
    const aside = `${path}.tmp`
    this.#name({ kind: 'create', path: aside }, aside, new Inode())
    this.#writeWhole(aside, bytes)
    this.rename(aside, path)
    this.syncFolder(dirname(path))
  }

  open(given: string, mode: 'create' | 'existing'): DiskFile {
    const path = slashed(given)
    if (!this.#folders.has(dirname(path))) throw systemError('ENOENT', path)
    if (mode === 'create') this.#name({ kind: 'create', path }, path, new Inode())
    return new MemoryFile(this, this.#inode(path))
  }

  rename(givenFrom: string, givenTo: string): void {
    const [from, to] = [slashed(givenFrom), slashed(givenTo)]
    const inode = this.#inode(from)
    this.#name({ kind: 'rename', path: to }, to, inode, from)
  }

  /** Folders come and go at once, without a sync: only the names in them matter. */
  removeFolder(given: string): void {
    const path = slashed(given)
    this.begin({ kind: 'removeFolder', path })
    this.#folders.delete(path)
  }

  remove(given: string): void {
    const path = slashed(given)
    this.#name({ kind: 'remove', path }, null, this.#inode(path), path)
  }

  syncFolder(given: string): void {
    const path = slashed(given)
    this.begin({ kind: 'syncFolder', path })
    const inside = (change: NameChange): boolean => dirname(change.to ?? change.from ?? '') === path
    for (const change of this.#pendingNames.filter(inside)) applyName(this.#durableNames, change)
    this.#pendingNames = this.#pendingNames.filter(change => !inside(change))
    this.changed()
  }

  // Methods for tests.

  /** Holds back writes and syncs until the returned function is called. */
  hold(): () => void {
    this.#gate ??= Promise.withResolvers()
    const gate = this.#gate
    return () => {
      if (this.#gate === gate) this.#gate = null
      gate.resolve()
    }
  }

  count(kind: string): number {
    return this.operations.filter(operation => operation.kind === kind).length
  }

  /** Changes bytes on the device and in memory, as a failing disk would. */
  damage(path: string, change: (bytes: Buffer) => void): void {
    const inode = this.#inode(path)
    change(inode.seen)
    inode.durable = Buffer.from(inode.seen)
  }

  /** Replaces the content of a file, durably. The length may change. */
  put(given: string, bytes: Buffer): void {
    const path = slashed(given)
    const inode = new Inode()
    inode.seen = Buffer.from(bytes)
    inode.durable = Buffer.from(bytes)
    this.#names.set(path, inode)
    this.#durableNames.set(path, inode)
  }

  /** Returns the disk as the next process finds it after this one was killed. */
  killed(): MemoryDisk {
    const copies = new Map<Inode, Inode>()
    const copy = (inode: Inode): Inode => {
      if (!copies.has(inode)) copies.set(inode, inode.copy())
      return copies.get(inode)!
    }
    const copyNames = (names: Map<string, Inode>): Map<string, Inode> =>
      new Map([...names].map(([name, inode]) => [name, copy(inode)]))

    return new MemoryDisk({
      folders: new Set(this.#folders),
      names: copyNames(this.#names),
      durableNames: copyNames(this.#durableNames),
      pendingNames: this.#pendingNames.map(change => ({ ...change, inode: copy(change.inode) })),
    })
  }

  /** Returns the content on the device under a durable name: no power failure can take it away. Null if there is no such name. */
  durableFile(path: string): Buffer | null {
    return this.#durableNames.get(slashed(path))?.durable ?? null
  }

  /** Returns the durable names in a folder, sorted. */
  durableList(given: string): string[] {
    const folder = slashed(given)
    return [...this.#durableNames.keys()]
      .filter(path => dirname(path) === folder)
      .map(path => basename(path))
      .sort()
  }

  /** Returns, for each pending change, the number of states that a power failure can leave: 2 for lost or kept. */
  pending(): number[] {
    const sectors = this.#pendingInodes().flatMap(inode =>
      inode.pending().map(versions => versions.length + 1),
    )
    return [...this.#pendingNames.map(() => 2), ...sectors]
  }

  /** Returns the disk after a power failure. Fate 0: the change is lost; fate n: the disk has its version n. */
  outage(fate: Fate): MemoryDisk {
    let change = 0
    const next = (versions: number): number => fate(change++, versions)
    const durable = new Map(this.#durableNames)
    for (const pending of this.#pendingNames) if (next(2) !== 0) applyName(durable, pending)

    const survivors = new Map(this.#pendingInodes().map(inode => [inode, inode.survivor(next)]))
    const names = new Map(
      [...durable].map(([name, inode]) => [name, survivors.get(inode) ?? inode.unchanged()]),
    )

    return new MemoryDisk({
      folders: new Set(this.#folders),
      names,
      durableNames: new Map(names),
      pendingNames: [],
    })
  }

  // Methods for open files.

  begin(operation: Operation): void {
    this.operations.push(operation)
    this.fault(operation)
  }

  nameOf(inode: Inode): string {
    for (const [name, named] of this.#names) if (named === inode) return name
    return 'removed'
  }

  async passGate(): Promise<void> {
    await this.#gate?.promise
  }

  #inode(path: string): Inode {
    const inode = this.#names.get(slashed(path))
    if (inode === undefined) throw systemError('ENOENT', path)
    return inode
  }

  #name(operation: Operation, to: string | null, inode: Inode, from: string | null = null): void {
    this.begin(operation)
    const change = { from, to, inode }
    applyName(this.#names, change)
    this.#pendingNames.push(change)
    this.changed()
  }

  #writeWhole(path: string, bytes: Uint8Array): void {
    const inode = this.#inode(path)
    this.begin({ kind: 'write', path, position: 0, bytes: bytes.length })
    inode.write(Buffer.from(bytes), 0)
    this.changed()
    this.begin({ kind: 'sync', path })
    inode.sync(0, Number.POSITIVE_INFINITY)
    this.changed()
  }

  #pendingInodes(): Inode[] {
    const inodes = [...this.#durableNames.values(), ...this.#pendingNames.map(change => change.inode)]
    return [...new Set(inodes)].filter(inode => inode.isDirty)
  }
}

/** On Windows, nodes join their paths with backslashes, and tests write theirs with slashes. */
function slashed(path: string): string {
  return sep === '/' ? path : path.replaceAll(sep, '/')
}

type Contents = {
  folders: Set<string>
  names: Map<string, Inode>
  durableNames: Map<string, Inode>
  pendingNames: NameChange[]
}

type NameChange = { from: string | null; to: string | null; inode: Inode }

function applyName(names: Map<string, Inode>, { from, to, inode }: NameChange): void {
  if (from !== null && names.get(from) === inode) names.delete(from)
  if (to !== null) names.set(to, inode)
}

/** A file without its name: the content that processes see, the content on the device, and the sectors that differ. */
class Inode {
  seen: Buffer = Buffer.alloc(0)
  durable: Buffer = Buffer.alloc(0)
  /** Versions of each sector since it was last synced, oldest first. */
  readonly #dirty = new Map<number, Buffer[]>()

  get isDirty(): boolean {
    return this.#dirty.size > 0
  }

  write(bytes: Buffer, position: number): void {
    const end = position + bytes.length
    if (end > this.seen.length) this.seen = Buffer.concat([this.seen, Buffer.alloc(end - this.seen.length)])
    bytes.copy(this.seen, position)
    for (const sector of sectorsOf(position, end)) {
      const versions = this.#dirty.get(sector) ?? []
      this.#dirty.set(sector, [...versions, this.#sector(sector)])
    }
  }

  sync(position: number, end: number): void {
    const dirty = [...this.#dirty.keys()].sort((a, b) => b - a)
    // Goes from the last sector to the first, so that the file grows only once.
    for (const sector of dirty) {
      if (sector * SECTOR_BYTES >= end || (sector + 1) * SECTOR_BYTES <= position) continue
      this.durable = withSector(this.durable, sector, this.#sector(sector))
      this.#dirty.delete(sector)
    }
  }

  /** Called after a failed sync: the system then takes the sectors for written. */
  forget(position: number, end: number): void {
    for (const sector of sectorsOf(position, Math.min(end, this.seen.length))) this.#dirty.delete(sector)
  }

  /**
   * Returns, for each dirty sector, the versions that a power failure could leave instead of the durable one. Leaves out
   * sectors where that makes no difference.
   */
  pending(): Buffer[][] {
    return this.#changes().map(([, versions]) => versions)
  }

  survivor(next: (versions: number) => number): Inode {
    const survivor = new Inode()
    survivor.durable = Buffer.from(this.durable)
    for (const [sector, versions] of this.#changes()) {
      const version = next(versions.length + 1)
      if (version > 0) survivor.durable = withSector(survivor.durable, sector, versions[version - 1]!)
    }
    survivor.seen = Buffer.from(survivor.durable)
    return survivor
  }

  /** Returns the file with the content that is on the device. */
  unchanged(): Inode {
    const same = new Inode()
    same.durable = Buffer.from(this.durable)
    same.seen = Buffer.from(this.durable)
    return same
  }

  copy(): Inode {
    const copy = new Inode()
    copy.seen = Buffer.from(this.seen)
    copy.durable = Buffer.from(this.durable)
    for (const [sector, versions] of this.#dirty) copy.#dirty.set(sector, [...versions])
    return copy
  }

  #changes(): [number, Buffer[]][] {
    const changes = [...this.#dirty].map(([sector, versions]): [number, Buffer[]] => {
      const before = sectorOf(this.durable, sector)
      return [sector, versions.filter((version, i) => !version.equals(versions[i - 1] ?? before))]
    })
    return changes.filter(([, versions]) => versions.length > 0).sort(([a], [b]) => a - b)
  }

  #sector(sector: number): Buffer {
    return Buffer.from(sectorOf(this.seen, sector))
  }
}

function sectorOf(bytes: Buffer, sector: number): Buffer {
  return bytes.subarray(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES)
}

/** Puts a sector into a file. The file grows if necessary, and lost sectors before it are full of zeros. */
function withSector(bytes: Buffer, sector: number, content: Buffer): Buffer {
  const start = sector * SECTOR_BYTES
  const longer = Math.max(bytes.length, start + content.length)
  const result = bytes.length === longer ? bytes : Buffer.concat([bytes, Buffer.alloc(longer - bytes.length)])
  content.copy(result, start)
  return result
}

function* sectorsOf(position: number, end: number): Generator<number> {
  for (let sector = Math.floor(position / SECTOR_BYTES); sector * SECTOR_BYTES < end; sector++) yield sector
}

class MemoryFile implements DiskFile {
  readonly #disk: MemoryDisk
  readonly #inode: Inode
  #open = true

  constructor(disk: MemoryDisk, inode: Inode) {
    this.#disk = disk
    this.#inode = inode
  }

  get size(): number {
    return this.#inode.seen.length
  }

  read(target: Buffer, position: number): number {
    this.#checkOpen()
    this.#disk.readFault({ kind: 'read', path: this.#path, position, bytes: target.length })
    return this.#inode.seen.copy(target, 0, Math.min(position, this.size))
  }

  async write(bytes: Buffer, position: number): Promise<void> {
    this.#write(bytes, position)
    await this.#disk.passGate()
  }

  async writeDurably(bytes: Buffer, position: number): Promise<void> {
    this.#write(bytes, position)
    await this.#sync(position, position + bytes.length)
  }

  async sync(): Promise<void> {
    this.#checkOpen()
    await this.#sync(0, Number.POSITIVE_INFINITY)
  }

  close(): void {
    this.#checkOpen()
    this.#open = false
    this.#disk.begin({ kind: 'close', path: this.#path })
  }

  #write(bytes: Buffer, position: number): void {
    this.#checkOpen()
    try {
      this.#disk.begin({ kind: 'write', path: this.#path, position, bytes: bytes.length })
    } catch (error) {
      this.#inode.write(bytes.subarray(0, (error as { written?: number }).written ?? 0), position)
      throw error
    }
    this.#inode.write(bytes, position)
    this.#disk.changed()
  }

  async #sync(position: number, end: number): Promise<void> {
    await this.#disk.passGate()
    try {
      this.#disk.begin({ kind: 'sync', path: this.#path })
    } catch (error) {
      this.#inode.forget(position, end)
      throw error
    }
    this.#inode.sync(position, end)
    this.#disk.changed()
  }

  get #path(): string {
    return this.#disk.nameOf(this.#inode)
  }

  #checkOpen(): void {
    if (!this.#open) throw systemError('EBADF', this.#path)
  }
}

export function systemError(code: string, path: string): NodeJS.ErrnoException {
  return Object.assign(new Error(`${code}: ${path}`), { code, path, syscall: 'any' })
}

/** Fails the nth operation of a kind from now on, and only that one. */
export function failOnce(kind: string, nth = 1, code = 'EIO', written = 0): Fault {
  let left = nth
  return operation => {
    if (operation.kind !== kind) return
    left -= 1
    if (left === 0) throw Object.assign(systemError(code, operation.path), { written })
  }
}

/**
 * Returns the disks that a power failure could leave. If there are at most `max`, it returns all. Otherwise: all changes
 * lost, all kept, each change lost alone, each kept alone, each prefix kept, and random ones for the rest.
 */
export function* outages(disk: MemoryDisk, max: number, random: () => number): Generator<MemoryDisk> {
  const versions = disk.pending()
  const total = versions.reduce((product, count) => product * count, 1)
  if (total <= max) {
    for (let number = 0; number < total; number++) yield disk.outage(digits(number, versions))
    return
  }

  const last = (change: number): number => versions[change]! - 1
  const shapes: Fate[] = [() => 0, last]
  for (let i = 0; i < versions.length; i++) {
    shapes.push(change => (change === i ? 0 : last(change)))
    shapes.push(change => (change === i ? last(change) : 0))
    shapes.push(change => (change < i ? last(change) : 0))
  }

  const chosen =
    shapes.length > max ? shapes.filter((_, i) => i < 2 || random() < max / shapes.length) : shapes
  while (chosen.length < max) chosen.push((_, count) => Math.floor(random() * count))
  for (const fate of chosen) yield disk.outage(fate)
}

/** Writes the number with one digit for each change. The base of a digit is the number of versions of its change. */
function digits(number: number, versions: readonly number[]): Fate {
  return change => {
    const below = versions.slice(0, change).reduce((product, count) => product * count, 1)
    return Math.floor(number / below) % versions[change]!
  }
}
