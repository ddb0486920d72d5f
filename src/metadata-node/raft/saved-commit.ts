import type { Index } from './entry.ts'

/**
 * Decides when to write the commit index alone; otherwise it is part of the next write. A node that forgot the commit index in a
 * restart would let committed entries be replaced, and nobody would notice.
 */
export class SavedCommit {
  /** A write is due for the commit index alone. */
  isDue = false
  /** Commit index on disk, once every issued write is done. */
  #issued: Index
  #atHeartbeat: Index = 0

  constructor(commit: Index) {
    this.#issued = commit
  }

  /** Called at every heartbeat, sent or received. Asks for a write if an unsaved commit index has not moved since the last heartbeat. */
  heartbeat(commit: Index): void {
    this.isDue ||= commit > this.#issued && commit === this.#atHeartbeat
    this.#atHeartbeat = commit
  }

  /** Called when a write that includes the commit index was issued. */
  issued(commit: Index): void {
    this.#issued = commit
    this.isDue = false
  }
}
