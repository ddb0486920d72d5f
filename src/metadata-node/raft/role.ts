import type { Index, Milliseconds, NodeId } from './entry.ts'
import type { Followers } from './followers.ts'
import type { Newcomer } from './newcomers.ts'
import type { PendingReads } from './reads.ts'

/**
 * The present role of a node; each role carries only the state it needs.
 *
 * ```
 *  founding --(shown to be a recorded voter)--> follower --(silence)--> candidate --(majority)--> leader
 *                                                  ^                        |                       |
 *                                                  +---(a leader, or a higher term, or no quorum)---+
 * ```
 */
export type Role = Founding | Follower | Candidate | Leader

/** An empty node: it neither votes nor campaigns before every configured voter said that it is empty as well. */
export type Founding = {
  kind: 'founding'
  /** Data directories of the voters that said so, and when. */
  answers: Map<NodeId, { readonly uuid: string; readonly at: Milliseconds }>
  /** Reason why the last answer of a voter does not count, and what to do. */
  objections: Map<NodeId, string>
  probeAt: Milliseconds
  /** Time of the last message from a member of a cluster; before the first one, that of the start. */
  quietSince: Milliseconds
}

export type Follower = {
  kind: 'follower'
  leader: NodeId | null
  /** Time at which the leader was last heard; votes are refused for one election timeout after it. */
  leaderHeardAt: Milliseconds
  /** The leader's process is known to be gone: no node waits for it any more. */
  leaderLost: boolean
  /** Nodes that should campaign first when the leader is gone, best first, as the leader named them. */
  successors: readonly NodeId[]
  campaignAt: Milliseconds
  /** This node has let another one campaign first; it does so only once. */
  madeWay: boolean
  /** A candidate asked for this node's vote, but lacks entries that this node has. */
  calledUpon: boolean
  /** The leader of this term has said that this disk has acknowledged the entries up to here. */
  acknowledged: Index
}

/** `preVote` asks whether an election could be won, without raising the term (thesis 9.6). */
export type Candidate = {
  kind: 'candidate'
  preVote: boolean
  /** The leader itself asked for this election. */
  transfer: boolean
  /** By the data directories of the voters. */
  votes: Map<string, boolean>
  campaignAt: Milliseconds
}

export type Leader = {
  kind: 'leader'
  /** Index of this leader's no-op: once it is applied, so is everything that earlier leaders committed. */
  firstIndex: number
  readonly progress: Followers
  heartbeatAt: Milliseconds
  /** Time at which followers are told of commits that no append has told them; infinite while there are none. */
  noticeAt: Milliseconds
  quorumCheckAt: Milliseconds
  /** Bytes of entries that are proposed and not committed: bounded, so that the log of a minority cannot grow without end. */
  uncommittedBytes: number
  /** Time at which the commit index last moved, or at which the first entry after that began to wait for it. */
  commitMovedAt: Milliseconds
  /** Set while leadership is handed over: no proposals are accepted until that is done, or until the deadline. */
  transfer: { readonly target: NodeId; readonly deadline: Milliseconds } | null
  readonly reads: PendingReads
  /** Time until which removed members stay in `progress`, so that they hear of their removal; infinite until that is committed. */
  leaversUntil: Milliseconds
  /** Nodes that ask to join. */
  newcomers: readonly Newcomer[]
}
