import type { Change } from '../change.ts'
import type { StoredPlan } from '../cluster-row.ts'
import type { Decision, Moment } from '../decision.ts'
import { REBALANCES_KEEP_THEIR_PLAN, supports } from '../features.ts'
import type { Image } from '../image.ts'

/** Asks to even out the load from now on. `wanted` is false: the load is even, or an operator takes the request back. */
export type RebalanceCommand = {
  readonly type: 'RebalanceCommand'
  readonly time: number
  readonly wanted: boolean
  /** It takes the place of the plan of a rebalance that is under way. Null: the controller plans from now on. */
  readonly plan?: StoredPlan | null
}

export function decide(image: Image, command: RebalanceCommand, { time }: Moment): Decision {
  const { cluster } = image
  const { wanted } = command
  const plan = wanted && supports(cluster, REBALANCES_KEEP_THEIR_PLAN) ? command.plan : undefined
  if (wanted === (cluster.rebalance !== null) && plan === undefined) return { changes: [] }
  const rebalance = wanted ? { since: cluster.rebalance?.since ?? time, ...(plan && { plan }) } : null
  return { changes: [{ kind: 'clusterSet', cluster: { ...cluster, rebalance } }] }
}

/** A stored plan moves a partition once, and none that something else has moved. Or it would undo what an operator has done meanwhile. */
export function withoutMovesOf(image: Image, changes: readonly Change[]): Change[] {
  const { cluster } = image
  const { rebalance } = cluster
  if (rebalance?.plan === undefined) return []
  const rows = new Set(changes.flatMap(change => (change.kind === 'partitionChanged' ? [change.row] : [])))
  const moves = rebalance.plan.moves.filter(
    ([topicId, partition]) => !rows.has(image.topicById(topicId)?.rows[partition] ?? -1),
  )
  if (moves.length === rebalance.plan.moves.length) return []
  return [
    {
      kind: 'clusterSet',
      cluster: { ...cluster, rebalance: { ...rebalance, plan: { ...rebalance.plan, moves } } },
    },
  ]
}
