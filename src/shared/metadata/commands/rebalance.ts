import type { Decision, Moment } from '../decision.ts'
import type { Image } from '../image.ts'

/** Asks to even out the load from now on. `wanted` is false: the load is even, or an operator takes the request back. */
export type RebalanceCommand = {
  readonly type: 'RebalanceCommand'
  readonly time: number
  readonly wanted: boolean
}

export function decide(image: Image, { wanted }: RebalanceCommand, { time }: Moment): Decision {
  const { cluster } = image
  if (wanted === (cluster.rebalance !== null)) return { changes: [] }
  return {
    changes: [{ kind: 'clusterSet', cluster: { ...cluster, rebalance: wanted ? { since: time } : null } }],
  }
}
