import type { Soon } from 'dmq-wire/base/soon'
import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import { assert } from '../../../shared/base/assert.ts'
import { jsonBytesAtMost } from '../../../shared/base/json-size.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { RECORD_OVERHEAD } from '../log/batch-rules.ts'
import { delayedRecordOf } from '../log/id-holders.ts'
import type { OwnRecord, RowName } from '../log/job-keys.ts'
import {
  hashOf,
  hashOfRow,
  type Kind,
  parseRowName,
  partRecord,
  rowNameOf,
  rowRecord,
  rowTombstone,
  tombstone,
} from '../log/job-keys.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { IdHash } from '../rules/due-table.ts'
import { type DispatchState, NO_DISPATCH_STATE } from '../rules/limits.ts'
import { ALIAS, aliasesOf } from '../rules/names.ts'
import type { Status } from '../rules/status.ts'
import type { Moment } from '../rules/step.ts'
import type { List, Placing, Row } from '../rules/table/status-table.ts'
import { MARKS, placingOfJob, turnOf } from '../rules/table/turn.ts'
import { type Counters, runOf } from './counters.ts'
import { Effects } from './effects.ts'
import type { Operation } from './reader.ts'
import { Reader } from './reader.ts'
import type { Store } from './store.ts'

/**
 * The log keeps the job events of this many transactions. Their record keys are reused in a ring, so each new
 * record replaces the oldest one.
 */
export const EVENT_RECORDS = 4_096
export const EVENTS_MS = 3_600_000
/** Batches normally stay below this size, because consumers and topic copies fetch one megabyte at a time. */
const BYTES_USUAL = 900_000
/**
 * These bytes are reserved for the counters, and for the keys and headers of the records that are added last.
 */
const RESERVED_BYTES = 2_048
const ROW_OVERHEAD = RECORD_OVERHEAD + 96

/**
 * A job event as it is stored. `resultAt` is the offset of the job's result, if that has its own record.
 * `run` holds the parts from which the run id is built, because they are shorter than the run id.
 */
export type NewEvent = Omit<JobEvent, 'cursor' | 'at' | 'addedAt'> & {
  readonly resultAt?: number
  readonly run?: readonly [addedAt: number, serial: number]
}
export type StoredEvents = { readonly at: number; readonly events: readonly NewEvent[] }
export type Alias = { readonly id: string }

export type StoredNote = {
  readonly name: string
  readonly value: string
  readonly expiresAt: number | null
  readonly sortKey: number | null
  /** The time at which the job was added. Only a note that reserves a job id has it. */
  readonly addedAt?: number
  /**
   * Only the reservation of a child's id has a run id, because a retry of its parent may add that child
   * again.
   */
  readonly runId?: string
}

/** A record, or a function that builds it once the base offset of the batch is known. */
type Pending = OwnRecord | ((base: number) => OwnRecord)

/**
 * Turns a placeholder from {@link Transaction.add} into the real offset, for a batch that begins at `base`. A
 * real offset is returned unchanged.
 */
export function offsetAt(offset: number, base: number): number {
  return offset < 0 ? base - offset - 1 : offset
}

/** A row to write, or null for a row to delete. `json` is the value in the form in which it is stored. */
type NewRow = { readonly value: object | string; readonly json: string; readonly placing: Placing } | null

/** Records how far a transaction had got at one moment, so that it can roll back to there. */
export type Savepoint = {
  readonly records: number
  readonly changes: number
  readonly events: number
  readonly effects: number
  readonly takenIds: number
  readonly listeners: number
  readonly estimated: number
  readonly measured: number
  readonly bytes: number
  readonly newRows: number
  readonly counters: Counters
  readonly isEmpty: boolean
}

/**
 * A transaction as it is seen between its operations. It lacks the methods that read, because only an
 * operation is run again when a record has to be fetched from disk first.
 */
export type OpenTransaction = Omit<
  Transaction,
  'run' | 'recordAt' | 'valueAt' | 'row' | 'text' | 'status' | 'statusAt' | 'record' | 'note' | 'delete'
> & {
  run<T>(operation: Operation<Transaction, T>): Soon<T>
}

/**
 * Describes a transaction that has been appended. `statuses` holds the statuses that it changed, with null
 * for each job that it removed.
 */
export type Written = {
  readonly now: number
  readonly counters: Counters
  readonly statuses: ReadonlyMap<string, Status | null>
  readonly effects: Effects
  readonly hasEvents: boolean
  readonly newRows: number
}

/**
 * Collects changes to jobs, and stores them in one batch. A transaction reads its own writes, but the sorted
 * lists of the table do not show them until it is appended.
 */
export class Transaction extends Reader {
  readonly now: number
  readonly effects = new Effects()
  counters: Counters
  /** Counts the jobs and links for which this transaction has taken capacity. */
  newRows = 0
  readonly #before: Counters
  /** These records are later looked up by offset, so they are appended in this order. */
  readonly #records: Pending[] = []
  /** Only the last version of a status or of another row is written. */
  readonly #statuses = new Map<string, Status | null>()
  readonly #rows = new Map<RowName, NewRow>()
  /** The undo log of `#statuses` and `#rows`. It holds each change with the entry that it replaced. */
  readonly #changes: (readonly [Map<string, unknown>, key: string, before: unknown])[] = []
  readonly #events: NewEvent[] = []
  readonly #takenIds: string[] = []
  readonly #listeners: ((isStored: boolean) => void)[] = []
  /**
   * The size of the batch so far. The values in `#estimated` from index `#measured` on are counted by an
   * upper bound, because most transactions are far from full and never need their exact sizes.
   */
  #bytes = BATCH_HEADER_BYTES + RESERVED_BYTES
  readonly #estimated: object[] = []
  #measured = 0
  readonly #measuredJson = new Map<object, string>()
  readonly #bytesMax: number

  constructor(store: Store, counters: Counters) {
    super(store)
    this.now = store.queueLog.now
    this.counters = this.#before = counters
    this.#bytesMax = store.batchBytesMax
  }

  // Batch size.

  get isEmpty(): boolean {
    return (
      this.#records.length + this.#changes.length + this.#events.length + this.#takenIds.length === 0 &&
      this.counters === this.#before
    )
  }

  /** Returns true if work on many jobs should stop here, and leave the rest to the next transaction. */
  get isHalfFull(): boolean {
    return this.#exceeds(Math.min(BYTES_USUAL, this.#bytesMax) / 2)
  }

  /** Returns true if a status of the largest size might no longer fit. */
  get isNearlyFull(): boolean {
    return !this.isEmpty && this.#exceeds(0.75 * Math.min(BYTES_USUAL, this.#bytesMax))
  }

  #exceeds(bytes: number): boolean {
    if (this.#bytes <= bytes) return false
    for (; this.#measured < this.#estimated.length; this.#measured++) {
      const value = this.#estimated[this.#measured]!
      const json = JSON.stringify(value)
      this.#measuredJson.set(value, json)
      this.#bytes += Buffer.byteLength(json) - jsonBytesAtMost(value)
    }
    return this.#bytes > bytes
  }

  #estimate(value: object): void {
    this.#estimated.push(value)
    this.#bytes += jsonBytesAtMost(value)
  }

  /** Reserves space in the batch for bytes that will be stored at the end of the transaction. */
  reserve(bytes: number): void {
    this.#bytes += bytes
  }

  // Savepoints and rollback.

  savepoint(): Savepoint {
    return {
      records: this.#records.length,
      changes: this.#changes.length,
      events: this.#events.length,
      effects: this.effects.length,
      takenIds: this.#takenIds.length,
      listeners: this.#listeners.length,
      estimated: this.#estimated.length,
      measured: this.#measured,
      bytes: this.#bytes,
      newRows: this.newRows,
      counters: this.counters,
      isEmpty: this.isEmpty,
    }
  }

  rollBack(to: Savepoint): void {
    for (const [map, key, before] of this.#changes.splice(to.changes).reverse())
      if (before === undefined) map.delete(key)
      else map.set(key, before)
    this.#records.length = to.records
    this.#events.length = to.events
    this.effects.truncate(to.effects)
    this.#takenIds.length = to.takenIds
    this.#listeners.length = to.listeners
    this.#estimated.length = to.estimated
    this.#measured = to.measured
    this.#bytes = to.bytes
    this.newRows = to.newRows
    this.counters = to.counters
  }

  /**
   * Rolls back to the savepoint if the changes since then make the batch too large. Returns true if they
   * stay.
   */
  keepIfItFits(since: Savepoint): boolean {
    if (!this.#exceeds(since.isEmpty ? this.#bytesMax : Math.min(BYTES_USUAL, this.#bytesMax))) return true
    this.rollBack(since)
    return false
  }

  protected override runOnce<T>(operation: Operation<this, T>): T {
    const savepoint = this.savepoint()
    try {
      return operation(this)
    } catch (error) {
      this.rollBack(savepoint)
      throw error
    }
  }

  #change<Value>(map: Map<string, Value>, key: string, value: Value): void {
    this.#changes.push([map, key, map.get(key)])
    map.set(key, value)
  }

  // Counters.

  count(name: 'lastTurn' | 'lastId' | 'lastEvents' | 'completed' | 'failed'): number {
    return ++this.#newCounters()[name]
  }

  get direct(): DispatchState {
    return this.counters.direct ?? NO_DISPATCH_STATE
  }

  set direct(direct: DispatchState) {
    if (direct !== this.counters.direct) this.#newCounters().direct = direct
  }

  /**
   * Copies the counters, because a savepoint may refer to the old object. The fields are listed one by one,
   * since this runs several times for each job and a spread would take far longer.
   */
  #newCounters(): { -readonly [Name in keyof Counters]: Counters[Name] } {
    const { lastTurn, lastId, lastEvents, completed, failed, eras, direct, minutes, kept } = this.counters
    this.counters = { lastTurn, lastId, lastEvents, completed, failed, eras, direct, minutes, kept }
    return this.counters
  }

  /** Returns the context for one change of a job's state. Each call uses up a sequence number. */
  nextMoment(): Moment {
    const sequence = this.count('lastTurn')
    return { now: this.now, sequence, run: runOf(this.counters, sequence), rules: this.store.rules }
  }

  /** Returns the serial number for a new job whose first change of state comes next. */
  get nextSerial(): number {
    return this.counters.lastTurn + 1
  }

  // Statuses.

  /** Returns the statuses that this transaction has changed, with null for each job that it has removed. */
  get latest(): ReadonlyMap<string, Status | null> {
    return this.#statuses
  }

  override status(id: string): Status | undefined {
    const own = this.#statuses.get(id)
    return own === undefined ? super.status(id) : (own ?? undefined)
  }

  statusAt(row: Row | undefined): Status | undefined {
    const stored = this.valueAt<Status>(row)
    const own = stored && this.#statuses.get(stored.id)
    return own === undefined ? stored : (own ?? undefined)
  }

  put(status: Status): void {
    this.#setStatus(status.id, status)
    this.#estimate(status)
    for (const alias of aliasesOf(status)) this.#putAlias(alias, status)
  }

  #putAlias(alias: string, { id, formerId, addedAt }: Status): void {
    if (!this.hasChanged('alias', alias) && this.store.rowOf('alias', alias) !== undefined) return
    const sortKey = alias === ALIAS.namesake(id) ? hashOf('status', formerId)[0] : 0
    this.setRow('alias', alias, { id } satisfies Alias, { list: 'aliases', sortKey, turn: turnOf(addedAt) })
  }

  delete(id: string): void {
    const status = this.status(id)
    for (const alias of status === undefined ? [] : aliasesOf(status)) this.deleteRow('alias', alias)
    this.#setStatus(id, null)
  }

  #setStatus(id: string, status: Status | null): void {
    this.#change(this.#statuses, id, status)
    this.#bytes += ROW_OVERHEAD + 3 * id.length
  }

  /**
   * Cancels the delayed record with this id, unless it is due by the time of the append. In that case it
   * stays, because its sender relies on it to run.
   */
  cancelDelayedRecord(id: string): void {
    this.#takenIds.push(id)
    this.#bytes += RECORD_OVERHEAD + 16 + 3 * id.length
  }

  // Other records.

  /**
   * Adds a record, and returns a negative placeholder for its offset, which a status can refer to. `bytes` is
   * the size of the record's value and headers.
   */
  add(record: Pending, name: string, bytes: number): number {
    this.#bytes += ROW_OVERHEAD + 3 * name.length + bytes
    return -this.#records.push(record)
  }

  /** Adds the data or the result of a job, and returns a placeholder for its offset. */
  addPart(kind: 'data' | 'result', id: string, content: KeyAndValue): number {
    const { value, headers } = content
    return this.add(partRecord(kind, id, value, headers), id, contentBytes(content))
  }

  deletePart(kind: 'data' | 'result' | 'logLine' | 'step', name: string): void {
    this.add(partRecord(kind, name, null), name, 0)
  }

  override record(offset: number): KeyAndValue | null {
    return offset < 0 ? dataOf(this.#records[-offset - 1] as OwnRecord) : super.record(offset)
  }

  override row<T extends object>(kind: Kind, name: string | number): T | undefined {
    const own = this.#rows.get(rowNameOf(kind, name))
    return own === undefined ? super.row<T>(kind, name) : (own?.value as T | undefined)
  }

  override text(kind: Kind, name: string): string | undefined {
    const own = this.#rows.get(rowNameOf(kind, name))
    return own === undefined ? super.text(kind, name) : own?.json
  }

  hasChanged(kind: Kind, name: string | number): boolean {
    return this.#rows.has(rowNameOf(kind, name))
  }

  /** An object is stored as JSON, and a string is stored as it is. */
  setRow(kind: Kind, name: string | number, value: object | string, placing: Placing): void {
    const json = typeof value === 'string' ? value : JSON.stringify(value)
    this.#setRow(rowNameOf(kind, name), { value, json, placing })
  }

  deleteRow(kind: Kind, name: string | number): void {
    this.#setRow(rowNameOf(kind, name), null)
  }

  /** Deletes a row whose kind and name are known only from the key of its record. */
  deleteRowOf({ key }: KeyAndValue): void {
    this.#setRow(parseRowName(key!), null)
  }

  #setRow(name: RowName, row: NewRow): void {
    this.#change(this.#rows, name, row)
    this.#bytes += ROW_OVERHEAD + Buffer.byteLength(name) + (row === null ? 0 : Buffer.byteLength(row.json))
  }

  /** Returns undefined if the note does not exist or has expired. */
  note(name: string): StoredNote | undefined {
    const note = this.row<StoredNote>('note', name)
    return note !== undefined && (note.expiresAt ?? Number.POSITIVE_INFINITY) > this.now ? note : undefined
  }

  setNote(name: string, note: StoredNote | null): void {
    if (note === null) return this.deleteRow('note', name)
    this.setRow('note', name, note, {
      list: note.sortKey === null ? 'notes' : 'sortedNotes',
      sortKey: note.sortKey ?? note.expiresAt ?? Number.POSITIVE_INFINITY,
      turn: turnOf(0, note.addedAt !== undefined && note.expiresAt !== null ? MARKS.reservesId : 0),
    })
  }

  /** Returns the index of the event among those of this transaction. */
  emit(event: NewEvent, job?: Pick<Status, 'formerId'>): number {
    const givenId = job?.formerId
    const stored = givenId === undefined ? event : { ...event, givenId }
    this.#estimate(stored)
    this.#bytes += 1
    return this.#events.push(stored) - 1
  }

  reportIfDrained(): void {
    const { store } = this
    if (!isDrained(store, this.#statuses)) return
    store.owesDrained = store.isBehind
    if (!store.isBehind) this.emit({ event: 'drained' })
  }

  // Ending the transaction.

  /** Calls `listener` when this transaction has been appended or has failed. */
  whenEnded(listener: (isStored: boolean) => void): void {
    this.#listeners.push(listener)
  }

  end(isStored: boolean): void {
    for (const listener of this.#listeners) listener(isStored)
  }

  /** Appends all changes to the queue log as one batch. Throws `NotLeaderOrNotReady`. */
  append(): Written {
    const { store, now, effects, newRows } = this
    const statuses = this.#statuses
    const hasFinished =
      this.counters.completed + this.counters.failed > this.#before.completed + this.#before.failed
    if (hasFinished) this.reportIfDrained()
    const base = store.queueLog.hosted.end
    const events = this.#events.map(one =>
      one.resultAt === undefined ? one : { ...one, resultAt: offsetAt(one.resultAt, base) },
    )
    if (events.length > 0) {
      const number = this.count('lastEvents')
      const stored: StoredEvents = { at: now, events }
      this.setRow('events', number % EVENT_RECORDS, stored, {
        list: 'events',
        sortKey: number,
        turn: turnOf(now),
      })
    }
    if (this.counters !== this.#before) {
      this.setRow('counters', '', this.counters, { list: 'counters', sortKey: 0 })
    }

    const records: (OwnRecord | KeyAndValue)[] = this.#records.map(record =>
      typeof record === 'function' ? record(base) : record,
    )
    for (const id of this.#takenIds)
      if ((delayedRecordOf(store.queueLog, id)?.due ?? 0) > store.queueLog.now)
        records.push(tombstone(Buffer.from(id)))
    const remembered: (readonly [offset: number, value: object, length: number])[] = []
    const newData: number[] = []
    const write = (name: RowName, id: IdHash, row: NewRow, isReadSoon: boolean): void => {
      const offset = store.table.offsetOf(id)
      store.forgetAt(offset)
      // A row that this transaction has both added and deleted leaves no record.
      if (row === null) return void (offset !== undefined && records.push(rowTombstone(name, id)))
      if (isReadSoon) remembered.push([base + records.length, row.value as object, row.json.length])
      records.push(rowRecord(name, row.json, row.placing, id))
    }
    for (const [name, row] of this.#rows)
      write(name, hashOfRow(name), row, READ_SOON.includes(row?.placing.list))
    for (const [id, changed] of statuses) {
      const status = changed && placedAt(changed, base)
      const row = status && {
        value: status,
        json: this.#measuredJson.get(status) ?? JSON.stringify(status),
        placing: placingOfJob(status, Boolean(status.fields?.[NEXT_RUN])),
      }
      write(rowNameOf('status', id), hashOf('status', id), row, true)
      // No worker will ask for the data of a job that is already active, so it need not stay cached.
      if (status?.list === 'active') store.forgetAt(status.dataAt)
      else if (status !== null && status.dataAt >= base) newData.push(status.dataAt)
    }

    if (records.length > 0 && !store.queueLog.append(records)) throw new NotLeaderOrNotReady()
    assert(
      store.queueLog.hosted.end === base + records.length,
      'each record lies at the offset that its status names',
    )
    for (const [offset, value, length] of remembered) store.remember(offset, value, length)
    for (const offset of newData) store.rememberData(offset, dataOf(records[offset - base] as OwnRecord))
    return { now, counters: this.counters, statuses, effects, hasEvents: events.length > 0, newRows }
  }
}

/** The record must come from {@link Transaction.addPart}, so that it holds buffers and no strings. */
function dataOf({ value, headers }: OwnRecord): KeyAndValue {
  return { key: null, value, headers } as KeyAndValue
}

const READ_SOON: readonly (List | undefined)[] = ['links', 'outbox']
const TO_RUN: readonly List[] = ['ready', 'prioritized', 'active']

/** Returns true if no job is waiting or active once these changes are applied. */
function isDrained(store: Store, changed: ReadonlyMap<string, Status | null>): boolean {
  const isToRun = (list: List | undefined): number => Number(list !== undefined && TO_RUN.includes(list))
  let left = TO_RUN.reduce((sum, list) => sum + store.table.count(list), 0)
  if (left > changed.size) return false
  for (const [id, status] of changed)
    left += isToRun(status?.list) - isToRun(store.table.listOf(hashOf('status', id)))
  return left === 0
}

function placedAt(status: Status, base: number): Status {
  const { dataAt, log, steps, resultAt } = status
  if (Math.min(dataAt, resultAt ?? 0, log?.lastAt ?? 0, steps?.lastAt ?? 0) >= 0) return status
  return {
    ...status,
    dataAt: offsetAt(dataAt, base),
    resultAt: resultAt && offsetAt(resultAt, base),
    log: log && { ...log, lastAt: offsetAt(log.lastAt, base) },
    steps: steps && { ...steps, lastAt: offsetAt(steps.lastAt, base) },
  }
}
