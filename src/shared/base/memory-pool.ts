import { assert } from './assert.ts'

export type PoolLimits = {
  /** Smaller pieces are left to the garbage collector, which is cheap for them. */
  readonly pieceBytesMin: number
  /** Memory that nobody uses is freed above this amount. */
  readonly idleBytesMax: number
  /** True: memory is filled with rubbish when it comes back. A test then fails if anybody still reads it. */
  readonly spoils: boolean
}

type Slab = { readonly memory: ArrayBuffer; users: number }

/** The idle slabs of one size. `askedAt`: when one was taken last, by the count of all takings. */
type Shelf = { readonly slabs: Slab[]; askedAt: number }

/** A part of this size is not worth a copy, however large the memory around it. It soon goes to its segment. */
const LARGE_BYTES = 256 * 1024
const RUBBISH = 0xdb

/**
 * Memory for records that is used again. New memory costs page faults, and makes V8 collect its whole heap.
 *
 * A slab counts its users, and returns when the last one has released it. To forget a release is harmless: the
 * garbage collector takes the slab. To read it after the release is a bug, so few places hold such memory: a
 * connection, the tail of a log, the journal, and a {@link Loan}. All others get copies.
 */
export class MemoryPool {
  limits: PoolLimits = { pieceBytesMin: 4 * 1024, idleBytesMax: 32 * 1024 * 1024, spoils: false }
  readonly #slabs = new WeakMap<ArrayBufferLike, Slab>()
  readonly #shelves = new Map<number, Shelf>()
  #idleBytes = 0
  #takings = 0

  get idleBytes(): number {
    return this.#idleBytes
  }

  /** Returns memory with any content. The caller is its one user. */
  take(bytes: number): Buffer {
    if (bytes < this.limits.pieceBytesMin) return Buffer.allocUnsafe(bytes)
    const size = slabBytes(bytes)
    const shelf = this.#shelfOf(size)
    shelf.askedAt = ++this.#takings
    let slab = shelf.slabs.pop()
    if (slab === undefined) {
      slab = { memory: Buffer.allocUnsafeSlow(size).buffer as ArrayBuffer, users: 0 }
      this.#slabs.set(slab.memory, slab)
    } else this.#idleBytes -= size
    slab.users = 1
    return Buffer.from(slab.memory, 0, bytes)
  }

  /** Adds a user to the slab of these bytes. Does nothing for other memory. */
  hold(bytes: Buffer): void {
    const slab = this.#slabs.get(bytes.buffer)
    if (slab !== undefined) slab.users += 1
  }

  release(bytes: Buffer): void {
    const slab = this.#slabs.get(bytes.buffer)
    if (slab === undefined || --slab.users > 0) return
    assert(slab.users === 0, 'memory is released once by each of its users')
    if (this.limits.spoils) new Uint8Array(slab.memory).fill(RUBBISH)
    this.#shelfOf(slab.memory.byteLength).slabs.push(slab)
    this.#idleBytes += slab.memory.byteLength
    while (this.#idleBytes > this.limits.idleBytesMax) this.#freeOne()
  }

  /** Returns the same bytes, held for the caller. A small part is copied: it would keep all memory around it. */
  kept(part: Buffer): Buffer {
    if (part.length >= LARGE_BYTES || 2 * part.length >= part.buffer.byteLength) {
      this.hold(part)
      return part
    }
    const copy = this.take(part.length)
    copy.set(part)
    return copy
  }

  /** Returns the same bytes in memory that the caller need not release. */
  copyOut(bytes: Buffer): Buffer {
    return this.#slabs.has(bytes.buffer) ? Buffer.from(bytes) : bytes
  }

  #shelfOf(size: number): Shelf {
    let shelf = this.#shelves.get(size)
    if (shelf === undefined) {
      shelf = { slabs: [], askedAt: 0 }
      this.#shelves.set(size, shelf)
    }
    return shelf
  }

  /** Frees a slab of the size that was asked for longest ago. The collector would take its time. */
  #freeOne(): void {
    let oldest: Shelf | null = null
    for (const shelf of this.#shelves.values())
      if (shelf.slabs.length > 0 && shelf.askedAt < (oldest?.askedAt ?? Number.POSITIVE_INFINITY))
        oldest = shelf
    const { memory } = oldest!.slabs.pop()!
    this.#idleBytes -= memory.byteLength
    memory.transfer(0)
  }
}

/** Rounds up to one of four sizes between two powers of two. */
function slabBytes(bytes: number): number {
  const step = 2 ** Math.max(0, 29 - Math.clz32(bytes))
  return Math.ceil(bytes / step) * step
}

/** The pool of this thread. */
export const pool = new MemoryPool()

/** The memory and the files that one answer uses, until it is sent. */
export class Loan {
  #held: Buffer[] = []
  #endings: (() => void)[] = []

  take(bytes: number): Buffer {
    const taken = pool.take(bytes)
    this.#held.push(taken)
    return taken
  }

  hold(bytes: Buffer): void {
    pool.hold(bytes)
    this.#held.push(bytes)
  }

  whenEnded(ending: () => void): void {
    this.#endings.push(ending)
  }

  /** Gives everything back. The loan may then be used again. */
  end(): void {
    if (this.#held.length === 0 && this.#endings.length === 0) return
    const held = this.#held
    const endings = this.#endings
    this.#held = []
    this.#endings = []
    for (const bytes of held) pool.release(bytes)
    for (const ending of endings) ending()
  }
}
