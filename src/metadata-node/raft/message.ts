import type { Entry, EntryId, Index, NodeId, Term } from './entry.ts'
import type { SnapshotId } from './snapshot.ts'

/**
 * Messages between nodes. Every message is one-way and may be lost, doubled, delayed or reordered.
 *
 * `session` names one stretch of replication to one node within a term. A reply echoes it, so that an acknowledgement
 * from before the node was removed and added again is ignored.
 */
export type Message =
  | VoteRequest
  | VoteReply
  | Append
  | AppendReply
  | Heartbeat
  | HeartbeatReply
  | CommitNotice
  | TimeoutNow
  | ReadIndexRequest
  | ReadIndexReply
  | InstallSnapshot
  | SnapshotReply
  | FoundingProbe
  | FoundingAnswer
  | JoinRequest
  | JoinReply

/**
 * Section 5.2. A pre-vote (thesis 9.6) asks with the term the sender would campaign in and changes nothing. `transfer`:
 * the leader itself asked for this election, so a live leader is no reason to refuse (thesis 4.2.3).
 */
export type VoteRequest = {
  type: 'voteRequest'
  term: Term
  preVote: boolean
  last: EntryId
  transfer: boolean
}
export type VoteReply = { type: 'voteReply'; term: Term; preVote: boolean; granted: boolean }

/** Section 5.3. `entries` follow `prev` without a gap. */
export type Append = {
  type: 'append'
  term: Term
  session: number
  prev: EntryId
  entries: readonly Entry[]
  commit: Index
}

/**
 * On success, the follower's durable log equals the leader's up to `matched`. Otherwise `rejected` is the `prev.index` that
 * the follower lacks, and `hint` is the last entry of its log that can still match (its term is at most `prev.term`).
 */
export type AppendReply =
  | { type: 'appendReply'; term: Term; session: number; success: true; matched: Index }
  | { type: 'appendReply'; term: Term; session: number; success: false; rejected: Index; hint: EntryId }

/**
 * Keeps leadership alive without waiting for the disk. `commit` never exceeds the entries that the follower is known to
 * have. `round` grows when reads wait for confirmation (thesis 6.4); the reply echoes it. `successors`: the nodes that
 * should campaign first when this leader is gone, best first.
 */
export type Heartbeat = {
  type: 'heartbeat'
  term: Term
  session: number
  commit: Index
  round: number
  successors: readonly NodeId[]
}
export type HeartbeatReply = { type: 'heartbeatReply'; term: Term; session: number; round: number }

/** Tells a follower at once that entries it acknowledged are committed; wants no reply. */
export type CommitNotice = { type: 'commitNotice'; term: Term; session: number; commit: Index }

/** The leader hands over: the receiver campaigns at once (thesis 3.10). */
export type TimeoutNow = { type: 'timeoutNow'; term: Term }

/** A follower asks which index a linearizable read must wait for. Null in the reply: not now, or not from this node. */
export type ReadIndexRequest = { type: 'readIndexRequest'; term: Term; token: number }
export type ReadIndexReply = { type: 'readIndexReply'; term: Term; token: number; index: Index | null }

/** Section 7: a part of a snapshot, for a follower that lacks entries that the leader no longer has. */
export type InstallSnapshot = {
  type: 'installSnapshot'
  term: Term
  session: number
  snapshot: SnapshotId
  offset: number
  data: Uint8Array
}
/** `offset`: start of the next part; the follower has everything before it. */
export type SnapshotReply = {
  type: 'snapshotReply'
  term: Term
  session: number
  snapshot: SnapshotId
  offset: number
}

/** An empty node asks whether the others are empty too; `voters` are those that its configuration file names. */
export type FoundingProbe = { type: 'foundingProbe'; voters: readonly NodeId[] }
/** `recordedUuid`: data directory of the asking node, as the log of the answering node records it; null if it does not. */
export type FoundingAnswer = {
  type: 'foundingAnswer'
  empty: boolean
  voters: readonly NodeId[]
  recordedUuid: string | null
}

/**
 * A node asks to join the quorum. `host` and `port`: where it serves. `ticket`: from the last reply; 0: it has none.
 * `wasVoter`: by its own log. Earlier releases did not note whom an operator has removed.
 */
export type JoinRequest = {
  type: 'joinRequest'
  host: string
  port: number
  ticket: number
  wasVoter: boolean
}
/**
 * The leader says `why` the node does not vote, as of the entry `committed`. `isReplaced`: the node can join only with an empty disk. A reply
 * with a ticket goes only to the address that the leader has for the node; 0: it has none. One that names no disk is an invitation
 * to ask.
 */
export type JoinReply = {
  type: 'joinReply'
  ticket: number
  committed: EntryId
  isReplaced: boolean
  why: string
}

/**
 * The receiver of an answer. The answer goes to the very disk that asked: the log here may lack the entry that made the
 * asker a member, or still record its previous disk.
 */
export type Asker = Pick<Envelope, 'from' | 'fromUuid' | 'via'>

/**
 * A message with its sender and its receiver. `clusterId` is null while the sender belongs to no cluster. `toUuid` is the
 * data directory that the sender's log records for the receiver: a wiped or foreign disk sees that the message is not for
 * it. An answer to a founding probe names the disk that asked, so that it does not count for a disk that replaced it.
 */
export type Envelope = {
  readonly from: NodeId
  readonly to: NodeId
  readonly clusterId: string | null
  /** Null: the sender knows none yet, or left it out. */
  readonly recoveryEpoch: number | null
  readonly fromUuid: string
  readonly toUuid: string | null
  readonly message: Message
  /** Token of the request that brought the message; the reply carries it too. Absent for messages on a stream. */
  readonly via?: number
}
