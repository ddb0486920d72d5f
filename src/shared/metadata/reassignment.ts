import { assert } from '../base/assert.ts'
import type { Image } from './image.ts'
import { maskOf, membersOf, type Reassignment, type Replication } from './replication.ts'
import type { Topic } from './topic.ts'

/**
 * Begins to move the replicas of a partition (KIP-455). New replicas are added first. The others go only when the new
 * ones are in sync. At every moment the ISR holds every committed record.
 */
export function beginMove(
  state: Replication,
  target: readonly number[],
  { cause, startedAt }: Pick<Reassignment, 'cause' | 'startedAt'>,
): Replication {
  const before = originalReplicas(state)
  const replicas = [...before, ...target.filter(id => !before.includes(id))]
  const adding = maskOf(replicas, id => !before.includes(id))
  const moved = withReplicas(state, replicas)
  return { ...moved, reassignment: { target, adding, cause, startedAt } }
}

/** Asks for a move that begins when a slot is free. Only a partition that is not being moved can wait. */
export function queueMove(
  state: Replication,
  target: readonly number[],
  { cause, startedAt }: Pick<Reassignment, 'cause' | 'startedAt'>,
): Replication {
  assert(state.reassignment === null, 'what is being moved does not wait')
  return { ...state, reassignment: { target, adding: 0, cause, startedAt, waiting: true } }
}

export function isWaiting({ reassignment }: Pick<Replication, 'reassignment'>): boolean {
  return reassignment?.waiting === true
}

/** Returns whether the replicas are being moved now. */
export function isMoving({ reassignment }: Pick<Replication, 'reassignment'>): boolean {
  return reassignment !== null && reassignment.waiting !== true
}

/** Returns the replicas that a move adds and that are not in sync yet. */
export function awaitedReplicas({ replicas, isr, reassignment }: Replication): number[] {
  return reassignment === null ? [] : membersOf(replicas, reassignment.adding & ~isr)
}

/** Returns the partition to its replicas from before the move. */
export function cancelMove(state: Replication): Replication {
  return { ...withReplicas(state, originalReplicas(state)), reassignment: null }
}

/** Returns the replicas from before the move. */
export function originalReplicas({ replicas, reassignment }: Replication): readonly number[] {
  return reassignment === null ? replicas : membersOf(replicas, ~reassignment.adding)
}

/** Counts the replicas for which a topic's minimum is described: those of its first partition, without any that a move adds. */
export function settledReplicas(image: Pick<Image, 'partition'>, { rows }: Topic): number {
  return originalReplicas(image.partition(rows[0]!)).length
}

export function removingReplicas({ replicas, reassignment }: Replication): number[] {
  return reassignment === null || reassignment.waiting
    ? []
    : replicas.filter(id => !reassignment.target.includes(id))
}

/**
 * Returns whether one of the replicas `list` would hold every committed record if only these were left. The holders are the
 * ISR. If it is empty, they are the ELR. If both are empty, the last leader counts: no replica is known to be better.
 */
export function keepsData(state: Replication, list: readonly number[]): boolean {
  const { replicas, isr, elr, lastKnownLeader } = state
  const holders = membersOf(replicas, isr === 0 ? elr : isr)
  if (holders.length === 0 && lastKnownLeader !== null) holders.push(lastKnownLeader)
  return holders.length === 0 || holders.some(id => list.includes(id))
}

/** Returns the whole copies that would go if only `kept` stayed, where that leaves fewer than `minIsr`; else none. */
export function copiesLost(holders: readonly number[], kept: readonly number[], minIsr: number): number[] {
  const going = holders.filter(id => !kept.includes(id))
  return holders.length - going.length < minIsr ? going : []
}

/**
 * Ends the move if it is done. It is done when the whole target is in the ISR. It is also done when the added replicas
 * are in the ISR, and those that go are neither in the ISR nor eligible: nothing is lost with them (a dead broker is
 * replaced although a third one is away).
 */
export function withMoveDone(state: Replication): Replication {
  const { replicas, reassignment, isr, elr } = state
  if (reassignment === null || reassignment.waiting) return state
  const target = maskOf(replicas, id => reassignment.target.includes(id))
  const added = reassignment.adding & target
  const othersHoldNothing = ((isr | elr) & ~target) === 0
  const done =
    (isr & target) === target || ((isr & added) === added && (isr & target) !== 0 && othersHoldNothing)
  return done ? { ...withReplicas(state, reassignment.target), reassignment: null } : state
}

/** Returns the partition on other replicas. A replica that is not in the new list is forgotten in all fields. */
function withReplicas(state: Replication, replicas: readonly number[]): Replication {
  const carry = (mask: number): number => {
    const members = membersOf(state.replicas, mask)
    return maskOf(replicas, id => members.includes(id))
  }

  const { leader, lastKnownLeader } = state
  const elr = carry(state.elr)
  // If the last leader is gone, an eligible replica stands in for it. Otherwise a lost disk would leave nobody to lead again.
  const last = lastKnownLeader === null || replicas.includes(lastKnownLeader) ? lastKnownLeader : null
  const standsIn = lastKnownLeader === null ? null : (membersOf(replicas, elr)[0] ?? null)

  return {
    ...state,
    replicas,
    isr: carry(state.isr),
    elr,
    leader: leader !== null && replicas.includes(leader) ? leader : null,
    lastKnownLeader: last ?? standsIn,
  }
}
