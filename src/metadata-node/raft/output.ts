import type { Entry, EntryId, HardState, Index, Milliseconds, NodeId } from './entry.ts'
import type { Asker, Envelope, InstallSnapshot } from './message.ts'
import type { Snapshot, SnapshotId } from './snapshot.ts'

/**
 * One step of the ordered sequence of writes, durable as one: start again after a snapshot, truncate, append, save the
 * hard state.
 */
export type Persist = {
  readonly write: number
  /** The log is discarded and begins again after this index; null: it is kept. */
  readonly resetTo: Index | null
  readonly truncateFrom: Index | null
  readonly entries: readonly Entry[]
  readonly hardState: HardState
}

/** Asks for entries that a follower needs and memory no longer holds: about `bytesMax` bytes, from `from` to at most `to`. */
export type ReadRequest = {
  readonly peer: NodeId
  readonly session: number
  readonly from: Index
  readonly to: Index
  readonly bytesMax: number
}

/** Asks for a part of a snapshot that a follower needs. */
export type SnapshotRead = {
  readonly peer: NodeId
  readonly session: number
  readonly snapshot: SnapshotId
  readonly offset: number
  readonly bytesMax: number
  /** The follower discarded its copy of the file: the file here may be damaged. */
  readonly suspect: boolean
}

/** A part of a leader's snapshot that must be stored. */
export type SnapshotPart = Asker & { readonly message: InstallSnapshot }

export type ProposalResult =
  | { readonly token: number; readonly entry: EntryId }
  | { readonly token: number; readonly refused: 'notLeader' | 'overloaded' | 'transferring' }
  | { readonly token: number; readonly refused: 'membership'; readonly why: string }

/** A null index: the read cannot be served now; the caller may ask again, here or at another node. */
export type ReadIndexResult = { readonly token: number; readonly index: Index | null }

/** A message that was refused, and why. The driver reports it; `fenced`, `rewoundQuorum` and the reasons about the receiver end the process; with `autoJoin`, a wiped one waits. */
export type Refusal = {
  readonly from: NodeId
  readonly via?: number
  readonly reason:
    | 'foreignCluster'
    | 'fenced'
    | 'unknownVoter'
    | 'wipedSender'
    | 'wipedReceiver'
    /** Another disk has taken the place of this one. */
    | 'replacedReceiver'
    | 'votersDisagree'
    | 'contradiction'
    /** This disk lacks entries that it has acknowledged to the leader of this very term: it was restored to an earlier state. */
    | 'rewoundReceiver'
    /** The leader's log differs from entries that are committed here: most disks of the quorum were restored to an earlier state. */
    | 'rewoundQuorum'
  readonly text: string
}

/** All work since the last call, to be done in the order of the fields: save, send, read, then apply and answer. */
export type Output = {
  readonly persist: Persist | null
  readonly messages: readonly Envelope[]
  readonly reads: readonly ReadRequest[]
  readonly snapshotReads: readonly SnapshotRead[]
  readonly snapshotParts: readonly SnapshotPart[]
  /** The state machine must load this snapshot before it applies anything. */
  readonly install: Snapshot | null
  /** Entries before this index may be deleted from the disk; 0: none. */
  readonly dropBefore: Index
  /** Snapshots that are being sent to followers: they must not be deleted yet. */
  readonly pinned: readonly SnapshotId[]
  readonly readIndexes: readonly ReadIndexResult[]
  /** Last entry to apply: everything up to it is committed, and durable here. */
  readonly applyTo: Index
  readonly proposals: readonly ProposalResult[]
  readonly refusals: readonly Refusal[]
  readonly nextDeadline: Milliseconds
}
