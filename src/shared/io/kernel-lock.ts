import { DatabaseSync } from 'node:sqlite'

const SQLITE_BUSY = 5

/**
 * A lock on a file that the operating system keeps for exactly as long as this process lives. It holds against every process
 * that sees the same file: in another container, and on another machine where the volume is shared.
 *
 * Node has no call for such a lock. SQLite has, and holds one while a transaction is open; nothing is ever written. Nothing else
 * in this process may open the file: on POSIX systems, closing it would give the lock up.
 */
export class KernelLock {
  readonly #database: DatabaseSync

  /** Takes the lock. Null: another process has it. Throws the errors of the file system. */
  static take(path: string): KernelLock | null {
    const database = new DatabaseSync(path, { timeout: 0 })
    try {
      database.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
      return new KernelLock(database)
    } catch (error) {
      database.close()
      if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return null
      throw error
    }
  }

  private constructor(database: DatabaseSync) {
    this.#database = database
  }

  release(): void {
    this.#database.close()
  }
}
