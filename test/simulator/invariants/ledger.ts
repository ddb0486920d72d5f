import type { Configuration } from '../../../src/metadata-node/raft/voters.ts'
import type { StoredEntry } from './durable-log.ts'

/** A committed entry, the term of the node that knew it first, and the configuration under which it was committed. */
export type CommittedEntry = {
  readonly entry: StoredEntry
  readonly knownIn: number
  readonly under: Configuration
}

/** Facts that the run has shown so far. Nothing may contradict them. */
export class Ledger {
  /** Entries by index; position 0 is index 1. */
  readonly committed: CommittedEntry[] = []
  readonly leaders = new Map<number, number>()

  get lastCommitted(): number {
    return this.committed.length
  }

  at(index: number): CommittedEntry | undefined {
    return this.committed[index - 1]
  }

  /** Returns the last index that any node of an earlier term knew to be committed. Every leader of this term has it. */
  committedBefore(term: number): number {
    const position = this.committed.findLastIndex(({ knownIn }) => knownIn < term)
    return position + 1
  }
}

/** True when two entries have the very same bytes; the term is among them. */
export function same(a: StoredEntry, b: StoredEntry): boolean {
  return a.record === b.record || a.record.equals(b.record)
}
