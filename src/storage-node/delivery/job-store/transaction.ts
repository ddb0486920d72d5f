import { jsonBytesAtMost } from '../../../shared/base/json-size.ts'
import { after, type Soon } from '../../../shared/base/soon.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { FollowUp, LeftLetter } from '../../../shared/protocol/peers/tracked-messages.ts'
import { NEXT_RUN } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { JobEvent } from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { Placing, Row } from '../../queues/table/status-table.ts'
import { MARKS, placingOfJob, turnOf } from '../../queues/table/turn.ts'
import { type DirectState, NO_DIRECT_STATE } from '../../queues/tracked/direct-limits.ts'
import type { Family } from '../../queues/tracked/family.ts'
import type { JobList, Status } from '../../queues/tracked/status.ts'
import type { Moment } from '../../queues/tracked/step.ts'
import { RECORD_OVERHEAD } from '../schedule/batch-rules.ts'
import { type Kind, rowRecord, rowTombstone } from '../schedule/tracked-keys.ts'
import { type TakenId, tombstonesFor } from './changes/plain-ids.ts'
import { type Counters, runOf } from './counters.ts'
import type { Trim } from './history.ts'
import type { ExpectedChild } from './keys/expected-children.ts'
import type { Store } from './store.ts'

/** The events of so many transactions are kept. Each takes the key of the one that many before it. */
export const EVENT_RECORDS = 4_096
export const EVENTS_MS = 3_600_000
/** Consumers and copies fetch a megabyte at a time. */
const BYTES_USUAL = 900_000
/** For the counters, and for the keys and headers of the records that come last. */
const RESERVED_BYTES = 2_048
const ROW_OVERHEAD = RECORD_OVERHEAD + 96

/** `resultAt`: the offset of a result that has its own record. */
export type NewEvent = Omit<JobEvent, 'cursor' | 'at'> & { readonly resultAt?: number }
export type StoredEvents = { readonly at: number; readonly events: readonly NewEvent[] }
export type StoredNote = {
  readonly name: string
  readonly value: string
  readonly expiresAt: number | null
  readonly sortKey: number | null
  /** Only in the reservation of an id: when its job was added. */
  readonly addedAt?: number
}

/** `dropped`: the job was removed, and its worker may still run it. */
export type DirectEnd = {
  readonly outcome: 'accepted' | 'released' | 'rejected' | 'expired' | 'postponed' | 'dropped'
  readonly hasDied: boolean
  readonly before: Status
}

/** A link or a report of which another queue has to hear. `isNew`: its child has never been sent. */
export type Outgoing = {
  readonly about: 'links' | 'reports'
  readonly queue: string
  /** The first half of the id of its row. */
  readonly high: number
  readonly isNew: boolean
}

/** `base`: the offset of the batch. */
type NewRecord = KeyAndValue | ((base: number) => KeyAndValue)

/** Returns an offset that {@link Transaction.add} has given, or a real one, as it is once the batch lies at `base`. */
export function offsetAt(offset: number, base: number): number {
  return offset < 0 ? base - offset - 1 : offset
}

/** Changes of tracked jobs that are stored in one batch. It reads its own writes, but the lists of the table show none of them yet. */
export class Transaction {
  readonly store: Store
  readonly now: number
  counters: Counters
  /** What the queue has to hear once this is committed. */
  readonly followUps: FollowUp[] = []
  readonly leftLetters: LeftLetter[] = []
  /** Dead letters that the leader drops itself, since no request waits for that. */
  readonly strandedLetters: LeftLetter[] = []
  /** Runs that count no more, and may be on their way to the queue. */
  readonly withdrawn: string[] = []
  /** How many runs have begun, and which finished jobs are to go now. */
  begins = 0
  readonly trims: Trim[] = []
  /** The direct locks that have ended, with how that was. */
  readonly directEnds: DirectEnd[] = []
  /** The jobs whose handlers have ended an attempt that does not count. */
  readonly postponed: string[] = []
  readonly outgoing: Outgoing[] = []
  /** The families whose descendants are added or changed by it. */
  readonly families: Family[] = []
  readonly expectedChildren: ExpectedChild[] = []
  /** How many rows it has been allowed to add. */
  newRows = 0
  /** The clients whose requests it has. */
  readonly clients: string[] = []
  /** Called when it is appended, or has failed. */
  readonly onEnd: ((isStored: boolean) => void)[] = []
  readonly events: NewEvent[] = []
  readonly #takenIds: TakenId[] = []
  readonly #before: Counters
  readonly #records: NewRecord[] = []
  /** In the order of the changes. Null: it is removed. */
  readonly #statuses: (readonly [id: string, Status | null])[] = []
  readonly #notes: (readonly [name: string, StoredNote | null])[] = []
  /** The rows that {@link setRow} has written, by their kinds and names. */
  readonly #rows: (readonly [name: string, value: object | null])[] = []
  #latestRows: Map<string, object | null> | null = null
  #latest = new Map<string, Status | null>()
  /** It has an upper bound for each of the `#estimated`. Most transactions are far from full, and never need their exact sizes. */
  #bytes = BATCH_HEADER_BYTES + RESERVED_BYTES
  readonly #estimated: object[] = []
  readonly #bytesMax: number

  constructor(store: Store, counters: Counters) {
    this.store = store
    this.now = store.schedule.now
    this.counters = this.#before = counters
    this.#bytesMax = store.batchBytesMax
  }

  get isEmpty(): boolean {
    return (
      this.#records.length + this.#statuses.length + this.events.length === 0 &&
      this.counters === this.#before
    )
  }

  /** True: work on many jobs should stop here, and leave the rest to the next transaction. */
  get isHalfFull(): boolean {
    return this.#exceeds(Math.min(BYTES_USUAL, this.#bytesMax) / 2)
  }

  /** True: the largest status may not fit any more. */
  get isNearlyFull(): boolean {
    return !this.isEmpty && this.#exceeds(0.75 * Math.min(BYTES_USUAL, this.#bytesMax))
  }

  #exceeds(bytes: number): boolean {
    if (this.#bytes <= bytes) return false
    for (const value of this.#estimated.splice(0))
      this.#bytes += Buffer.byteLength(JSON.stringify(value)) - jsonBytesAtMost(value)
    return this.#bytes > bytes
  }

  #estimate(value: object): void {
    this.#estimated.push(value)
    this.#bytes += jsonBytesAtMost(value)
  }

  /** Counts bytes that will be stored at the end. */
  reserve(bytes: number): void {
    this.#bytes += bytes
  }

  /** Runs `work`, and takes back what it has done if the batch would be too large then. Resolves with whether it stays. */
  ifItFits(work: () => Soon<unknown>): Soon<boolean> {
    const lists = [
      this.#records,
      this.#statuses,
      this.#notes,
      this.#rows,
      this.outgoing,
      this.families,
      this.expectedChildren,
      this.#takenIds,
      this.events,
      this.followUps,
      this.leftLetters,
      this.strandedLetters,
      this.withdrawn,
      this.trims,
      this.directEnds,
      this.postponed,
    ]
    const lengths = lists.map(list => list.length)
    const { counters, begins, isEmpty } = this
    const bytes = this.#bytes
    return after(work(), () => {
      if (!this.#exceeds(isEmpty ? this.#bytesMax : Math.min(BYTES_USUAL, this.#bytesMax))) return true
      for (const [i, list] of lists.entries()) list.length = lengths[i]!
      this.#latest = new Map(this.#statuses)
      this.#latestRows &&= new Map(this.#rows)
      this.#bytes = bytes
      this.counters = counters
      this.begins = begins
      return false
    })
  }

  count(name: 'lastTurn' | 'lastId' | 'lastEvents' | 'completed' | 'failed'): number {
    // It runs several times for each job, and a spread would take far longer.
    const { lastTurn, lastId, lastEvents, completed, failed, eras, direct, minutes, kept } = this.counters
    const counters = { lastTurn, lastId, lastEvents, completed, failed, eras, direct, minutes, kept }
    this.counters = counters
    return ++counters[name]
  }

  get direct(): DirectState {
    return this.counters.direct ?? NO_DIRECT_STATE
  }

  set direct(direct: DirectState) {
    if (direct !== this.counters.direct) this.counters = { ...this.counters, direct }
  }

  /** Returns the moment of one step, which uses up a sequence number. */
  nextMoment(): Moment {
    const sequence = this.count('lastTurn')
    return { now: this.now, sequence, run: runOf(this.counters, sequence), rules: this.store.rules }
  }

  // Statuses.

  /** Those that it has changed. Null: it is removed. */
  get latest(): ReadonlyMap<string, Status | null> {
    return this.#latest
  }

  status(id: string): Soon<Status | undefined> {
    const own = this.#latest.get(id)
    return own === undefined ? this.store.statusAt(this.store.rowOf('status', id)) : (own ?? undefined)
  }

  statusAt(row: Row | undefined): Soon<Status | undefined> {
    return after(this.store.statusAt(row), stored => {
      const own = stored && this.#latest.get(stored.id)
      return own === undefined ? stored : (own ?? undefined)
    })
  }

  put(status: Status): void {
    this.#setStatus(status.id, status)
    this.#estimate(status)
  }

  delete(id: string): void {
    this.#setStatus(id, null)
  }

  #setStatus(id: string, status: Status | null): void {
    this.#statuses.push([id, status])
    this.#latest.set(id, status)
    this.#bytes += ROW_OVERHEAD + 3 * id.length
  }

  /** Takes an id from the plain job that has it when this is appended. */
  takeId(taken: TakenId): void {
    this.#takenIds.push(taken)
    this.#bytes += RECORD_OVERHEAD + 16 + 3 * taken.id.length
  }

  // All else.

  /** Returns a stand-in for the offset of the record, which a status can keep. `bytes`: of a record that is made at the end. */
  add(record: NewRecord, bytes = typeof record === 'function' ? 0 : contentBytes(record)): number {
    this.#bytes += RECORD_OVERHEAD + 16 + bytes
    return -this.#records.push(record)
  }

  /** Reads the data of a job, which this transaction may have written. */
  record(offset: number): Soon<KeyAndValue | null> {
    return offset < 0 ? (this.#records[-offset - 1] as KeyAndValue) : this.store.dataAt(offset)
  }

  addRow(kind: Kind, name: string | number, value: object, placing: Placing): void {
    this.add(rowRecord(kind, name, JSON.stringify(value), placing))
  }

  /** Reads a row, which this transaction may have written with {@link setRow}. */
  async row<T extends object>(kind: Kind, name: string | number): Promise<T | undefined> {
    const own = this.#latestRows?.get(`${kind} ${name}`)
    return own === undefined
      ? this.store.valueAt<T>(this.store.rowOf(kind, name), kind)
      : ((own as T | null) ?? undefined)
  }

  setRow(kind: Kind, name: string | number, value: object, placing: Placing): void {
    this.#noteRow(`${kind} ${name}`, value)
    this.addRow(kind, name, value, placing)
  }

  deleteRow(kind: Kind, name: string | number): void {
    this.#noteRow(`${kind} ${name}`, null)
    this.add(rowTombstone(kind, name))
  }

  #noteRow(name: string, value: object | null): void {
    this.#rows.push([name, value])
    this.#latestRows ??= new Map()
    this.#latestRows.set(name, value)
  }

  emit(event: NewEvent): void {
    this.events.push(event)
    this.#estimate(event)
    this.#bytes += 1
  }

  /** Undefined too if it has expired. */
  async note(name: string): Promise<StoredNote | undefined> {
    const own = this.#notes.findLast(([one]) => one === name)
    const note =
      own === undefined ? await this.store.valueAt<StoredNote>(this.store.rowOf('note', name)) : own[1]
    return note != null && (note.expiresAt ?? Number.POSITIVE_INFINITY) > this.now ? note : undefined
  }

  setNote(name: string, note: StoredNote | null): void {
    this.#notes.push([name, note])
    if (note === null) return void this.add(rowTombstone('note', name))
    const list = note.sortKey === null ? 'notes' : 'sortedNotes'
    this.addRow('note', name, note, {
      list,
      sortKey: note.sortKey ?? note.expiresAt ?? Number.POSITIVE_INFINITY,
      turn: turnOf(0, note.addedAt !== undefined && note.expiresAt !== null ? MARKS.reservesId : 0),
    })
  }

  /** Emits an event if the last job that was left to run has finished. */
  #emitIfDrained(): void {
    if (this.counters.completed + this.counters.failed === this.#before.completed + this.#before.failed)
      return
    const lists: readonly string[] = [
      'ready',
      'waiting',
      'prioritized',
      'offered',
      'active',
    ] satisfies JobList[]
    const { table } = this.store
    let left = lists.reduce((sum, list) => sum + table.count(list as JobList), 0)
    if (left > this.#latest.size) return
    for (const [id, status] of this.#latest)
      left +=
        Number(lists.includes(status?.list ?? '')) -
        Number(lists.includes(this.store.rowOf('status', id)?.list ?? ''))
    if (left === 0) this.emit({ event: 'drained' })
  }

  /** Returns false if this node leads no more. Throws `IdsChanged`. */
  append(): boolean {
    const { store, now, events } = this
    this.#emitIfDrained()
    const base = store.schedule.held.end
    const records = this.#records.map(record => (typeof record === 'function' ? record(base) : record))
    if (this.#takenIds.length > 0) records.push(...tombstonesFor(store.schedule, this.#takenIds))
    const remembered: (readonly [number, Status, number])[] = []
    for (const [id, changed] of this.#statuses) {
      if (this.#latest.get(id) !== changed) continue
      store.forgetAt(store.rowOf('status', id)?.offset)
      if (changed === null) {
        records.push(rowTombstone('status', id))
        continue
      }
      const status = placedAt(changed, base)
      const json = JSON.stringify(status)
      remembered.push([base + records.length, status, json.length])
      records.push(rowRecord('status', id, json, placingOfJob(status, Boolean(status.fields?.[NEXT_RUN]))))
    }
    if (events.length > 0) {
      const number = this.count('lastEvents')
      const placed = events.map(one =>
        one.resultAt === undefined ? one : { ...one, resultAt: offsetAt(one.resultAt, base) },
      )
      const json = JSON.stringify({ at: now, events: placed } satisfies StoredEvents)
      records.push(
        rowRecord('events', number % EVENT_RECORDS, json, {
          list: 'events',
          sortKey: number,
          turn: turnOf(now),
        }),
      )
    }
    if (this.counters !== this.#before)
      records.push(
        rowRecord('counters', '', JSON.stringify(this.counters), {
          list: 'counters',
          sortKey: 0,
        }),
      )
    if (!store.schedule.append(records)) return false
    for (const [offset, status, length] of remembered) {
      store.remember(offset, status, length)
      const data = status.dataAt >= base ? records[status.dataAt - base]! : null
      if (status.list === 'active') store.forgetAt(status.dataAt)
      else if (data !== null) store.remember(status.dataAt, data, contentBytes(data))
    }
    return true
  }
}

function placedAt(status: Status, base: number): Status {
  const { dataAt, log, resultAt } = status
  if (dataAt >= 0 && (resultAt ?? 0) >= 0 && (log?.lastAt ?? 0) >= 0) return status
  return {
    ...status,
    dataAt: offsetAt(dataAt, base),
    resultAt: resultAt && offsetAt(resultAt, base),
    log: log && { ...log, lastAt: offsetAt(log.lastAt, base) },
  }
}
