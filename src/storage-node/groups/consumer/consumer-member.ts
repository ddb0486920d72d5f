import type { Sizes } from './assignors.ts'
import type { ClassicDetails } from './messages.ts'
import { common, filtered, joined, NO_PARTITIONS, type Partitions, without } from './partitions.ts'

/** Details that a member tells of itself. */
export type ConsumerDetails = {
  /** Names a member across its restarts (KIP-345); null: it is a new member each time. */
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly rebalanceTimeoutMs: number
  readonly topicNames: readonly string[]
  /** The member wants all topics whose names match, too. */
  readonly pattern: string | null
  /** Stands for the rights of the member, which limit what its pattern matches. It is not stored, and absent while rights are off. */
  readonly viewer?: string | undefined
  /** The assignor that the member wants; null: it does not mind. */
  readonly assignor: string | null
  /** Null: the member speaks the protocol of KIP-848. */
  readonly classic: ClassicDetails | null
}

/** The partitions that a member has. */
export type Holding = {
  /** Epoch of the group when the member last got to its target. */
  readonly epoch: number
  /** Epoch that the member named before it got there. It names that again when the answer is lost. */
  readonly previousEpoch: number
  readonly assigned: Partitions
  /** Partitions that the member is to give up. No other member gets them before this one says that it has. */
  readonly revoking: Partitions
}

export type ConsumerMember = {
  readonly id: string
  details: ConsumerDetails
  /** The partitions that the member is to have. */
  target: Partitions
  holding: Holding
  /** The epoch since which it has had each partition, by topic id and number. It is not stored: a new coordinator takes the present one. */
  heldSince: ReadonlyMap<string, number>
  /** True if the member has reported its assignment as owned since that last changed. It is not stored: a new coordinator repeats the assignment. */
  hasConfirmed: boolean
  /** The member's session ends if it is not heard until this time. */
  heardUntil: number
  /** Time until which the member must do what it was asked for: give up partitions, or join again. */
  actsUntil: number
}

/** The epoch of a static member that is away for a while. */
export const AWAY = -2

/** The holding of a member that has just come. */
export const NEW_HOLDING: Holding = {
  epoch: 0,
  previousEpoch: 0,
  assigned: NO_PARTITIONS,
  revoking: NO_PARTITIONS,
}

/** The details of a member that has told none. */
export const NO_DETAILS: ConsumerDetails = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeoutMs: 0,
  topicNames: [],
  pattern: null,
  assignor: null,
  classic: null,
}

export function newConsumerMember(id: string): ConsumerMember {
  const never = Number.POSITIVE_INFINITY
  return {
    id,
    details: NO_DETAILS,
    target: NO_PARTITIONS,
    holding: NEW_HOLDING,
    heldSince: new Map(),
    hasConfirmed: false,
    heardUntil: 0,
    actsUntil: never,
  }
}

/** True if partitions must be assigned again because of this change. */
export function wantsOthers(before: ConsumerDetails, after: ConsumerDetails): boolean {
  const wish = ({ topicNames, pattern, assignor, viewer }: ConsumerDetails): string =>
    JSON.stringify([topicNames.toSorted(), pattern, assignor, pattern && viewer])
  return before !== after && wish(before) !== wish(after)
}

/**
 * Returns the next step of a member towards its target. First it gives up the partitions that others are to get. Then it says that it has, and gets
 * the ones that are free.
 *
 * @param epoch of the group
 * @param said by the member: its epoch, and what it has; null: as it said before
 * @param isFree whether nobody else has a partition
 * @param wanted looks up the topics that the member wants, if it has changed that just now; else null
 */
export function nextHolding(
  { holding, target }: Pick<ConsumerMember, 'holding' | 'target'>,
  epoch: number,
  said: { readonly epoch: number; readonly owned: Partitions | null },
  isFree: (topicId: string, partition: number) => boolean,
  wanted: (() => Sizes) | null,
): Holding {
  const { assigned, revoking } = holding
  const hasNot = (partitions: Partitions): boolean =>
    partitions.size === 0 || (said.owned !== null && common(partitions, said.owned).size === 0)
  if (!hasNot(revoking)) {
    // The rest of the target waits, but no answer may name a topic that the member has left: classic clients would join again and again.
    const topics = wanted?.()
    const unwanted =
      topics === undefined ? NO_PARTITIONS : filtered(assigned, topicId => !topics.has(topicId))
    if (unwanted.size === 0) return holding
    return { ...holding, assigned: without(assigned, unwanted), revoking: joined(revoking, unwanted) }
  }

  const excess = without(assigned, target)
  const kept = common(assigned, target)
  if (!hasNot(excess)) return { ...holding, assigned: kept, revoking: excess }

  const free = filtered(without(target, kept), isFree)
  const previousEpoch = said.epoch === 0 ? holding.epoch : said.epoch
  return { epoch, previousEpoch, assigned: joined(kept, free), revoking: NO_PARTITIONS }
}
