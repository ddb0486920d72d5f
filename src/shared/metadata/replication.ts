import {
  bitOf,
  countOf,
  type Electorate,
  elrUnder,
  firstIn,
  Leadership,
  type Loss,
  NOBODY,
} from './leadership.ts'
import { type MinIsrSetting, requiredIsr } from './min-isr.ts'
import { originalReplicas, withMoveDone } from './reassignment.ts'

export { bitOf, countOf, type Loss }

/**
 * Leadership and ISR of one partition: pure rules, computed when a command is applied, so that every node comes to the
 * same result from the same image. They are Kafka's rules with eligible leader replicas (KIP-966) always on.
 *
 * Sets of replicas are bit masks over the replica list: bit i stands for `replicas[i]`.
 *
 * Invariants:
 * 1. `isr` and `elr` are disjoint.
 * 2. No replica on a broker that is not active is in `isr`; `isr` may be empty.
 * 3. The leader is in `isr`, or there is none (null).
 */
export type Replication = {
  /** Preferred leader first. During a move: the replicas from before, then those that are added. */
  readonly replicas: readonly number[]
  readonly reassignment: Reassignment | null
  readonly leader: number | null
  readonly isr: number
  /** Replicas that left the ISR holding every committed record, while the ISR was below its minimum. */
  readonly elr: number
  /** Last leader, while there is no leader. It counts only when ISR and ELR are both empty. */
  readonly lastKnownLeader: number | null
}

/** Move of a partition's replicas (KIP-455), with its cause. */
export type Reassignment = {
  /** Replica list at the end of the move. */
  readonly target: readonly number[]
  /** Members of `replicas` that the move adds. */
  readonly adding: number
  readonly cause: ReassignmentCause
  /** Start of the move. While it waits: the time of the request. */
  readonly startedAt: number
  /** Set while the move waits for others to end. The partition itself is unchanged until the move begins. */
  readonly waiting?: true
}
export type ReassignmentCause = 'MANUAL' | 'DECOMMISSION' | 'REBALANCE' | 'RECOVERY'

/** Replicas per partition: more than anybody wants, and few enough for a mask in 31 bits. */
export const REPLICATION_FACTOR_MAX = 30

export type Rules = {
  readonly minIsr: MinIsrSetting
  readonly unclean: boolean
  readonly isActive: (brokerId: number) => boolean
  /** Returns whether the broker is draining: it leads only what no other broker can lead. */
  readonly isDraining: (brokerId: number) => boolean
}

/** Returns a new partition. Every active replica is in sync, since there are no records yet. */
export function newReplication(
  replicas: readonly number[],
  rules: Pick<Rules, 'isActive' | 'isDraining'>,
): Replication {
  const isr = maskOf(replicas, rules.isActive)
  const first = firstIn(isr, { replicas, active: isr, staying: isr & ~maskOf(replicas, rules.isDraining) })
  return {
    replicas,
    reassignment: null,
    leader: first === NOBODY ? null : first,
    isr,
    elr: 0,
    lastKnownLeader: null,
  }
}

/** Takes a broker out of the ISR. */
export function withoutReplica(state: Replication, brokerId: number, loss: Loss, rules: Rules): Replication {
  const leadership = leadershipOf(state)
  const { replicas, reassignment } = state
  const electorate = { replicas, adding: reassignment?.adding ?? 0, minIsr: minIsrOf(state, rules) }
  leadership.leave(bitOf(replicas, brokerId), loss, electorate)
  return settle(withLeadership(state, leadership), rules)
}

/** Applies changed rules. If the ISR suffices now, it commits without the other replicas, and these are no longer eligible. */
export function underRules(state: Replication, rules: Rules): Replication {
  return settle(withElrInForce(state, rules), rules)
}

/** Empties the ELR if the ISR has enough members: it commits without the others then, and none of them is eligible. */
function withElrInForce(state: Replication, rules: Rules): Replication {
  const elr = elrUnder(state.isr, state, minIsrOf(state, rules))
  return elr === state.elr ? state : { ...state, elr }
}

/** Returns how many members the ISR must have for a write to be acknowledged. Replicas that are just being added do not count. */
export function minIsrOf(state: Replication, { minIsr }: Pick<Rules, 'minIsr'>): number {
  return requiredIsr(minIsr, originalReplicas(state).length)
}

/** Applies the rules to a state that has changed: elects a leader, ends a move that is done, and takes the leadership from draining brokers. */
export function settle(state: Replication, rules: Rules): Replication {
  const led = elect(state, rules)
  const moved = withMoveDone(led)
  const settled = moved === led ? led : elect(withElrInForce(moved, rules), rules)
  const leadership = leadershipOf(settled)
  leadership.yieldIfDraining(electorateOf(settled, rules))
  return withLeadership(settled, leadership)
}

export function elect(state: Replication, rules: Rules): Replication {
  const leadership = leadershipOf(state)
  leadership.elect(electorateOf(state, rules))
  return withLeadership(state, leadership)
}

/**
 * Makes a live replica the leader, whatever records it lacks: an operator gives these up. `wanted`: the one that lacks least; null: nobody knows. Replicas
 * that are just being added come last.
 */
export function electAnyone(state: Replication, rules: Rules, wanted: number | null = null): Replication {
  const best = leadershipOf(state)
  if (wanted !== null && best.electOnly(wanted, electorateOf(state, rules)))
    return settle(withLeadership(state, best), rules)
  const elected = settle(state, { ...rules, unclean: true })
  if (elected.leader !== null) return elected
  const leadership = leadershipOf(state)
  const isLed = leadership.electAnyone(electorateOf(state, rules))
  return isLed ? settle(withLeadership(state, leadership), rules) : elected
}

function electorateOf(state: Replication, rules: Rules): Electorate {
  const { replicas, reassignment } = state
  const active = maskOf(replicas, rules.isActive)
  return {
    replicas,
    active,
    staying: active & ~maskOf(replicas, rules.isDraining),
    adding: reassignment?.adding ?? 0,
    minIsr: minIsrOf(state, rules),
    unclean: rules.unclean,
  }
}

function leadershipOf({ leader, isr, elr, lastKnownLeader }: Replication): Leadership {
  const leadership = new Leadership()
  leadership.leader = leader ?? NOBODY
  leadership.isr = isr
  leadership.elr = elr
  leadership.lastKnownLeader = lastKnownLeader ?? NOBODY
  return leadership
}

/** Returns the same object if nothing changed. */
function withLeadership(state: Replication, leadership: Leadership): Replication {
  const { isr, elr } = leadership
  const leader = orNull(leadership.leader)
  const lastKnownLeader = orNull(leadership.lastKnownLeader)
  const isSame = isr === state.isr && elr === state.elr && leader === state.leader
  if (isSame && lastKnownLeader === state.lastKnownLeader) return state
  return { ...state, leader, isr, elr, lastKnownLeader }
}

function orNull(brokerId: number): number | null {
  return brokerId === NOBODY ? null : brokerId
}

export function maskOf(replicas: readonly number[], member: (brokerId: number) => boolean): number {
  let mask = 0
  for (let i = 0; i < replicas.length; i++) if (member(replicas[i]!)) mask |= 1 << i
  return mask
}

export function membersOf(replicas: readonly number[], mask: number): number[] {
  return replicas.filter((_, i) => (mask & (1 << i)) !== 0)
}

export function sameReplication(a: Replication, b: Replication): boolean {
  return (
    a.leader === b.leader &&
    a.isr === b.isr &&
    a.elr === b.elr &&
    a.lastKnownLeader === b.lastKnownLeader &&
    a.reassignment === b.reassignment &&
    a.replicas === b.replicas
  )
}
