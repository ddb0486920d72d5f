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
 * An *operation* is a plain function, which waits for nothing. If it reads a record that is not in memory, it is taken back, the record is
 * read from the disk, and it runs again. So the jobs that are in memory cost no promise, and the others take the same code.
 *
 * Hence two rules. An operation changes nothing outside its transaction before its last read. And it reads a few records, not a list of them.
 */
export type Operation<On, T> = (on: On) => NoPromise<T>
export type NoPromise<T> = T extends PromiseLike<unknown> ? never : T

/** Reads the records of a store within operations. */
export class Reader {
  readonly store: Store
  /** What the present operation has had to wait for. A cache could drop it before the operation runs again. */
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

  /** Null: it was deleted. */
  recordAt(offset: number): ReadRecord | null {
    const fetched = this.#fetched?.get(offset)
    if (fetched !== undefined) return fetched
    const record = this.store.schedule.recordAtOnce(offset)
    if (record === null) throw new NotInMemory(offset)
    return record
  }

  valueAt<T>(row: Row | undefined, kind?: Kind): T | undefined {
    if (row === undefined) return undefined
    const { store } = this
    // Only what this leader has written is known to be of its kind.
    const recent =
      kind === undefined || row.offset >= store.firstOffset ? store.recentAt<T>(row.offset) : undefined
    return recent ?? store.valueIn<T>(row, this.recordAt(row.offset), kind)
  }

  row<T extends object>(kind: Kind, name: string | number): T | undefined {
    return this.valueAt<T>(this.store.rowOf(kind, name), kind)
  }

  /** For a row whose value is a text, and no JSON. */
  text(kind: Kind, name: string): string | undefined {
    const row = this.store.rowOf(kind, name)
    const record = row && this.recordAt(row.offset)
    return record && hasKind(record, kind) ? record.value?.toString() : undefined
  }

  status(id: string): Status | undefined {
    return this.valueAt<Status>(this.store.rowOf('status', id))
  }

  /** The data or the result of a job. Null: it was deleted. */
  record(offset: number): KeyAndValue | null {
    return this.store.recentDataAt(offset) ?? this.recordAt(offset)
  }
}
