/**
 * The table `raft_log` of a database, for operators who want the log where their other data is. Every method is one
 * transaction, durable when it resolves. After a failure it may be unknown whether the transaction took place: the caller
 * ends the process, and the next start reads what is there.
 */
export interface LogTable {
  load(): Promise<{
    readonly firstIndex: number
    readonly rows: readonly LogRow[]
    readonly state: Buffer | null
  }>
  write(write: LogWrite): Promise<void>
  /** Deletes the rows before this index. */
  dropBefore(index: number): Promise<void>
  close(): Promise<void>
}

export type LogRow = {
  readonly index: number
  readonly term: number
  readonly type: string
  readonly data: Buffer
}

/** The changes of one batch: delete rows from an index on (or all of them), append, replace the state. */
export type LogWrite = {
  /** Deletes all rows, and the log begins with this index; null: does not. */
  readonly beginAt: number | null
  readonly deleteFrom: number | null
  readonly rows: readonly LogRow[]
  readonly state: Buffer | null
  /** Epoch milliseconds, for people. */
  readonly time: number
}
