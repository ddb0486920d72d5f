import { assert } from '../../../../shared/base/assert.ts'
import type { IdHash } from '../due-table.ts'
import { SortedRows } from './sorted-rows.ts'
import type { Turn } from './turn.ts'
import { MARK_SETS, MARKS, marksOf, numberOf, sequenceOf, turnOf } from './turn.ts'

/**
 * The lists of jobs: `ready` and `prioritized` ones are still to be sent to the queue, where they are `waiting` and `offered`, and
 * `blocked` ones wait for their children. The other lists have what else the leader stores. Snapshots have the places in this list, so new ones go to its end.
 */
export const LISTS = [
  'delayed',
  'ready',
  'waiting',
  'prioritized',
  'offered',
  'active',
  'completed',
  'failed',
  'notes',
  'sortedNotes',
  'events',
  'batches',
  'counters',
  'blocked',
  'links',
  'reports',
  'orders',
  'parts',
  'unborn',
  'keyHolds',
  'keyRates',
  'keySettings',
  'aliases',
  'parked',
  'mailboxes',
  'waiters',
  'outbox',
  'outboxBatches',
] as const
export type List = (typeof LISTS)[number]

/** Where the last record of a key lies. A list is sorted by `sortKey`, and then by `turn`. */
export type Row = {
  readonly id: IdHash
  readonly offset: number
  readonly list: List
  readonly sortKey: number
  readonly turn: Turn
  /** Of the key of a job. 0 or left out: it has none, or release 0.6 has stored it. */
  readonly keyHash?: number
}

/** The two parts of the delayed jobs, each in the order of that list. */
export type DelayedPart = 'scheduled' | 'retrying'
/** Where a row is to stand. */
export type Placing = Pick<Row, 'list' | 'sortKey' | 'keyHash'> & { readonly turn?: Turn }
export type Place = { readonly sortKey: number; readonly sequence: number }

export function placeOf({ sortKey, turn }: Row): Place {
  return { sortKey, sequence: sequenceOf(turn) }
}

export type RowTest = (keyHash: number, sortKey: number, turn: Turn, offset: number) => boolean

/** It is told of each row that enters or leaves a list, once the table has that change. */
export type Watcher = {
  changed(list: List, keyHash: number, sortKey: number, turn: Turn, by: 1 | -1): void
  /** The memory that it takes, as a number of rows. */
  readonly rows: number
}

const DELAYED = LISTS.indexOf('delayed')
const IS_RUNNABLE = LISTS.map(list => list === 'ready' || list === 'prioritized')

// The numbers of a row.
const ID = 0
const OFFSET = 2
const SORT_KEY = 3
const TURN = 4
const KEY_HASH = 5
const WIDTH = 6
/** A snapshot has the list of a row after its turn. Below level 20 that is its last number. */
const SNAPSHOT_LIST = 5
export const SNAPSHOT_WIDTH = WIDTH + 1
export const OLD_SNAPSHOT_WIDTH = SNAPSHOT_LIST + 1
const ROWS_MIN = 16
const NONE = -1

/** The rows of a queue log's jobs, by id and in their lists. A row takes about 65 bytes, and a million no object. */
export class StatusTable {
  size = 0
  #numbers = new Float64Array(0)
  #lists = new Uint8Array(0)
  /** The next row with the same bucket, or the next free one. */
  #next = new Int32Array(0)
  #buckets = Int32Array.of(NONE)
  #firstFree = NONE
  #sorted = this.#newLists(LISTS.length)
  #delayedParts = this.#newLists(2)
  /** How many rows each list has with each set of marks. */
  readonly #marked = new Int32Array(MARK_SETS * LISTS.length)
  #watcher: Watcher | null = null
  /** The jobs that could run, by their keys and then in their order. Only a table with a watcher has it. */
  #byKey: SortedRows | null = null

  #newLists(length: number): SortedRows[] {
    const isBefore = (a: number, b: number): boolean => this.#isBefore(a, b)
    return Array.from({ length }, () => new SortedRows(isBefore))
  }

  #isBefore(a: number, b: number): boolean {
    const numbers = this.#numbers
    const atA = WIDTH * a
    const atB = WIDTH * b
    if (numbers[atA + SORT_KEY] !== numbers[atB + SORT_KEY])
      return numbers[atA + SORT_KEY]! < numbers[atB + SORT_KEY]!
    return numbers[atA + TURN] === numbers[atB + TURN]
      ? numbers[atA + OFFSET]! < numbers[atB + OFFSET]!
      : numbers[atA + TURN]! < numbers[atB + TURN]!
  }

  get watcher(): Watcher | null {
    return this.#watcher
  }

  /** A new watcher is told of all rows. */
  watch(watcher: Watcher | null): void {
    this.#watcher = watcher
    this.#sortByKey()
    if (watcher === null) return
    for (const sorted of this.#sorted) for (const row of sorted.slice(0, sorted.size)) this.#tell(row, 1)
  }

  #sortByKey(): void {
    this.#byKey = null
    if (this.#watcher === null) return
    const isBefore = (a: number, b: number): boolean => {
      const difference = this.#numbers[WIDTH * a + KEY_HASH]! - this.#numbers[WIDTH * b + KEY_HASH]!
      return difference === 0 ? this.#isBefore(a, b) : difference < 0
    }
    this.#byKey = new SortedRows(isBefore)
    const rows = this.#sorted.flatMap((sorted, list) =>
      IS_RUNNABLE[list] ? sorted.slice(0, sorted.size) : [],
    )
    for (const row of rows.sort((a, b) => (isBefore(a, b) ? -1 : 1))) this.#byKey.add(row)
  }

  #tell(row: number, by: 1 | -1): void {
    const numbers = this.#numbers
    const at = WIDTH * row
    const list = LISTS[this.#lists[row]!]!
    this.#watcher!.changed(list, numbers[at + KEY_HASH]!, numbers[at + SORT_KEY]!, this.#turnOf(row), by)
  }

  /** Returns the job with this rank among those of a key that could run. The table must have a watcher. */
  ofKey(keyHash: number, rank: number): Row | undefined {
    const numbers = this.#numbers
    const row = this.#byKey!.after(other => numbers[WIDTH * other + KEY_HASH]! < keyHash, rank)
    return row !== undefined && numbers[WIDTH * row + KEY_HASH] === keyHash ? this.#rowAt(row) : undefined
  }

  /** The same among its jobs without a priority that lie behind a sequence number. */
  ofKeyAfter(keyHash: number, sequence: number, rank: number): Row | undefined {
    const numbers = this.#numbers
    const row = this.#byKey!.after(other => {
      const own = numbers[WIDTH * other + KEY_HASH]!
      if (own !== keyHash) return own < keyHash
      return numbers[WIDTH * other + SORT_KEY] === 0 && sequenceOf(this.#turnOf(other)) <= sequence
    }, rank)
    return row !== undefined && numbers[WIDTH * row + KEY_HASH] === keyHash ? this.#rowAt(row) : undefined
  }

  #sortedOf(list: List | DelayedPart): SortedRows {
    if (list === 'scheduled' || list === 'retrying') return this.#delayedParts[Number(list === 'retrying')]!
    return this.#sorted[LISTS.indexOf(list)]!
  }

  get(id: IdHash): Row | undefined {
    const row = this.#find(id[0], id[1])
    return row === NONE ? undefined : this.#rowAt(row)
  }

  /** These two make no object for the row. */
  offsetOf(id: IdHash): number | undefined {
    const row = this.#find(id[0], id[1])
    return row === NONE ? undefined : this.#numbers[WIDTH * row + OFFSET]
  }

  listOf(id: IdHash): List | undefined {
    const row = this.#find(id[0], id[1])
    return row === NONE ? undefined : LISTS[this.#lists[row]!]
  }

  /** False: the row has been written again or deleted since it was read. */
  isCurrent({ id, offset }: Row): boolean {
    return this.offsetOf(id) === offset
  }

  /** Finds a row by the first half of its id. */
  withHighHalf(high: number): Row | undefined {
    let row = this.#buckets[this.#bucketOf(high)]!
    while (row !== NONE && this.#numbers[WIDTH * row + ID] !== high) row = this.#next[row]!
    return row === NONE ? undefined : this.#rowAt(row)
  }

  count(list: List | DelayedPart): number {
    return this.#sortedOf(list).size
  }

  /** Counts the rows of a list whose sort key is at most this. */
  countUpTo(list: List, sortKey: number): number {
    return this.#sortedOf(list).countWhile(row => this.#numbers[WIDTH * row + SORT_KEY]! <= sortKey)
  }

  /** Counts the rows of a list of jobs that have all these marks. */
  countMarked(list: List, marks: number): number {
    const first = MARK_SETS * LISTS.indexOf(list)
    let count = 0
    for (let own = marks; own < MARK_SETS; own++)
      if ((own & marks) === marks) count += this.#marked[first + own]!
    return count
  }

  countBefore(list: List | DelayedPart, place: Place): number {
    return this.#sortedOf(list).countWhile(row => {
      const sortKey = this.#numbers[WIDTH * row + SORT_KEY]!
      if (sortKey !== place.sortKey) return sortKey < place.sortKey
      // Marks may change while a row keeps its place.
      return sequenceOf(this.#turnOf(row)) < place.sequence
    })
  }

  /** Returns the rows that follow a place in a list, or those before it, the nearest first. `place` null: from its end. */
  following(list: List | DelayedPart, place: Place | null, limit: number, isReversed: boolean): Row[] {
    const sorted = this.#sortedOf(list)
    const rank =
      place === null
        ? Number(isReversed) * sorted.size
        : this.countBefore(list, { sortKey: place.sortKey, sequence: place.sequence + Number(!isReversed) })
    const rows = isReversed ? sorted.slice(rank - limit, rank).reverse() : sorted.slice(rank, rank + limit)
    return rows.map(row => this.#rowAt(row))
  }

  /** Returns the rows of a list from one rank up to another. */
  slice(list: List, from = 0, end = this.count(list)): Row[] {
    return this.#sortedOf(list)
      .slice(from, end)
      .map(row => this.#rowAt(row))
  }

  first(list: List): Row | undefined {
    return this.count(list) === 0 ? undefined : this.slice(list, 0, 1)[0]
  }

  set(id: IdHash, offset: number, { list, sortKey, turn = turnOf(0), keyHash = 0 }: Placing): void {
    this.#set(id[0], id[1], offset, sortKey, numberOf(turn), LISTS.indexOf(list), keyHash)
  }

  #set(
    high: number,
    low: number,
    offset: number,
    sortKey: number,
    turn: number,
    list: number,
    keyHash: number,
  ): void {
    let row = this.#find(high, low)
    if (row === NONE) row = this.#add(high, low)
    else this.#unlist(row)
    this.#numbers[WIDTH * row + OFFSET] = offset
    this.#numbers[WIDTH * row + SORT_KEY] = sortKey
    this.#numbers[WIDTH * row + TURN] = turn
    this.#numbers[WIDTH * row + KEY_HASH] = keyHash
    this.#lists[row] = list
    this.#sorted[list]!.add(row)
    const marks = marksOf(this.#turnOf(row))
    this.#marked[MARK_SETS * list + marks]! += 1
    if (list === DELAYED) this.#delayedParts[Number((marks & MARKS.retrying) > 0)]!.add(row)
    if (this.#byKey === null) return
    if (IS_RUNNABLE[list]) this.#byKey.add(row)
    this.#tell(row, 1)
  }

  #unlist(row: number): void {
    const list = this.#lists[row]!
    this.#sorted[list]!.delete(row)
    const marks = marksOf(this.#turnOf(row))
    this.#marked[MARK_SETS * list + marks]! -= 1
    if (list === DELAYED) this.#delayedParts[Number((marks & MARKS.retrying) > 0)]!.delete(row)
    if (this.#byKey === null) return
    if (IS_RUNNABLE[list]) this.#byKey.delete(row)
    this.#tell(row, -1)
  }

  delete(id: IdHash): void {
    const row = this.#find(id[0], id[1])
    if (row === NONE) return
    this.#delete(row)
    if (this.#lists.length > Math.max(4 * this.size, 1_024)) this.#shrink()
  }

  #delete(row: number): void {
    this.#unlist(row)
    const bucket = this.#bucketOf(this.#numbers[WIDTH * row + ID]!)
    let before = this.#buckets[bucket]!
    if (before === row) this.#buckets[bucket] = this.#next[row]!
    else {
      while (this.#next[before] !== row) before = this.#next[before]!
      this.#next[before] = this.#next[row]!
    }
    this.#next[row] = this.#firstFree
    this.#firstFree = row
    this.size -= 1
  }

  /** Removes the rows whose records lie before an offset, and gives back the memory of all removed ones. */
  deleteBefore(offset: number): void {
    const gone: number[] = []
    for (const sorted of this.#sorted)
      sorted.walk(row => this.#numbers[WIDTH * row + OFFSET]! >= offset || gone.push(row) > 0)
    for (const row of gone) this.#delete(row)
    this.#shrink()
  }

  /** Moves the rows together. It compares none, since a purge of a million would hold up all queues of the node for that. */
  #shrink(): void {
    const numbers = new Float64Array(WIDTH * this.size)
    const lists = new Uint8Array(this.size)
    // The chains of the buckets are built again below.
    const newNumbers = this.#next
    let count = 0
    for (const [list, sorted] of this.#sorted.entries())
      sorted.renumber(row => {
        for (let i = 0; i < WIDTH; i++) numbers[WIDTH * count + i] = this.#numbers[WIDTH * row + i]!
        lists[count] = list
        newNumbers[row] = count
        return count++
      })
    assert(count === this.size, 'each row is in one list')
    for (const sorted of [...this.#delayedParts, this.#byKey]) sorted?.renumber(row => newNumbers[row]!)
    this.#numbers = numbers
    this.#lists = lists
    this.#grow()
  }

  /**
   * Returns the ids of up to `max` rows of a list, in its order, each as two numbers.
   * It makes no object for a row, so a million take some milliseconds.
   */
  idsIn(list: List | DelayedPart, isWanted: RowTest, max: number): Float64Array {
    const numbers = this.#numbers
    const sorted = this.#sortedOf(list)
    let ids = new Float64Array(2 * Math.min(sorted.size, max, 1_024))
    let length = 0
    sorted.walk(row => {
      if (length >= 2 * max) return false
      const at = WIDTH * row
      if (
        !isWanted(numbers[at + KEY_HASH]!, numbers[at + SORT_KEY]!, this.#turnOf(row), numbers[at + OFFSET]!)
      )
        return true
      if (length === ids.length) {
        const full = ids
        ids = new Float64Array(Math.min(2 * sorted.size, 32 * length))
        ids.set(full)
      }
      ids[length++] = numbers[at + ID]!
      ids[length++] = numbers[at + ID + 1]!
      return true
    })
    return 2 * length < ids.length ? ids.slice(0, length) : ids.subarray(0, length)
  }

  /** The same as {@link idsIn} for the jobs of one key that could run. It looks at no other key, and needs a watcher. */
  idsOfKey(keyHash: number, list: List, isWanted: RowTest, max: number): Float64Array {
    const ids: number[] = []
    for (let rank = 0; ids.length < 2 * max; rank++) {
      const row = this.ofKey(keyHash, rank)
      if (row === undefined) break
      if (row.list === list && isWanted(keyHash, row.sortKey, row.turn, row.offset)) ids.push(...row.id)
    }
    return Float64Array.from(ids)
  }

  /** Goes through a list while `visit` returns true, and makes no object for a row. */
  each(list: List | DelayedPart, visit: RowTest): void {
    const numbers = this.#numbers
    this.#sortedOf(list).walk(row => {
      const at = WIDTH * row
      return visit(numbers[at + KEY_HASH]!, numbers[at + SORT_KEY]!, this.#turnOf(row), numbers[at + OFFSET]!)
    })
  }

  /** Returns all rows, list by list and in their order. */
  snapshot(width = SNAPSHOT_WIDTH): Float64Array {
    const all = new Float64Array(width * this.size)
    let at = 0
    for (const [list, sorted] of this.#sorted.entries())
      for (const row of sorted.slice(0, sorted.size)) {
        for (let i = 0; i < SNAPSHOT_LIST; i++) all[at++] = this.#numbers[WIDTH * row + i]!
        all[at++] = list
        if (width === SNAPSHOT_WIDTH) all[at++] = this.#numbers[WIDTH * row + KEY_HASH]!
      }
    return all
  }

  /** Takes rows of a snapshot. */
  load(rows: Float64Array, width = SNAPSHOT_WIDTH): void {
    for (let at = 0; at < rows.length; at += width)
      this.#set(
        rows[at + ID]!,
        rows[at + ID + 1]!,
        rows[at + OFFSET]!,
        rows[at + SORT_KEY]!,
        rows[at + TURN]!,
        rows[at + SNAPSHOT_LIST]!,
        width === SNAPSHOT_WIDTH ? rows[at + SNAPSHOT_LIST + 1]! : 0,
      )
  }

  #turnOf(row: number): Turn {
    return turnOf(this.#numbers[WIDTH * row + TURN]!)
  }

  #rowAt(row: number): Row {
    const numbers = this.#numbers
    const at = WIDTH * row
    return {
      id: [numbers[at + ID]!, numbers[at + ID + 1]!],
      offset: numbers[at + OFFSET]!,
      list: LISTS[this.#lists[row]!]!,
      sortKey: numbers[at + SORT_KEY]!,
      turn: this.#turnOf(row),
      keyHash: numbers[at + KEY_HASH]!,
    }
  }

  // The hash table.

  #bucketOf(high: number): number {
    return (high >>> 1) % this.#buckets.length
  }

  #find(high: number, low: number): number {
    let row = this.#buckets[this.#bucketOf(high)]!
    while (
      row !== NONE &&
      (this.#numbers[WIDTH * row + ID] !== high || this.#numbers[WIDTH * row + ID + 1] !== low)
    )
      row = this.#next[row]!
    return row
  }

  #add(high: number, low: number): number {
    if (this.#firstFree === NONE) this.#grow()
    const row = this.#firstFree
    this.#firstFree = this.#next[row]!
    this.#numbers[WIDTH * row + ID] = high
    this.#numbers[WIDTH * row + ID + 1] = low
    this.#link(row)
    this.size += 1
    return row
  }

  #link(row: number): void {
    const bucket = this.#bucketOf(this.#numbers[WIDTH * row + ID]!)
    this.#next[row] = this.#buckets[bucket]!
    this.#buckets[bucket] = row
  }

  /** All rows are in use, and keep their numbers. */
  #grow(): void {
    const capacity = Math.max(ROWS_MIN, Math.ceil(1.25 * this.size))
    const numbers = new Float64Array(WIDTH * capacity)
    const lists = new Uint8Array(capacity)
    numbers.set(this.#numbers)
    lists.set(this.#lists)
    this.#numbers = numbers
    this.#lists = lists
    this.#next = new Int32Array(capacity)
    this.#buckets = new Int32Array(capacity).fill(NONE)
    for (let row = 0; row < this.size; row++) this.#link(row)
    for (let row = this.size; row < capacity; row++) this.#next[row] = row + 1 < capacity ? row + 1 : NONE
    this.#firstFree = this.size
  }
}
