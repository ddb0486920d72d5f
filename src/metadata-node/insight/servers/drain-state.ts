// How far a drain or a decommission is, and whether its broker can be stopped now.

import type { DrainState } from 'dmq-wire/rest/texts/drain-text'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { type DrainProgress, drainProgress, isCopiedAway } from '../../controller/moves/drain-progress.ts'
import { asRegistered, type ResourcesOf } from '../../controller/placement/image-view.ts'
import { type Harm, recordsAtStake } from './records-at-stake.ts'

/** What only the controller knows. `late`: the brokers whose heartbeats are. */
export type Heard = { readonly late: readonly number[]; readonly resourcesOf: ResourcesOf }
export const NOTHING_HEARD: Heard = { late: [], resourcesOf: asRegistered }

/** The partitions that would lose their leader, or refuse writes with acks=all. `always`: those of them that no other replica can help. */
export type Needed = { readonly count: number; readonly always: number; readonly first: readonly string[] }
export type DrainReport = Omit<DrainProgress, 'isStuck'> & {
  readonly state: DrainState | null
  readonly neededBy: Needed
}

export function drainReport(
  image: Image,
  broker: Broker,
  { late, resourcesOf } = NOTHING_HEARD,
): DrainReport {
  const { isStuck, ...progress } = drainProgress(image, broker, resourcesOf)
  const { passing, lasting } = recordsAtStake(image, late, 'broker').get(broker.brokerId)!
  const countOf = ({ leaderless, underMinIsr }: Harm): number => leaderless.count + underMinIsr.count
  const first = [passing, lasting]
    .flatMap(({ leaderless, underMinIsr }) => [...leaderless.rows, ...underMinIsr.rows])
    .map(row => image.named(row))
    .map(({ topic, partition }) => `${topic.name}-${partition.id}`)
  const neededBy = { count: countOf(passing) + countOf(lasting), always: countOf(lasting), first }
  const state = progress.done ? (neededBy.count > 0 ? 'NEEDED' : 'DONE') : isStuck ? 'STUCK' : 'UNDER_WAY'
  return { ...progress, state: progress.mode && state, neededBy }
}

const known = new WeakMap<Image, { readonly key: string; readonly states: Map<number, DrainState> }>()

/** The state alone, for a broker that is drained or decommissioned. Lists ask for it each second. */
export function drainStateOf(image: Image, broker: Broker, heard: Heard): DrainState {
  if (broker.drain?.mode === 'DECOMMISSION' && isCopiedAway(image, broker.brokerId)) return 'UNDER_WAY'
  const key = `${image.version}:${heard.late.join()}`
  if (known.get(image)?.key !== key) known.set(image, { key, states: new Map() })
  return known
    .get(image)!
    .states.getOrInsertComputed(broker.brokerId, () => drainReport(image, broker, heard).state!)
}
