import type { Soon } from 'dmq-wire/base/soon'
import type { KeyAndValue, ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { Kind } from '../log/job-keys.ts'
import { hasKind } from '../log/job-keys.ts'
import type { Status } from '../rules/status.ts'
import type { Row } from '../rules/table/status-table.ts'
import type { Store } from './store.ts'

/** Thrown by a read whose record is not in memory. */
class NotInMemory {
  readonly offset: number

  constructor(offset: number) {
    this.offset = offset
  }
}

/**
 * An operation is a synchronous function. If it reads a record that is not in memory, its changes are rolled
 * back, the record is read from disk, and the operation runs again. So jobs that are in memory cost no
 * promise, and all other jobs use the same code.
 *
 * Two rules follow. An operation must not change anything outside its transaction before its last read. And
 * it should read only a few records, not a whole list, because each miss runs it again.
 */
export type Operation<On, T> = (on: On) => NoPromise<T>
export type NoPromise<T> = T extends PromiseLike<unknown> ? never : T

/** Reads the records of a store within operations. */
export class Reader {
  readonly store: Store
  /**
   * Holds the records that were read from disk for the current operation, because a cache could evict them
   * before the operation runs again.
   */
  #fetched: Map<number, ReadRecord | null> | null = null

  constructor(store: Store) {
    this.store = store
  }

  run<T>(operation: Operation<this, T>): Soon<T> {
    return this.#attempt(operation, null)
  }

  #attempt<T>(operation: Operation<this, T>, fetched: Map<number, ReadRecord | null> | null): Soon<T> {
    this.#fetched = fetched
    try {
      return this.runOnce(operation)
    } catch (error) {
      if (!(error instanceof NotInMemory)) throw error
      const { offset } = error
      return Promise.resolve(this.store.recordAt(offset)).then(record =>
        this.#attempt(operation, (fetched ?? new Map()).set(offset, record)),
      )
    }
  }

  protected runOnce<T>(operation: Operation<this, T>): T {
    return operation(this)
  }

  /** Returns null if the record has been deleted. */
  recordAt(offset: number): ReadRecord | null {
    const fetched = this.#fetched?.get(offset)
    if (fetched !== undefined) return fetched
    const record = this.store.queueLog.recordAtOnce(offset)
    if (record === null) throw new NotInMemory(offset)
    return record
  }

  valueAt<T>(row: Row | undefined, kind?: Kind): T | undefined {
    if (row === undefined) return undefined
    const { store } = this
    // The cache does not check kinds, so it is trusted only for records that this leader wrote itself.
    const recent =
      kind === undefined || row.offset >= store.firstOffset ? store.recentAt<T>(row.offset) : undefined
    return recent ?? store.valueIn<T>(row, this.recordAt(row.offset), kind)
  }

  row<T extends object>(kind: Kind, name: string | number): T | undefined {
    return this.valueAt<T>(this.store.rowOf(kind, name), kind)
  }

  /** Reads a row whose value is plain text rather than JSON. */
  text(kind: Kind, name: string): string | undefined {
    const row = this.store.rowOf(kind, name)
    const record = row && this.recordAt(row.offset)
    return record && hasKind(record, kind) ? record.value?.toString() : undefined
  }

  status(id: string): Status | undefined {
    return this.valueAt<Status>(this.store.rowOf('status', id))
  }

  /** Returns the data or the result of a job, or null if its record has been deleted. */
  record(offset: number): KeyAndValue | null {
    return this.store.recentDataAt(offset) ?? this.recordAt(offset)
  }
}
