import type { MemberDetails } from './member.ts'

/** Errors of Kafka's protocol, by their names there. */
export type GroupError =
  | 'UNKNOWN_MEMBER_ID'
  | 'ILLEGAL_GENERATION'
  | 'REBALANCE_IN_PROGRESS'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'FENCED_INSTANCE_ID'
  | 'MEMBER_ID_REQUIRED'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'FENCED_MEMBER_EPOCH'
  | 'STALE_MEMBER_EPOCH'
  | 'UNRELEASED_INSTANCE_ID'
  | 'UNSUPPORTED_ASSIGNOR'
  | 'GROUP_ID_NOT_FOUND'
  | 'POLICY_VIOLATION'
  | 'NOT_COORDINATOR'
  | 'COORDINATOR_NOT_AVAILABLE'

/** The sender of a request, as it describes itself. */
export type Caller = {
  readonly memberId: string
  readonly instanceId: string | null
  readonly generation: number
}

export type LeaveRequest = Omit<Caller, 'generation'> & {
  /** {@link Rebalance.reason} */
  readonly reason?: string | null
}

export type JoinRequest = MemberDetails & {
  /** Empty: the member has none yet. */
  readonly memberId: string
  /** The member's id, if it is to get a new one. */
  readonly newMemberId: string
  /** True: the client only asks for an id, and joins once more with it. Clients of old versions join at once. */
  readonly asksForId: boolean
  /** Maximum number of members that the group may have now. */
  readonly groupMaxSize: number
  readonly protocolType: string
  /** {@link Rebalance.reason} */
  readonly reason?: string | null
}

export type SyncRequest = Caller & {
  /** Null: the client does not say. */
  readonly protocolType: string | null
  readonly protocol: string | null
  /** Partitions of each member. Only the leader of the group sends them. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[]
}

export type JoinAnswer = {
  readonly error: GroupError | null
  readonly memberId: string
  readonly generation: number
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly leader: string
  /** All members, for the leader of the group alone. */
  readonly members: readonly {
    readonly memberId: string
    readonly instanceId: string | null
    readonly metadata: Uint8Array
  }[]
  /** True: the leader has restarted with the same instance id. The assignment stays, so it need not compute one. */
  readonly skipsAssignment: boolean
}

export type SyncAnswer = {
  readonly error: GroupError | null
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly assignment: Uint8Array
}

/** Answer to a join or sync request. `ticket` identifies the request. */
export type Answer =
  | { readonly ticket: number; readonly join: JoinAnswer }
  | { readonly ticket: number; readonly sync: SyncAnswer }

/** The stored form of a group: it survives its coordinator. */
export type StoredGroup = {
  readonly generation: number
  readonly protocolType: string
  readonly protocol: string | null
  /** Null: no member has shared out the partitions. If there are members, they have to join again. */
  readonly leader: string | null
  /** Start of this state, in epoch milliseconds. */
  readonly since: number
  readonly members: readonly (Omit<MemberDetails, 'protocols'> & {
    readonly id: string
    readonly subscription: Uint8Array
    readonly assignment: Uint8Array
  })[]
}
