import type { Protocol } from '../classic/member.ts'
import type { ConsumerDetails, ConsumerMember } from './consumer-member.ts'
import type { Partitions } from './partitions.ts'

/** The topics of the cluster. */
export interface Topics {
  /** Changes whenever anything about the topics changes. */
  readonly version: number
  named(name: string): { readonly id: string; readonly partitions: number } | undefined
  /** With many topics the answer grows from call to call. Of the topics in `held`, by id, none that matches is ever missing. */
  matching(pattern: string, held: Iterable<string>, viewer?: string): readonly string[]
}

/** A heartbeat of a member. */
export type ConsumerHeartbeat = {
  readonly memberId: string
  /** 0: the member joins; -1: it leaves; -2: it leaves for a while. */
  readonly epoch: number
  readonly instanceId: string | null
  /** Details of the member. Missing ones are as it told them before. */
  readonly details: Partial<ConsumerDetails>
  /** The partitions that the member has; null: as it said before. */
  readonly owned: Partitions | null
  /** True: the member asks for all its partitions, even if they have not changed. */
  readonly asksForAll: boolean
  /** The session timeout that is configured for the group now. Left out: the default. */
  readonly sessionMs?: number
}

export type HeartbeatAnswer = {
  readonly epoch: number
  /** All partitions that the member may use now; null: those that it has reported as owned. */
  readonly assigned: Partitions | null
}

/** A request to join, from a member that speaks the classic protocol. */
export type ClassicJoin = {
  readonly memberId: string
  /** True: the member has just got its id. */
  readonly isNew: boolean
  readonly details: ConsumerDetails & { readonly classic: ClassicDetails }
  readonly owned: Partitions
}

export type ClassicDetails = { readonly sessionTimeoutMs: number; readonly protocols: readonly Protocol[] }

/** The stored form of a group: it survives its coordinator. */
export type StoredConsumerGroup = {
  readonly epoch: number
  readonly members: ReadonlyMap<string, StoredConsumerMember>
}

export type StoredConsumerMember = Pick<ConsumerMember, 'details' | 'target' | 'holding'>
