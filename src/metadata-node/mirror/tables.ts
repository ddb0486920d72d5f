import type { Row } from './rows.ts'

/** Type of a column. Lists and records are JSON text in SQLite; arrays of integers and jsonb in PostgreSQL. */
export type ColumnType = 'integer' | 'bigint' | 'text' | 'integers' | 'json'

export type TableName = 'brokers' | 'topics' | 'partitions' | 'history'

export type Table = {
  readonly name: TableName
  readonly key: readonly string[]
  readonly columns: Readonly<Record<string, ColumnType>>
  /** Columns that may be NULL. */
  readonly nullable?: readonly string[]
  /** Set when existing rows are never overwritten. */
  readonly append?: true
}

// The tables as they are now. Times are epoch milliseconds. A change needs a migration, too, for databases that exist.

/** The cluster and version that the mirror shows: one row. */
export const STATE: Omit<Table, 'name'> & { readonly name: 'mirror_state' } = {
  name: 'mirror_state',
  key: ['id'],
  columns: {
    id: 'integer',
    cluster_id: 'text',
    recovery_epoch: 'integer',
    version: 'bigint',
    term: 'bigint',
    time: 'bigint',
    state_hash: 'text',
    written_at: 'bigint',
  },
}

export const BROKERS: Table = {
  name: 'brokers',
  key: ['broker_id'],
  nullable: ['rack', 'drain_mode', 'drain_since', 'incarnation_id', 'paired_metadata_service_id'],
  columns: {
    broker_id: 'integer',
    host: 'text',
    port: 'integer',
    rack: 'text',
    status: 'text',
    status_reason: 'text',
    status_since: 'bigint',
    drain_mode: 'text',
    drain_since: 'bigint',
    broker_epoch: 'bigint',
    incarnation_id: 'text',
    paired_metadata_service_id: 'integer',
    resources: 'json',
    listeners: 'json',
    registered_at: 'bigint',
    modified_at: 'bigint',
  },
}

export const TOPICS: Table = {
  name: 'topics',
  key: ['topic'],
  columns: {
    topic: 'text',
    topic_id: 'text',
    partition_count: 'integer',
    replication_factor: 'integer',
    config: 'json',
    created_at: 'bigint',
    modified_at: 'bigint',
  },
}

export const PARTITIONS: Table = {
  name: 'partitions',
  key: ['topic', 'partition_id'],
  nullable: ['leader', 'last_known_leader', 'reassignment'],
  columns: {
    topic: 'text',
    partition_id: 'integer',
    leader: 'integer',
    leader_epoch: 'integer',
    partition_epoch: 'integer',
    replicas: 'integers',
    isr: 'integers',
    elr: 'integers',
    last_known_leader: 'integer',
    adding_replicas: 'integers',
    removing_replicas: 'integers',
    reassignment: 'json',
    created_at: 'bigint',
    modified_at: 'bigint',
  },
}

export const HISTORY: Table = {
  name: 'history',
  key: ['recovery_epoch', 'version'],
  append: true,
  columns: {
    recovery_epoch: 'integer',
    version: 'bigint',
    time: 'bigint',
    type: 'text',
    topics: 'json',
    topic_count: 'integer',
    brokers: 'integers',
    data: 'json',
  },
}

/** Types for the query builder. `mirror_state` is the only table that is read. */
export type Tables = {
  readonly mirror_state: {
    readonly id: number
    readonly cluster_id: string
    readonly recovery_epoch: number
    readonly version: number | string
    readonly term: number | string
    readonly time: number | string
    readonly state_hash: string
    readonly written_at: number | string
  }
} & Readonly<Record<TableName, object>>

/** One step in the tables: writes rows, or removes what is gone. No rows: it gives way to other work. */
export type Step =
  | { readonly table: Table; readonly rows: readonly Row[] }
  /** Removes topics with their partitions. */
  | { readonly dropTopics: readonly string[] }
  | { readonly dropBrokers: readonly number[] }
