import { Heap } from '../../../shared/base/heap.ts'

/** 104 bits of a cryptographic hash of a job's id, in two numbers. Compaction tells keys apart in the same way. */
export type IdHash = readonly [number, number]
export type DueJob = { readonly id: IdHash; readonly offset: number; readonly due: number }

// The numbers of an entry. SLOT is its index in the hash table.
const DUE = 0
const OFFSET = 1
const ID = 2
const SLOT = 4
const WIDTH = 5
const ENTRIES_MIN = 64

/**
 * The jobs of a queue log: the offset of each id's record, and when it is due. The entries form a binary heap in one typed
 * array, and a hash table with linear probing finds them by id. A job takes 48 bytes, and a million no object.
 */
export class DueTable {
  #entries = new Float64Array(WIDTH * ENTRIES_MIN)
  /** The index of an entry, plus one; 0: empty. */
  #slots = new Uint32Array(2 * ENTRIES_MIN)
  #size = 0

  get size(): number {
    return this.#size
  }

  get bytes(): number {
    return this.#entries.byteLength + this.#slots.byteLength
  }

  /** The job that is due first. Of two with one time it is the one that was written first. */
  get first(): DueJob | undefined {
    return this.#size === 0 ? undefined : this.#jobAt(0)
  }

  get firstDue(): number {
    return this.first?.due ?? Number.POSITIVE_INFINITY
  }

  get(id: IdHash): DueJob | undefined {
    const index = this.#slots[this.#find(id[0], id[1])]! - 1
    return index < 0 ? undefined : this.#jobAt(index)
  }

  /** Returns the offsets of all jobs, in no order. */
  offsets(): Float64Array {
    return Float64Array.from({ length: this.#size }, (_, index) => this.#entries[WIDTH * index + OFFSET]!)
  }

  /** Yields the jobs in no order. The table must not change meanwhile. */
  *all(): Generator<DueJob> {
    for (let index = 0; index < this.#size; index++) yield this.#jobAt(index)
  }

  /** Yields the jobs in the order in which they are due, from behind `after` on. The table must not change meanwhile. */
  *inOrder(after?: Pick<DueJob, 'due' | 'offset'>): Generator<DueJob> {
    const next = new Heap(this.#rootsBehind(after), (a, b) => this.#isBefore(a, b))
    while (next.size > 0) {
      const index = next.first
      next.removeFirst()
      yield this.#jobAt(index)
      for (const child of [2 * index + 1, 2 * index + 2]) if (child < this.#size) next.add(child)
    }
  }

  /** Returns the tops of the heaps that are left without the jobs up to this one. */
  #rootsBehind(after: Pick<DueJob, 'due' | 'offset'> | undefined): number[] {
    const roots: number[] = []
    for (const open = [0]; open.length > 0;) {
      const index = open.pop()!
      if (index >= this.#size) continue
      const due = this.#entries[WIDTH * index + DUE]!
      const offset = this.#entries[WIDTH * index + OFFSET]!
      if (after === undefined || (due === after.due ? offset > after.offset : due > after.due))
        roots.push(index)
      else open.push(2 * index + 1, 2 * index + 2)
    }
    return roots
  }

  set({ id, offset, due }: DueJob): void {
    if (WIDTH * this.#size === this.#entries.length) this.#resize(Math.ceil(1.5 * this.#size))
    const slot = this.#find(id[0], id[1])
    if (this.#slots[slot] === 0) this.#slots[slot] = ++this.#size
    const index = this.#slots[slot]! - 1
    const entries = this.#entries
    const at = WIDTH * index
    entries[at + DUE] = due
    entries[at + OFFSET] = offset
    entries[at + ID] = id[0]
    entries[at + ID + 1] = id[1]
    entries[at + SLOT] = slot
    this.#settle(index)
  }

  delete(id: IdHash): void {
    const slot = this.#find(id[0], id[1])
    const index = this.#slots[slot]! - 1
    if (index < 0) return
    this.#swap(index, --this.#size)
    this.#freeSlot(slot)
    if (index < this.#size) this.#settle(index)
    if (4 * WIDTH * this.#size < this.#entries.length && this.#size > ENTRIES_MIN)
      this.#resize(2 * this.#size)
  }

  /** Removes the jobs whose records lie before an offset. */
  deleteBefore(offset: number): void {
    const entries = this.#entries
    const size = this.#size
    this.#size = 0
    for (let at = 0; at < WIDTH * size; at += WIDTH)
      if (entries[at + OFFSET]! >= offset) entries.copyWithin(WIDTH * this.#size++, at, at + WIDTH)
    this.#resize(Math.max(ENTRIES_MIN, Math.ceil(1.5 * this.#size)))
    for (let index = this.#size >> 1; index >= 0; index--) this.#sink(index)
  }

  #jobAt(index: number): DueJob {
    const entries = this.#entries
    const at = WIDTH * index
    return {
      id: [entries[at + ID]!, entries[at + ID + 1]!],
      offset: entries[at + OFFSET]!,
      due: entries[at + DUE]!,
    }
  }

  // The hash table.

  /** Returns the slot of an id, or the empty one that it would get. */
  #find(high: number, low: number): number {
    const entries = this.#entries
    const slots = this.#slots
    for (let slot = this.#homeOf(high); ; slot = slot + 1 === slots.length ? 0 : slot + 1) {
      const at = WIDTH * (slots[slot]! - 1)
      if (at < 0 || (entries[at + ID] === high && entries[at + ID + 1] === low)) return slot
    }
  }

  #homeOf(high: number): number {
    return (high >>> 1) % this.#slots.length
  }

  /** Moves later entries of the run up, so that no search ends at the hole. */
  #freeSlot(slot: number): void {
    const entries = this.#entries
    const slots = this.#slots
    const distance = (from: number, to: number): number => (to - from + slots.length) % slots.length
    let hole = slot
    for (let next = (hole + 1) % slots.length; slots[next] !== 0; next = (next + 1) % slots.length) {
      const at = WIDTH * (slots[next]! - 1)
      if (distance(this.#homeOf(entries[at + ID]!), next) < distance(hole, next)) continue
      slots[hole] = slots[next]!
      entries[at + SLOT] = hole
      hole = next
    }
    slots[hole] = 0
  }

  #resize(capacity: number): void {
    const entries = new Float64Array(WIDTH * capacity)
    entries.set(this.#entries.subarray(0, WIDTH * this.#size))
    this.#entries = entries
    this.#slots = new Uint32Array(2 * capacity)
    for (let index = 0, at = 0; index < this.#size; index++, at += WIDTH) {
      const slot = this.#find(entries[at + ID]!, entries[at + ID + 1]!)
      this.#slots[slot] = index + 1
      entries[at + SLOT] = slot
    }
  }

  // The heap.

  #isBefore(a: number, b: number): boolean {
    const entries = this.#entries
    const dueA = entries[WIDTH * a + DUE]!
    const dueB = entries[WIDTH * b + DUE]!
    return dueA === dueB ? entries[WIDTH * a + OFFSET]! < entries[WIDTH * b + OFFSET]! : dueA < dueB
  }

  #settle(from: number): void {
    let index = from
    for (; index > 0 && this.#isBefore(index, (index - 1) >> 1); index = (index - 1) >> 1)
      this.#swap(index, (index - 1) >> 1)
    this.#sink(index)
  }

  #sink(from: number): void {
    for (let index = from, child = 2 * index + 1; child < this.#size; index = child, child = 2 * index + 1) {
      if (child + 1 < this.#size && this.#isBefore(child + 1, child)) child += 1
      if (!this.#isBefore(child, index)) return
      this.#swap(index, child)
    }
  }

  #swap(a: number, b: number): void {
    const entries = this.#entries
    for (let i = 0; i < WIDTH; i++) {
      const kept = entries[WIDTH * a + i]!
      entries[WIDTH * a + i] = entries[WIDTH * b + i]!
      entries[WIDTH * b + i] = kept
    }
    this.#slots[entries[WIDTH * a + SLOT]!] = a + 1
    this.#slots[entries[WIDTH * b + SLOT]!] = b + 1
  }
}
