/** Counts of this node since its process started; they only grow. */
export type Counters = {
  /** Pre-votes: times that this node asked the others whether it could win an election. */
  preVotes: number
  /** Elections that this node began, each in a new term, and those that it won. */
  elections: number
  won: number
  /** Rounds of heartbeats that confirm reads (ReadIndex). */
  readRounds: number
}

export function newCounters(): Counters {
  return { preVotes: 0, elections: 0, won: 0, readRounds: 0 }
}
