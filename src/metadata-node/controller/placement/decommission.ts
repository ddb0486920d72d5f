import { REPLICATION_FACTOR_MAX } from '../../../shared/metadata/replication.ts'
import { type Obstacle, type Replacement, Replacements, reassigning, waiting } from './replacement.ts'
import type { PlacementView } from './view.ts'

export type ReplicaMove = {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
}

export type StuckReplica = { readonly topic: string; readonly partition: number; readonly obstacle: Obstacle }

export type DecommissionPlan = {
  /** Moves that can begin now, at most as many as were asked for. */
  readonly moves: readonly ReplicaMove[]
  /** Replicas that cannot be moved now, among those that were looked at to find the moves. The limit of the moves holds here too. */
  readonly stuck: readonly StuckReplica[]
  /** Number of all such replicas, listed or not. */
  readonly stuckCount: number
  /** Replicas that are on their way already. */
  readonly moving: number
  /** All replicas that are still on the broker. */
  readonly left: number
}

/** Brokers that stay away, and whether a move of a row could end without them. */
export type Absent = {
  readonly brokers: ReadonlySet<number>
  couldEnd(row: number, to: readonly number[]): boolean
}

const NOBODY: Absent = { brokers: new Set(), couldEnd: () => true }

const REPLICAS_PER_STEP = 1_000

/** Runs {@link decommissionSteps} in one go: for few moves. */
export function planDecommission(...of: Parameters<typeof decommissionSteps>): DecommissionPlan {
  const steps = decommissionSteps(...of)
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}

/**
 * Plans how the replicas of a broker leave it, `limit` at a time, topic by topic. The same move also replaces other brokers
 * of the list that stay away: in separate moves, the first might wait for the next for ever.
 */
export function* decommissionSteps(
  view: PlacementView,
  brokerId: number,
  limit: number,
  absent = NOBODY,
): Generator<void, DecommissionPlan> {
  const replacements = new Replacements({ brokers: withoutNewReplicas(view, brokerId) })
  const registered = new Set(view.brokers.map(broker => broker.brokerId))
  const moves: ReplicaMove[] = []
  const stuck: StuckReplica[] = []
  let stuckCount = 0
  let moving = 0
  let left = 0
  let begun: string | null = null

  for (const { topic, rows, partition, row } of replicasOn(view, brokerId)) {
    if (++left % REPLICAS_PER_STEP === 0) yield
    const from = view.replicas(row)
    if (!from.includes(brokerId)) moving += 1
    else if (moves.length < limit || view.isReassigning(row)) {
      if (topic !== begun) {
        const lists = rows.map(each => view.replicas(each))
        replacements.beginTopic(
          lists,
          lists.reduce((sum, { length }) => sum + length, 0),
        )
        begun = topic
      }
      const others = from.filter(id => id !== brokerId)
      // Removed brokers leave together with this one: no list may name them any more.
      const gone = [brokerId, ...others.filter(id => !registered.has(id))]
      const away = others.filter(id => registered.has(id) && absent.brokers.has(id))
      const found = view.isReassigning(row)
        ? reassigning(from)
        : ending(row, replaceMore(replacements, replacements.replaceAll(from, gone), gone, away), absent)
      if ('replicas' in found) moves.push({ topic, partition, from, to: found.replicas })
      else if (++stuckCount <= limit) stuck.push({ topic, partition, obstacle: found.obstacle })
    }
  }

  return { moves, stuck, stuckCount, moving, left }
}

/**
 * Also replaces the brokers in `away`. Stops when no broker can take over, or when old and new replicas together would
 * exceed REPLICATION_FACTOR_MAX.
 */
function replaceMore(
  replacements: Replacements,
  begun: Replacement,
  gone: readonly number[],
  away: readonly number[],
): Replacement {
  if ('obstacle' in begun) return begun
  const spare = REPLICATION_FACTOR_MAX - begun.replicas.length - gone.length
  let { replicas } = begun
  for (const brokerId of away.slice(0, Math.max(0, spare))) {
    const found = replacements.replace(replicas, brokerId)
    if ('obstacle' in found) break
    replicas = found.replicas
  }
  return { replicas }
}

/** Refuses a move that could not end: it would hold up others and help nobody. */
function ending(row: number, found: Replacement, absent: Absent): Replacement {
  if ('obstacle' in found || absent.couldEnd(row, found.replicas)) return found
  return waiting(found.replicas)
}

/** Keeps new replicas off the leaving broker, even before it is known to drain. */
function withoutNewReplicas({ brokers }: PlacementView, leaving: number): PlacementView['brokers'] {
  return brokers.map(broker =>
    broker.brokerId === leaving ? { ...broker, unavailable: broker.unavailable ?? 'DRAINING' } : broker,
  )
}

function* replicasOn(view: PlacementView, brokerId: number) {
  const isHeld = view.holds(brokerId)
  for (const { name, rows } of view.topics)
    for (let partition = 0; partition < rows.length; partition++)
      if (isHeld(rows[partition]!)) yield { topic: name, rows, partition, row: rows[partition]! }
}
