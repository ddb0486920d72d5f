import type { Entry, EntryId, HardState, Index, Milliseconds, NodeId } from './entry.ts'
import type { TermRun } from './log-view.ts'
import type { Snapshot } from './snapshot.ts'
import type { Configuration } from './voters.ts'

/** Settings of a node. Times in milliseconds, sizes in bytes. */
export type RaftOptions = {
  readonly id: NodeId
  /** UUID of this data directory. */
  readonly uuid: string
  /** Voters that the configuration file names. They found the cluster, and a node that joins asks them. */
  readonly configuredVoters: readonly NodeId[]
  /** Id of the new cluster, if this node founds one. */
  readonly newClusterId: string
  /** The cluster whose records this node's machine holds. An empty node then founds none, and joins no other. */
  readonly heldClusterId?: string
  /** Returns false while storage nodes elsewhere may hold the records of a cluster. That time does not count as quiet. Left out: there are none. */
  readonly mayFound?: () => boolean
  /** Left out: members change only when an operator asks. */
  readonly autoJoin?: AutoJoin
  readonly electionTimeoutMs: Milliseconds
  /** Upper bound of the random time that is added to each election timeout. */
  readonly electionJitterMs: Milliseconds
  readonly heartbeatIntervalMs: Milliseconds
  /** Time that a commit waits for an append to announce it; after that it is announced by a message of its own. */
  readonly commitNoticeDelayMs: Milliseconds
  readonly appendBytesMax: number
  readonly snapshotPartBytes: number
  /** Reads that may wait for confirmation at once. */
  readonly readsMax: number
  readonly inflightCountMax: number
  readonly inflightBytesMax: number
  readonly uncommittedBytesMax: number
  /** Newest entries kept in memory for followers that lag. */
  readonly tailBytesMax: number
  /** Returns whether all members run a release in which a node may have two disks. Left out: they do not. */
  readonly mayReplaceDisks?: () => boolean
  /** A number in [0, 1): the one source of chance. */
  readonly random: () => number
}

/** A node asks to join by itself, and as the leader it admits others that ask. */
export type AutoJoin = {
  /** The address of this node. */
  readonly host: string
  readonly port: number
  /** Time for which the disk of a member must be silent before an empty one takes its place. */
  readonly replaceDelayMs: Milliseconds
}

/**
 * State that recovery read from disk. The log begins after `base`; `tail` holds its newest entries, `runs` covers all of it.
 * `snapshots`: the state machine starts from the last one; the log reaches back to the one before it.
 */
export type Restored = {
  readonly hardState: HardState
  readonly base: EntryId
  readonly runs: readonly TermRun[]
  readonly tail: readonly Entry[]
  readonly last: Index
  readonly configurations: readonly Configuration[]
  readonly snapshots: readonly Snapshot[]
}
