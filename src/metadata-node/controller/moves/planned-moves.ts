// A rebalance carries out the plan that was shown. The metadata has the moves that are still to begin, so any controller can go on.

import type { StoredPlan } from '../../../shared/metadata/cluster-row.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { ReplicaMove } from '../placement/decommission.ts'
import type { RebalancePlan } from '../placement/rebalance.ts'

export function storedPlanOf(image: Image, { moves, complete }: RebalancePlan): StoredPlan {
  return {
    moves: moves.flatMap(({ topic, partition, from, to }) => {
      const id = image.topic(topic)?.id
      return id === undefined ? [] : [[id, partition, from, to] as const]
    }),
    isWhole: complete,
  }
}

/**
 * Returns the moves of a plan that have not begun, and are still to. One is dropped if something else has moved its partition, or if a broker
 * that was to get a replica is leaving: it is removed, decommissioned, or one of those that stay `away`.
 */
export function movesLeftOf(image: Image, plan: StoredPlan, away: ReadonlySet<number>): ReplicaMove[] {
  function isLeaving(brokerId: number): boolean {
    const broker = image.broker(brokerId)
    return broker === undefined || broker.drain?.mode === 'DECOMMISSION' || away.has(brokerId)
  }
  return plan.moves.flatMap(([topicId, partition, from, to]) => {
    const topic = image.topicById(topicId)
    if (topic === undefined) return []
    const { replicas, reassignment } = image.partition(topic.rows[partition]!)
    const isLeft = reassignment === null && replicas.join() === from.join()
    return isLeft && !addedBy({ from, to }).some(isLeaving)
      ? [{ topic: topic.name, partition, from, to }]
      : []
  })
}

export function addedBy({ from, to }: Pick<ReplicaMove, 'from' | 'to'>): number[] {
  return to.filter(brokerId => !from.includes(brokerId))
}
