import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import { availableIn } from '../../queues/share-partition.ts'
import type { HeldSuspects } from '../../queues/suspects.ts'
import { NO_ROOM_FOR_SUSPECTS, NO_SUSPECTS, together } from '../../queues/suspects.ts'

/** What one partition has for a worker, as its leader has told. */
export type PartitionOffer = ResponseIn<typeof messages.pollJobs>['partitions'][number] & {
  readonly brokerId: number
}

/** What one leader is asked for. */
export type LeaderPlan = {
  readonly brokerId: number
  readonly max: number
  readonly isRedelivery: boolean
  readonly partitions: readonly number[]
  readonly suspects: HeldSuspects
  readonly isEarly?: true
}

/**
 * Shares out `max` among the leaders, beginning at another partition in each `turn`. If the request has got jobs before, it gets only
 * those. Leaders do not know what the others hand out, so only one of them may hand out suspects.
 */
function planReceive(
  offers: readonly PartitionOffer[],
  max: number,
  turn: number,
  held = heldIn(offers),
): LeaderPlan[] {
  const availableAt = ({ available, suspects }: PartitionOffer, room: HeldSuspects): number =>
    suspects === null ? available : availableIn(suspects.offer, room)

  const redelivered = offers.filter(({ hasRedelivery }) => hasRedelivery)
  const isRedelivery = redelivered.length > 0
  const some = offers.filter(one => availableAt(one, held) > 0)
  const first = turn % Math.max(1, some.length)
  const inTurn = isRedelivery
    ? redelivered
    : first === 0
      ? some
      : [...some.slice(first), ...some.slice(0, first)]
  const withSuspects = (
    inTurn.find(one => availableAt(one, held) > availableAt(one, NO_ROOM_FOR_SUSPECTS)) ?? inTurn[0]
  )?.brokerId

  const plans: LeaderPlan[] = []
  let rest = max
  inTurn.forEach(({ brokerId }, i) => {
    if (inTurn.findIndex(one => one.brokerId === brokerId) < i) return
    const own = inTurn.filter(one => one.brokerId === brokerId)
    const suspects = brokerId === withSuspects ? held : NO_ROOM_FOR_SUSPECTS
    const share = Math.min(
      rest,
      own.reduce((sum, one) => sum + availableAt(one, suspects), 0),
    )
    rest -= share
    const partitions = own.map(({ partition }) => partition)
    if (share > 0 || isRedelivery) plans.push({ brokerId, max: share, isRedelivery, partitions, suspects })
  })
  return plans
}

/** For a worker that has found nothing, and may wait: the first partition with records that can be locked before they are committed. */
export function planEarly(queues: readonly (readonly PartitionOffer[])[], max: number): LeaderPlan[][] {
  const isOffered = ({ early = 0 }: PartitionOffer): boolean => early > 0
  const first = queues.findIndex(offers => offers.some(isOffered))
  return queues.map((offers, i) => {
    if (i !== first) return []
    const { brokerId, partition } = offers.find(isOffered)!
    return [
      {
        brokerId,
        max,
        isRedelivery: false,
        partitions: [partition],
        suspects: NO_ROOM_FOR_SUSPECTS,
        isEarly: true,
      },
    ]
  })
}

/** Does the same for several queues. Each gets what those before it leave of `max`, and only one hands out suspects. */
export function planInOrder(
  queues: readonly (readonly PartitionOffer[])[],
  max: number,
  turn: number,
): LeaderPlan[][] {
  if (queues.length === 1) return [planReceive(queues[0]!, max, turn)]
  const isRedelivery = queues.flat().some(({ hasRedelivery }) => hasRedelivery)
  let rest = isRedelivery ? 0 : max
  let held = heldIn(queues.flat())
  return queues.map(offers => {
    const plan = planReceive(offers, rest, turn, held)
    rest -= plan.reduce((sum, one) => sum + one.max, 0)
    if (plan.length > 0 && offers.some(({ suspects }) => (suspects?.offer.suspects ?? 0) > 0))
      held = NO_ROOM_FOR_SUSPECTS
    return plan
  })
}

function heldIn(offers: readonly PartitionOffer[]): HeldSuspects {
  return offers.reduce(
    (held, { suspects }) => (suspects === null ? held : together(held, suspects.held)),
    NO_SUSPECTS,
  )
}
