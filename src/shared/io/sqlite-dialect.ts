import {
  CompiledQuery,
  type DatabaseConnection,
  type Dialect,
  type Driver,
  type QueryResult,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
} from 'kysely'
import { Thread } from './thread.ts'

/** Kysely over `node:sqlite`, in a thread of its own: the event loop never waits for the file. */
export function sqliteDialect(path: string): Dialect {
  return {
    createDriver: () => new SqliteThread(path),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createAdapter: () => new LockingAdapter(),
    createIntrospector: db => new SqliteIntrospector(db),
  }
}

/** Transactions take the write lock when they begin, so that migrations of two processes do not meet. */
class LockingAdapter extends SqliteAdapter {
  override get supportsTransactionalDdl(): boolean {
    return true
  }
}

class SqliteThread implements Driver, DatabaseConnection {
  readonly #path: string
  readonly #thread = new Thread('./sqlite-worker', import.meta.url)

  constructor(path: string) {
    this.#path = path
  }

  async init(): Promise<void> {
    this.#thread.begin()
    try {
      await this.#thread.call('open', this.#path)
    } catch (error) {
      this.#thread.end()
      throw error
    }
  }

  async acquireConnection(): Promise<DatabaseConnection> {
    return this
  }

  async releaseConnection(): Promise<void> {}

  async beginTransaction(): Promise<void> {
    await this.executeQuery(CompiledQuery.raw('BEGIN IMMEDIATE'))
  }

  async commitTransaction(): Promise<void> {
    await this.executeQuery(CompiledQuery.raw('COMMIT'))
  }

  /** Some failures have rolled back already. */
  async rollbackTransaction(): Promise<void> {
    await this.executeQuery(CompiledQuery.raw('ROLLBACK')).catch(() => {})
  }

  async executeQuery<R>({ sql, parameters }: CompiledQuery): Promise<QueryResult<R>> {
    return (await this.#thread.call('run', sql, parameters)) as QueryResult<R>
  }

  // biome-ignore lint/correctness/useYield: the contract has it; nobody here reads so much
  async *streamQuery(): AsyncGenerator<never> {
    throw new Error('results are not streamed from SQLite')
  }

  /** Closes the file. A transaction that is open is rolled back. */
  async destroy(): Promise<void> {
    await this.#thread.call('close').catch(() => {})
    this.#thread.end()
  }
}
