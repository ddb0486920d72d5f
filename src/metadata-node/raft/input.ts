import type { Entry, Index, NodeId, Proposal } from './entry.ts'
import type { Envelope } from './message.ts'
import type { ReadRequest, SnapshotPart, SnapshotRead } from './output.ts'
import type { Snapshot } from './snapshot.ts'
import type { Voter } from './voters.ts'

/** Everything that can happen to a node. */
export type Input =
  /** Time has passed; the driver sends this at or after `nextDeadline`. */
  | { type: 'tick' }
  | { type: 'message'; envelope: Envelope }
  /** A caller wants an entry; `token` names the answer in {@link Output.proposals}. */
  | { type: 'propose'; proposal: Proposal; token: number }
  /** Every write up to and including this number is durable. */
  | { type: 'persisted'; write: number }
  /** The state machine has applied everything up to there. */
  | { type: 'applied'; index: Index }
  /** The connection to a peer broke, or a message for it was dropped: what is in flight may be lost. */
  | { type: 'sendFailed'; peer: NodeId }
  /** Answers an {@link ReadRequest}. */
  | { type: 'entriesRead'; request: ReadRequest; entries: readonly Entry[] }
  /** A caller wants to read everything committed so far. `token` names the answer and is never used twice. */
  | { type: 'readIndex'; token: number }
  /** Leadership must go to this voter; null: to the one with the longest log. */
  | { type: 'transfer'; target: NodeId | null }
  /** The peer's process is gone: its connections closed, and it accepts no new ones. */
  | { type: 'peerLost'; peer: NodeId }
  | { type: 'changeMembers'; change: MemberChange; token: number }
  /** This node's snapshot of its own state is on disk. */
  | { type: 'snapshotTaken'; snapshot: Snapshot }
  /** Answers a {@link SnapshotRead}; null: there is no such snapshot any more. */
  | { type: 'snapshotRead'; request: SnapshotRead; data: Uint8Array | null }
  /** The parts of a leader's snapshot are stored up to `offset`. */
  | { type: 'snapshotStored'; part: SnapshotPart; offset: number }
  /** A leader's snapshot is complete, on disk, and ready to be loaded. */
  | { type: 'snapshotReceived'; part: SnapshotPart; snapshot: Snapshot }

/**
 * A change of the members that an operator asks for. Learners are added and removed at once; voters are exchanged by joint
 * consensus (section 6): `add` names learners that become voters, `remove` names voters that leave.
 */
export type MemberChange =
  | { readonly kind: 'addLearner'; readonly learner: Voter }
  | { readonly kind: 'removeLearner'; readonly id: NodeId }
  | { readonly kind: 'voters'; readonly add: readonly NodeId[]; readonly remove: readonly NodeId[] }
