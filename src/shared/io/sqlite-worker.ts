import { mkdirSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type SQLInputValue } from 'node:sqlite'
import type { QueryResult } from 'kysely'
import { answerCalls } from './thread.ts'

/** Time that a statement waits for another process to finish its transaction. */
const BUSY_TIMEOUT_MS = 5_000

/**
 * Uses an SQLite file in a thread, so that the event loop never waits for it: not for its disk, and not for another process
 * that is writing to it. Statements are carried out in the order in which they come.
 */
class SqliteFile {
  #database: DatabaseSync | null = null

  open(path: string): void {
    mkdirSync(dirname(path), { recursive: true })
    this.#database = new DatabaseSync(path, { timeout: BUSY_TIMEOUT_MS })
    // A power failure may undo the newest commits. The mirrored version is undone with them, so the mirror knows what to write again.
    this.#database.exec('PRAGMA fullfsync = ON; PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL')
  }

  run(sql: string, parameters: SQLInputValue[]): QueryResult<unknown> {
    const statement = this.#database!.prepare(sql)
    if (statement.columns().length > 0) return { rows: statement.all(...parameters) }
    return { rows: [], numAffectedRows: BigInt(statement.run(...parameters).changes) }
  }

  close(): void {
    this.#database?.close()
  }
}

answerCalls(new SqliteFile())
