import { withMoveDone } from '../../../../src/shared/metadata/reassignment.ts'
import {
  bitOf,
  countOf,
  type Loss,
  minIsrOf,
  type Replication,
  type Rules,
} from '../../../../src/shared/metadata/replication.ts'

/**
 * The rules of leadership a second time, in a simple form on objects and lists. The results must be the same as those of
 * `src/shared/metadata/leadership.ts`, which works on integers.
 */
/**
 * Removes a broker from the ISR. If it has lost records, it is not eligible either. If it may have lost all, it is not even the last
 * leader any more, unless nobody else has a replica.
 */
export function withoutReplica(state: Replication, brokerId: number, loss: Loss, rules: Rules): Replication {
  const bit = bitOf(state.replicas, brokerId)
  const isr = state.isr & ~bit
  const below = countOf(isr) < minIsrOf(state, rules)
  const joinsElr = (state.isr & bit) !== 0 && below && loss === 'none'
  let elr = below ? state.elr : 0
  if (joinsElr) elr |= bit
  if (loss !== 'none') elr &= ~bit

  const others = state.replicas.filter(
    id => id !== brokerId && ((state.reassignment?.adding ?? 0) & bitOf(state.replicas, id)) === 0,
  )
  const isForgotten = loss === 'all' && others.length > 0 && state.replicas.includes(brokerId)
  const keep = (id: number | null): number | null => (isForgotten && id === brokerId ? null : id)

  const left = {
    ...state,
    isr,
    elr,
    leader: keep(state.leader),
    lastKnownLeader: keep(state.lastKnownLeader),
  }
  return settle(left, rules)
}

/** The ISR commits without the other replicas if it has enough members. None of these is eligible then. */
function withElrInForce(state: Replication, rules: Rules): Replication {
  return state.elr === 0 || countOf(state.isr) < minIsrOf(state, rules) ? state : { ...state, elr: 0 }
}

/** Applies the rules after any change: elects a leader, ends moves that are done, and replaces draining leaders. */
export function settle(state: Replication, rules: Rules): Replication {
  const led = elect(state, rules)
  const moved = withMoveDone(led)
  return yieldLeadership(moved === led ? led : elect(withElrInForce(moved, rules), rules), rules)
}

/** A draining leader hands over as soon as another member of the ISR can lead. */
function yieldLeadership(state: Replication, rules: Rules): Replication {
  if (state.leader === null || !rules.isDraining(state.leader)) return state
  const next = firstIn(state.replicas, state.isr, rules)
  return next === null || rules.isDraining(next) ? state : { ...state, leader: next }
}

/**
 * Keeps the leader while it is valid. Otherwise takes one from the ISR; then from the ELR; then, if both are empty, the last
 * leader; then any active replica, if unclean elections are allowed.
 */
function elect(state: Replication, rules: Rules): Replication {
  const { replicas, leader, isr, elr } = state
  const inIsr = firstIn(replicas, isr, rules)
  if (leader !== null && (isr & bitOf(replicas, leader)) !== 0 && rules.isActive(leader)) return state
  if (inIsr !== null) return { ...state, leader: inIsr, lastKnownLeader: null }

  const inElr = isr === 0 ? firstIn(replicas, elr, rules) : null
  if (inElr !== null)
    return ledAlone(state, inElr, minIsrOf(state, rules) > 1 ? elr & ~bitOf(replicas, inElr) : 0)

  const last = leader ?? state.lastKnownLeader
  if (isr === 0 && elr === 0 && last !== null && replicas.includes(last) && rules.isActive(last))
    return ledAlone(state, last, 0)

  // A replica that is just being added has no records yet: with it as leader, all records would be lost, not only some.
  const anyone = rules.unclean ? firstIn(replicas, ~(state.reassignment?.adding ?? 0), rules) : null
  if (anyone !== null) return ledAlone(state, anyone, 0)
  return { ...state, leader: null, lastKnownLeader: last }
}

function ledAlone(state: Replication, leader: number, elr: number): Replication {
  return { ...state, leader, isr: bitOf(state.replicas, leader), elr, lastKnownLeader: null }
}

/** Returns the first replica that may lead, in replica order. Takes a draining one only if there is no other. */
function firstIn(
  replicas: readonly number[],
  mask: number,
  { isActive, isDraining }: Pick<Rules, 'isActive' | 'isDraining'>,
): number | null {
  let draining: number | null = null
  for (let i = 0; i < replicas.length; i++) {
    const id = replicas[i]!
    if ((mask & (1 << i)) === 0 || !isActive(id)) continue
    if (!isDraining(id)) return id
    draining ??= id
  }
  return draining
}
