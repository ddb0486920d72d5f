/** Number of batches that are remembered for each producer: clients have no more under way. Kafka's number. */
export const BATCHES_KEPT = 5
/** A producer that wrote nothing for this long is forgotten: one day, as in Kafka. */
export const EXPIRY_MS = 24 * 3_600_000

export type ProducerBatch = {
  readonly firstSequence: number
  readonly lastSequence: number
  readonly baseOffset: number
}

/** One producer: its epoch, when it wrote last (epoch milliseconds), and its newest batches, oldest first. */
export type Producer = {
  readonly id: number
  readonly epoch: number
  readonly time: number
  /** Empty: nothing was written in this epoch but the end of a transaction. */
  readonly batches: readonly ProducerBatch[]
  /** The coordinator's epoch in the last marker; left out: there was none. */
  readonly coordinatorEpoch?: number
}

/** The log to which a slot belongs. */
export type SlotOwner = {
  /** True if the producer has a transaction open there. */
  isBusy(id: number): boolean
  /** Frees the slot of the producer. */
  forget(id: number): void
}

/**
 * A slot has 112 bytes. By index of eight bytes: id, time, five offsets. Then by index of four bytes: five pairs of
 * sequences, its two neighbours in the order of writing, the coordinator's epoch, and the flags.
 */
const DOUBLES = 14
const INTEGERS = 28
const ID = 0
const TIME = 1
const OFFSETS = 2
const SEQUENCES = 14
const OLDER = 24
const NEWER = 25
const COORDINATOR = 26
const FLAGS = 27
/** The flags have the producer's epoch in their upper half. */
const COUNT_MASK = 7
const HAS_COORDINATOR = 8
const IS_CHANGED = 16
const ONE_MARKER = 32
const MARKERS_MASK = 0xffe0

const PAGE_BITS = 8
const PAGE_SLOTS = 1 << PAGE_BITS
const NONE = -1

type Page = {
  readonly doubles: Float64Array
  readonly integers: Int32Array
  readonly owners: (SlotOwner | null)[]
}

export type ProducerTableOptions = {
  /** Most pairs of a producer and a log. */
  readonly max: number
  /** Called for each that is forgotten before its time, with the milliseconds for which it was idle. */
  readonly evicted?: (idleMs: number) => void
}

/**
 * The producers of all logs of a disk, in slots of plain memory: as objects they would take ten times as much. The
 * slots are linked in the order in which their producers wrote last, so the one that is idle longest is at hand.
 */
export class ProducerTable {
  readonly #options: ProducerTableOptions
  readonly #pages: Page[] = []
  #oldest = NONE
  #newest = NONE
  /** Free slots are linked, too. */
  #free = NONE
  #used = 0
  #count = 0

  constructor(options: ProducerTableOptions) {
    this.#options = options
  }

  get count(): number {
    return this.#count
  }

  /** Returns a new slot, as the newest. */
  take(owner: SlotOwner): number {
    const slot = this.#free === NONE ? this.#unused() : this.#free
    if (slot === this.#free) this.#free = this.#get(slot, NEWER)
    this.#pageOf(slot).owners[slot % PAGE_SLOTS] = owner
    this.#put(slot, FLAGS, 0)
    this.#link(slot)
    this.#count += 1
    return slot
  }

  #unused(): number {
    if (this.#used % PAGE_SLOTS === 0) {
      const doubles = new Float64Array(PAGE_SLOTS * DOUBLES)
      this.#pages.push({
        doubles,
        integers: new Int32Array(doubles.buffer),
        owners: new Array(PAGE_SLOTS).fill(null),
      })
    }
    return this.#used++
  }

  free(slot: number): void {
    this.#unlink(slot)
    this.#pageOf(slot).owners[slot % PAGE_SLOTS] = null
    this.#put(slot, NEWER, this.#free)
    this.#free = slot
    this.#count -= 1
  }

  /** Makes the slot the newest. */
  touch(slot: number): void {
    this.#unlink(slot)
    this.#link(slot)
  }

  read(slot: number): Producer {
    const { doubles, integers } = this.#pageOf(slot)
    const at = (slot % PAGE_SLOTS) * DOUBLES
    const next = (slot % PAGE_SLOTS) * INTEGERS
    const flags = integers[next + FLAGS]!
    const batches: ProducerBatch[] = []
    for (let i = 0; i < (flags & COUNT_MASK); i++)
      batches.push({
        firstSequence: integers[next + SEQUENCES + 2 * i]!,
        lastSequence: integers[next + SEQUENCES + 2 * i + 1]!,
        baseOffset: doubles[at + OFFSETS + i]!,
      })
    const producer = { id: doubles[at + ID]!, epoch: flags >> 16, time: doubles[at + TIME]!, batches }
    return (flags & HAS_COORDINATOR) === 0
      ? producer
      : { ...producer, coordinatorEpoch: integers[next + COORDINATOR]! }
  }

  write(slot: number, { id, epoch, time, batches, coordinatorEpoch }: Producer): void {
    const { doubles, integers } = this.#pageOf(slot)
    const at = (slot % PAGE_SLOTS) * DOUBLES
    const next = (slot % PAGE_SLOTS) * INTEGERS
    doubles[at + ID] = id
    doubles[at + TIME] = time
    for (let i = 0; i < batches.length; i++) {
      const { firstSequence, lastSequence, baseOffset } = batches[i]!
      integers[next + SEQUENCES + 2 * i] = firstSequence
      integers[next + SEQUENCES + 2 * i + 1] = lastSequence
      doubles[at + OFFSETS + i] = baseOffset
    }
    integers[next + COORDINATOR] = coordinatorEpoch ?? 0
    const kept = integers[next + FLAGS]! & (IS_CHANGED | MARKERS_MASK)
    integers[next + FLAGS] =
      (epoch << 16) | kept | (coordinatorEpoch === undefined ? 0 : HAS_COORDINATOR) | batches.length
  }

  epochOf(slot: number): number {
    return this.#get(slot, FLAGS) >> 16
  }

  /** Null: the producer has written no batch in its epoch. */
  lastSequenceOf(slot: number): number | null {
    const count = this.#get(slot, FLAGS) & COUNT_MASK
    return count === 0 ? null : this.#get(slot, SEQUENCES + 2 * count - 1)
  }

  /** Returns the base offset of the batch with these sequences; null: none is remembered. */
  offsetOf(slot: number, firstSequence: number, lastSequence: number): number | null {
    for (let i = 0; i < (this.#get(slot, FLAGS) & COUNT_MASK); i++)
      if (
        this.#get(slot, SEQUENCES + 2 * i) === firstSequence &&
        this.#get(slot, SEQUENCES + 2 * i + 1) === lastSequence
      )
        return this.#pageOf(slot).doubles[(slot % PAGE_SLOTS) * DOUBLES + OFFSETS + i]!
    return null
  }

  /** Adds a batch in place. It displaces the oldest one, and all those of another epoch. */
  append(slot: number, { id, epoch, time }: Omit<Producer, 'batches'>, batch: ProducerBatch): void {
    const { doubles, integers } = this.#pageOf(slot)
    const at = (slot % PAGE_SLOTS) * DOUBLES
    const next = (slot % PAGE_SLOTS) * INTEGERS
    const flags = integers[next + FLAGS]!
    let count = flags >> 16 === epoch ? flags & COUNT_MASK : 0
    if (count === BATCHES_KEPT) {
      count -= 1
      for (let i = at + OFFSETS; i < at + OFFSETS + count; i++) doubles[i] = doubles[i + 1]!
      for (let i = next + SEQUENCES; i < next + SEQUENCES + 2 * count; i++) integers[i] = integers[i + 2]!
    }
    doubles[at + ID] = id
    doubles[at + TIME] = time
    doubles[at + OFFSETS + count] = batch.baseOffset
    integers[next + SEQUENCES + 2 * count] = batch.firstSequence
    integers[next + SEQUENCES + 2 * count + 1] = batch.lastSequence
    integers[next + FLAGS] =
      (epoch << 16) | (flags & (HAS_COORDINATOR | IS_CHANGED | MARKERS_MASK)) | (count + 1)
  }

  countMarker(slot: number): void {
    const flags = this.#get(slot, FLAGS)
    this.#put(slot, FLAGS, (flags & ~MARKERS_MASK) | ((flags + ONE_MARKER) & MARKERS_MASK))
  }

  /** A number that changes with each marker. */
  markersOf(slot: number): number {
    return this.#get(slot, FLAGS) & MARKERS_MASK
  }

  /** Notes whether the next checkpoint needs the slot. Returns what was noted before. */
  mark(slot: number, isChanged: boolean): boolean {
    const flags = this.#get(slot, FLAGS)
    this.#put(slot, FLAGS, isChanged ? flags | IS_CHANGED : flags & ~IS_CHANGED)
    return (flags & IS_CHANGED) !== 0
  }

  /** Forgets the producers that are idle longest, until the others fit. `now`: epoch milliseconds. */
  trim(now: number): void {
    const { max, evicted } = this.#options
    if (this.#count <= max) return
    this.#forgetWhile(time => {
      if (this.#count <= max) return false
      if (now - time <= EXPIRY_MS) evicted?.(now - time)
      return true
    })
  }

  /** Forgets producers that wrote nothing for a day. */
  expire(now: number): void {
    this.#forgetWhile(time => now - time > EXPIRY_MS)
  }

  /** Passes over producers with an open transaction. Their markers must find them. */
  #forgetWhile(goes: (time: number) => boolean): void {
    for (let slot = this.#oldest; slot !== NONE;) {
      const { doubles, owners } = this.#pageOf(slot)
      const owner = owners[slot % PAGE_SLOTS]!
      const id = doubles[(slot % PAGE_SLOTS) * DOUBLES + ID]!
      const time = this.#timeOf(slot)
      slot = this.#get(slot, NEWER)
      if (owner.isBusy(id)) continue
      if (!goes(time)) return
      owner.forget(id)
    }
  }

  /** Orders the slots by their times. A start loads them log by log. */
  sort(): void {
    const slots = new Int32Array(this.#count)
    for (let slot = this.#oldest, i = 0; slot !== NONE; slot = this.#get(slot, NEWER)) slots[i++] = slot
    for (const slot of slots.sort((a, b) => this.#timeOf(a) - this.#timeOf(b))) this.touch(slot)
  }

  #timeOf(slot: number): number {
    return this.#pageOf(slot).doubles[(slot % PAGE_SLOTS) * DOUBLES + TIME]!
  }

  #link(slot: number): void {
    this.#put(slot, OLDER, this.#newest)
    this.#put(slot, NEWER, NONE)
    if (this.#newest === NONE) this.#oldest = slot
    else this.#put(this.#newest, NEWER, slot)
    this.#newest = slot
  }

  #unlink(slot: number): void {
    const older = this.#get(slot, OLDER)
    const newer = this.#get(slot, NEWER)
    if (older === NONE) this.#oldest = newer
    else this.#put(older, NEWER, newer)
    if (newer === NONE) this.#newest = older
    else this.#put(newer, OLDER, older)
  }

  #pageOf(slot: number): Page {
    return this.#pages[slot >> PAGE_BITS]!
  }

  #get(slot: number, field: number): number {
    return this.#pageOf(slot).integers[(slot % PAGE_SLOTS) * INTEGERS + field]!
  }

  #put(slot: number, field: number, value: number): void {
    this.#pageOf(slot).integers[(slot % PAGE_SLOTS) * INTEGERS + field] = value
  }
}
