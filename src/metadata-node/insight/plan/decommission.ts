import type { Clock } from '../../../shared/io/clock.ts'
import { inSteps } from '../../../shared/io/in-steps.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { inParts } from '../../controller/in-parts.ts'
import { decommissionSteps, type ReplicaMove } from '../../controller/placement/decommission.ts'
import { placementView, type ResourcesOf } from '../../controller/placement/image-view.ts'
import type { Intent } from '../../controller/proposer.ts'
import type { Some } from './outcome.ts'

export type DecommissionDraft = {
  /** Commands that the controller would propose if it moved everything at the same time. */
  readonly commands: readonly Intent[]
  readonly moves: Some<ReplicaMove>
  readonly stays: Some<Staying>
  /** Replicas that are on their way already. */
  readonly underWay: number
}

type Staying = { readonly topic: string; readonly partition: number; readonly why: string }

/** Maximum of partitions that are planned. The others would go to the same brokers. */
const MOVES_PLANNED = 10_000
const SHOWN = 1_000

/** Returns what a decommission would do to each replica of a broker. The code that plans the real moves decides it. */
export async function decommissionDraft(
  image: Image,
  brokerId: number,
  { resourcesOf, clock }: { readonly resourcesOf: ResourcesOf; readonly clock: Clock },
): Promise<DecommissionDraft> {
  const view = placementView(image, resourcesOf)
  const steps = decommissionSteps(view, brokerId, MOVES_PLANNED)
  const { moves, stuck, stuckCount, moving, left } = await inSteps(steps, clock)

  const changes = moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to }))
  const drain: Intent = { type: 'DrainBrokerCommand', brokerId, mode: 'DECOMMISSION' }
  const move: Intent[] = inParts(changes).map(some => ({
    type: 'AlterReplicasCommand',
    cause: 'DECOMMISSION',
    changes: some,
  }))

  const stays = stuck
    .slice(0, SHOWN)
    .map(({ topic, partition, obstacle }) => ({ topic, partition, why: obstacle.text }))
  return {
    commands: changes.length === 0 ? [drain] : [drain, ...move],
    moves: { count: left - moving - stuckCount, first: moves.slice(0, SHOWN) },
    stays: { count: stuckCount, first: stays },
    underWay: moving,
  }
}
