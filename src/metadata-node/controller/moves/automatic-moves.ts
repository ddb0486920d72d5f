import { DmqError, remedied } from 'dmq-wire/base/errors'
import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { inSteps } from '../../../shared/io/in-steps.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { StoredPlan } from '../../../shared/metadata/cluster-row.ts'
import {
  giveUpFault,
  movesAreRedirected,
  type ReplicasChange,
} from '../../../shared/metadata/commands/alter-replicas.ts'
import { REBALANCE_IS_KEPT, REBALANCES_KEEP_THEIR_PLAN, supports } from '../../../shared/metadata/features.ts'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import { removingReplicas } from '../../../shared/metadata/reassignment.ts'
import type { ReassignmentCause } from '../../../shared/metadata/replication.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { PARTITIONS_PER_COMMAND } from '../in-parts.ts'
import { type Absent, planDecommission, type ReplicaMove } from '../placement/decommission.ts'
import { brokerLoads, placementInputs, placementView, type ResourcesOf } from '../placement/image-view.ts'
import { type RebalancePlan, rebalanceSteps } from '../placement/rebalance.ts'
import { Replacements } from '../placement/replacement.ts'
import type { PlacementView } from '../placement/view.ts'
import { ownWrite, type Proposer, type Write } from '../proposer.ts'
import { absence, canComplete } from './can-complete.ts'
import type { MoveThrottle } from './move-throttle.ts'
import { addedBy, movesLeftOf, storedPlanOf } from './planned-moves.ts'
import { changeOf } from './replica-moves.ts'
import { WaitingMoves } from './waiting-moves.ts'

export type AutomaticMoveOptions = {
  /** A broker that is OFFLINE for longer has its replicas rebuilt on others; 0: never. */
  readonly recoveryDelayMs: number
}

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly clock: Clock
  readonly resourcesOf: ResourcesOf
  readonly throttle: MoveThrottle
}
type Leaving = { readonly brokerId: number; readonly cause: 'RECOVERY' | 'DECOMMISSION' }
type Planned = { readonly cause: ReassignmentCause; readonly changes: readonly ReplicasChange[] }

const TICK_MS = 1_000

/**
 * Moves that the controller makes by itself, a few at a time: replicas of brokers that stay away are rebuilt elsewhere (and
 * the move is given up when they return in time), brokers that are decommissioned give theirs away, and a rebalance that was
 * asked for is carried out. Moves that have begun are in the image, so a new controller goes on with them.
 * From level 2 of `metadata.version` on, it also goes on with the rebalance as a whole.
 */
export class AutomaticMoves {
  readonly #options: AutomaticMoveOptions
  readonly #parts: Parts
  readonly #waiting: WaitingMoves
  /** Start of a rebalance that the image cannot keep, in epoch milliseconds. */
  #rebalancingSince: number | null = null
  /** Last states in which there was nothing to do, each with its metadata version. */
  readonly #idle = { urgent: '', planned: '' }
  #timer: Timer
  #ended = false

  constructor(options: AutomaticMoveOptions, parts: Parts) {
    this.#options = options
    this.#parts = parts
    this.#waiting = new WaitingMoves(parts)
    this.#timer = parts.clock.timer(TICK_MS, () => void this.#tick())
  }

  end(): void {
    this.#ended = true
    this.#timer.cancel()
  }

  /** Begins to even out the load by this plan. Without one, or below the level that stores it, the moves are planned as they begin. */
  async rebalance(write: Write, plan?: RebalancePlan): Promise<void> {
    const { image } = this.#parts.metadata
    const isStored = plan !== undefined && supports(image.cluster, REBALANCES_KEEP_THEIR_PLAN)
    await this.#wantRebalance(true, write, isStored ? storedPlanOf(image, plan) : undefined)
  }

  /** Moves that were begun go on; no others follow. Throws NO_REASSIGNMENT_IN_PROGRESS where there is none. */
  async stopRebalance(write: Write): Promise<void> {
    await this.#wantRebalance(false, write)
  }

  /** Saves, for the idempotency key of a request, that there was nothing to do: the load is even, or being evened out. */
  async noteNothingToDo(write: Write): Promise<void> {
    const command = { type: 'RebalanceCommand', wanted: this.isRebalancing } as const
    if (this.rebalanceIsKept) await this.#parts.proposer.submit(write, () => command)
  }

  async #wantRebalance(wanted: boolean, write: Write, plan?: StoredPlan | null): Promise<void> {
    const decide = () => {
      if (!wanted && !this.isRebalancing)
        throw new DmqError(
          'NO_REASSIGNMENT_IN_PROGRESS',
          ...remedied(
            'no rebalance is under way.',
            'GET /api/v1/metadata/reassignments lists the moves there are.',
          ),
        )
      return { type: 'RebalanceCommand', wanted, ...(plan !== undefined && { plan }) } as const
    }

    if (this.rebalanceIsKept) await this.#parts.proposer.submit(write, decide)
    // The log does not have this rebalance, so a repeat of a keyed write cannot be recognised: every keyed write is taken for one.
    else if (write.idempotency === undefined) decide()

    // A rebalance that began before the level was raised ends as well.
    if (!wanted) this.#rebalancingSince = null
    else if (!this.rebalanceIsKept) this.#rebalancingSince ??= this.#parts.proposer.now()
  }

  /** True if a rebalance would outlive this controller. */
  get rebalanceIsKept(): boolean {
    return supports(this.#parts.metadata.image.cluster, REBALANCE_IS_KEPT)
  }

  /** Start of the rebalance in epoch milliseconds; null: none is under way. */
  get rebalancingSince(): number | null {
    return this.#parts.metadata.image.cluster.rebalance?.since ?? this.#rebalancingSince
  }

  get isRebalancing(): boolean {
    return this.rebalancingSince !== null
  }

  /** Partitions that a rebalance moves now. */
  get rebalanceMoves(): number {
    return this.#parts.metadata.image.movesFor('REBALANCE').length
  }

  /** The moves of its plan that have not begun. */
  get rebalanceLeft(): ReplicaMove[] {
    const { image } = this.#parts.metadata
    const plan = image.cluster.rebalance?.plan
    return plan === undefined ? [] : movesLeftOf(image, plan, this.#awayIds())
  }

  /** The brokers that are to get replicas by its plan, and take none now. */
  get rebalanceWaitsFor(): { readonly brokerId: number; readonly reason: string }[] {
    const { metadata, resourcesOf } = this.#parts
    const wanted = new Set(this.rebalanceLeft.flatMap(addedBy))
    return brokerLoads(metadata.image, resourcesOf).flatMap(({ brokerId, unavailable }) =>
      unavailable !== null && wanted.has(brokerId) ? [{ brokerId, reason: unavailable }] : [],
    )
  }

  async #tick(): Promise<void> {
    try {
      await this.#giveUpForReturned()
      await this.#giveUpForLost()
      await this.#redirectForLost()

      // Partitions that have lost a replica come first: one more loss may cost all their records. Then come moves that operators wait for.
      const lost = this.#lost()
      const lostIds = new Set(lost.map(({ brokerId }) => brokerId))
      await this.#waiting.beginUrgent(lostIds)
      await this.#moveOn('urgent', lost)
      await this.#waiting.beginNext()
      await this.#moveOn('planned', this.#decommissioned(lostIds))
    } catch {
      // Leadership may be lost meanwhile, or the disk be full: the next tick, or the next controller, looks again.
    }

    if (!this.#ended) this.#timer = this.#parts.clock.timer(TICK_MS, () => void this.#tick())
  }

  /** Gives up recoveries from brokers that came back: these keep the replicas that have not been rebuilt yet. */
  async #giveUpForReturned(): Promise<void> {
    const { image } = this.#parts.metadata
    const returned = image.movesFor('RECOVERY').filter(({ partition }) => {
      const leaving = removingReplicas(partition)
      return leaving.length > 0 && leaving.every(image.isActive)
    })
    await this.#giveUp(returned)
  }

  /** Gives up moves that cannot end without a broker that stays away. They would hold up all others, and are planned again. */
  async #giveUpForLost(): Promise<void> {
    const { image } = this.#parts.metadata
    const away = this.#awayIds()
    if (away.size === 0) return
    const lost = image
      .movesFor('RECOVERY', 'DECOMMISSION', 'REBALANCE')
      .filter(({ partition }) => !canComplete(image, partition, away))
    await this.#giveUp([...lost, ...this.#waitingInVain(away)])
  }

  /**
   * Gives other brokers to moves that cannot end without brokers that stay away. A partition without a leader is left out: there
   * is nothing to copy from.
   */
  async #redirectForLost(): Promise<void> {
    const { image } = this.#parts.metadata
    const away = this.#awayIds()
    if (away.size === 0 || !movesAreRedirected(image)) return

    const stuck = image
      .movesFor('MANUAL', 'RECOVERY', 'DECOMMISSION', 'REBALANCE')
      .filter(({ partition }) => partition.leader !== null && !canComplete(image, partition, away))
    if (stuck.length === 0) return

    const replacements = new Replacements({ brokers: brokerLoads(image, this.#parts.resourcesOf) })
    const changes = stuck.flatMap(move => {
      const { target } = move.partition.reassignment!
      const to = replacements.replaceAll(
        target,
        target.filter(id => away.has(id)),
      )
      return 'obstacle' in to ? [] : [changeOf(move, to.replicas)]
    })
    if (changes.length > 0) await this.#alter({ cause: 'RECOVERY', changes })
  }

  /** Returns waiting moves of operators that could not end while brokers are away. Lost replicas of a partition are not rebuilt while it waits. */
  #waitingInVain(away: ReadonlySet<number>): TopicPartition[] {
    const { image } = this.#parts.metadata
    const { couldEnd } = absence(image, away)
    const rows = [...image.moves.waiting].filter(
      ([row, { target }]) => target.some(id => away.has(id)) && !couldEnd(row, target),
    )
    return rows.map(([row]) => image.named(row))
  }

  /** Leaves out the moves whose new replicas are still needed as whole copies. They are looked at again with each tick. */
  async #giveUp(moves: readonly TopicPartition[]): Promise<void> {
    const { image } = this.#parts.metadata
    const changes = moves.flatMap(move => {
      const change = changeOf(move, null)
      return giveUpFault(image, move.partition, change, 'RECOVERY') === null ? [change] : []
    })
    if (changes.length > 0) await this.#alter({ cause: 'RECOVERY', changes })
  }

  /** Begins the next moves. A rebalance has its turn only when no replicas have to leave a broker. */
  async #moveOn(kind: 'urgent' | 'planned', leaving: readonly Leaving[]): Promise<void> {
    const { image } = this.#parts.metadata
    const rebalances = kind === 'planned' && this.isRebalancing
    if (leaving.length === 0 && !rebalances) return
    // The reasons include the state of the brokers: a disk that has space again makes no new metadata version.
    const brokers = placementInputs(image, this.#parts.resourcesOf)
    const away = [...this.#awayIds()].join()
    const reasons = `${image.version} ${leaving.map(({ brokerId }) => brokerId).join()} ${away} ${rebalances} ${brokers}`
    const { free } = this.#parts.throttle.slots()
    if (reasons === this.#idle[kind] || free <= 0) return
    const planned = this.#planLeaving(leaving, free) ?? (rebalances ? await this.#planEven(free) : null)
    if (planned === null || !(await this.#alter(planned))) this.#idle[kind] = reasons
  }

  /** Returns the brokers whose replicas are missing; removed brokers come first. */
  #lost(): Leaving[] {
    const gone = this.#options.recoveryDelayMs > 0 ? unregistered(this.#parts.metadata.image) : []
    return [
      ...gone.map(brokerId => ({ brokerId, cause: 'RECOVERY' }) as const),
      ...this.#away().map(leavingOf),
    ]
  }

  /** Returns the brokers that are to give their replicas away and still have them. */
  #decommissioned(lost: ReadonlySet<number>): Leaving[] {
    const brokers = this.#parts.metadata.image.brokers()
    return brokers
      .filter(({ brokerId, drain }) => drain?.mode === 'DECOMMISSION' && !lost.has(brokerId))
      .map(leavingOf)
  }

  /** Returns the brokers that stay away: OFFLINE for longer than the recovery delay. */
  #away(): Broker[] {
    const { recoveryDelayMs } = this.#options
    if (recoveryDelayMs === 0) return []
    const since = this.#parts.proposer.now() - recoveryDelayMs
    const brokers = this.#parts.metadata.image.brokers()
    return brokers.filter(({ status, statusSince }) => status === 'OFFLINE' && statusSince <= since)
  }

  #awayIds(): ReadonlySet<number> {
    return new Set(this.#away().map(({ brokerId }) => brokerId))
  }

  /** Tells plans which brokers are away, so that no move begins that would be given up at once. */
  #absent(): Absent {
    return absence(this.#parts.metadata.image, this.#awayIds())
  }

  #planLeaving(leaving: readonly Leaving[], free: number): Planned | null {
    const view = this.#view()
    const absent = this.#absent()
    for (const { brokerId, cause } of leaving) {
      const { moves } = planDecommission(view, brokerId, free, absent)
      if (moves.length > 0) return { cause, changes: this.#changesFor(moves, absent) }
    }
    return null
  }

  async #planEven(free: number): Promise<Planned | null> {
    const plan = this.#parts.metadata.image.cluster.rebalance?.plan
    if (plan !== undefined) return this.#nextOf(plan, free)
    const { moves, complete } = await this.planRebalance(free)
    // An operator has begun another meanwhile.
    if (this.#parts.metadata.image.cluster.rebalance?.plan !== undefined) return null
    // The rebalance is done when its last replicas have been copied, not when the last copy has begun.
    if (complete && moves.length === 0 && this.rebalanceMoves === 0)
      await this.stopRebalance(ownWrite('rebalance'))
    // Planning takes time. If the rebalance was stopped meanwhile, nothing begins.
    const changes = this.isRebalancing ? this.#changesFor(moves, this.#absent()) : []
    return changes.length === 0 ? null : { cause: 'REBALANCE', changes }
  }

  /** A move waits while a broker that is to get a replica takes none, as during its restart. */
  async #nextOf({ isWhole }: StoredPlan, free: number): Promise<Planned | null> {
    const left = this.#changesFor(this.rebalanceLeft, this.#absent())
    if (left.length === 0 && this.rebalanceMoves === 0)
      await this.#wantRebalance(!isWhole, ownWrite('rebalance'), isWhole ? undefined : null)
    const closed = this.rebalanceWaitsFor
    const mayBegin = (move: ReplicaMove): boolean => !closed.some(one => addedBy(move).includes(one.brokerId))
    const changes = this.#changesFor(this.rebalanceLeft.filter(mayBegin), this.#absent()).slice(0, free)
    return changes.length === 0 ? null : { cause: 'REBALANCE', changes }
  }

  /** Returns the changes for partitions that are still as they were when the moves were planned, and whose moves could end. */
  #changesFor(moves: readonly ReplicaMove[], absent: Absent): ReplicasChange[] {
    const { image } = this.#parts.metadata
    return moves.flatMap(({ topic: name, partition: id, from, to }) => {
      const topic = image.topic(name)
      if (topic?.rows[id] === undefined) return []
      const row = topic.rows[id]
      const partition = image.partition(row)
      const isAsPlanned = partition.reassignment === null && partition.replicas.join() === from.join()
      return isAsPlanned && absent.couldEnd(row, to) ? [changeOf({ topic, partition }, to)] : []
    })
  }

  #view(): PlacementView {
    return placementView(this.#parts.metadata.image, this.#parts.resourcesOf)
  }

  /** Plans a rebalance. Everything else goes on meanwhile. */
  planRebalance(movesMax: number): Promise<RebalancePlan> {
    return inSteps(rebalanceSteps(this.#view(), { movesMax }), this.#parts.clock)
  }

  /**
   * Proposes as many moves as fit in one command. The rest, and moves that the throttle holds back, are planned again
   * later. Returns whether anything changed.
   */
  async #alter({ cause, changes: all }: Planned): Promise<boolean> {
    const changes = all.slice(0, PARTITIONS_PER_COMMAND)
    const by = ownWrite(cause.toLowerCase())
    const { configured: movesMax } = this.#parts.throttle
    const intent = { type: 'AlterReplicasCommand', cause, changes, movesMax } as const
    const done = await this.#parts.proposer.propose(intent, by)
    return done.changes.length > 0
  }
}

/** Brokers that were removed by force, and still stand in replica lists. */
function unregistered(image: Image): number[] {
  const named = new Set(image.replicaLists().flatMap(held => (held === null ? [] : held[0])))
  return [...named].filter(brokerId => image.broker(brokerId) === undefined).sort((a, b) => a - b)
}

function leavingOf({ brokerId, drain }: Broker): Leaving {
  return { brokerId, cause: drain?.mode === 'DECOMMISSION' ? 'DECOMMISSION' : 'RECOVERY' }
}
