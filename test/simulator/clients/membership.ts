import type { GroupInvariants } from '../invariants/groups.ts'
import type { KafkaClient } from './kafka-client.ts'

/** Partitions of a member in one generation of its group, or in one epoch. */
export type Share = {
  readonly memberId: string
  readonly instanceId: string | null
  readonly generation: number
  readonly partitions: readonly number[]
}

/** A member of a consumer group, by either protocol. */
export type Membership = {
  /** Null: it has none now. */
  readonly share: Share | null
  /** Null: joining failed, and is to be tried again. */
  join(): Promise<Share | null>
  /** Resolves with whether the member may go on with its share. It may if nobody answers. */
  isCurrent(share: Share): Promise<boolean>
}

export type MembershipParts = {
  readonly client: KafkaClient
  readonly group: string
  /** Name that a static member keeps from one process to the next. Null: the member is not static. */
  readonly instanceId: string | null
  readonly topic: string
  readonly partitions: number
  readonly invariants: GroupInvariants
}
