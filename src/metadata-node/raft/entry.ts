import { CHANGE_MEMBERS, FOUND_CLUSTER, NO_OP } from '../../shared/base/raft-entry-types.ts'
/** A metadata node, as numbered in `services.json`. */
export type NodeId = number
/** An election period; at most one leader in each (Raft section 5.1). */
export type Term = number
/** A position in the log; the first entry has index 1, and 0 means "before every entry". */
export type Index = number
/** Monotonic milliseconds; only differences mean something. */
export type Milliseconds = number

/** Index and term name an entry uniquely (the Log Matching Property, section 5.3). Kept together so they never mix. */
export type EntryId = { readonly index: Index; readonly term: Term }

export const BEFORE_FIRST: EntryId = { index: 0, term: 0 }

/** One entry of the log. Types are command types of the contract; Raft itself reads only those named below. */
export type Entry = {
  readonly index: Index
  readonly term: Term
  readonly type: string
  readonly data: Uint8Array
}

/** An entry that a caller wants in the log; the leader assigns its index and term. */
export type Proposal = { readonly type: string; readonly data: Uint8Array }

export { CHANGE_MEMBERS, FOUND_CLUSTER, NO_OP }

/** True for Raft's own entries; the state machine never sees them. */
export function isInternal(type: string): boolean {
  return type === NO_OP || type === FOUND_CLUSTER || type === CHANGE_MEMBERS
}

/** State that must be durable before a message that rests on it is sent (section 5.2, figure 2), plus the commit index. */
export type HardState = {
  readonly term: Term
  readonly votedFor: NodeId | null
  readonly commit: Index
  readonly clusterId: string | null
}

export const BLANK_HARD_STATE: HardState = { term: 0, votedFor: null, commit: 0, clusterId: null }

/** Bytes an entry takes in a message or on disk, near enough for caps. */
export function sizeOf(entry: Entry): number {
  return entry.data.length + entry.type.length + 24
}

/** True when a log ending in `a` is at least as up to date as one ending in `b` (section 5.4.1). */
export function atLeastAsUpToDate(a: EntryId, b: EntryId): boolean {
  return a.term !== b.term ? a.term > b.term : a.index >= b.index
}
