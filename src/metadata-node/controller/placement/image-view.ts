import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { BrokerLoad, PlacementView } from './view.ts'
import { unavailabilityOf, weightsOf } from './weights.ts'

/**
 * Returns the resources of a broker, as far as they are known now. The image has those it registered with. The controller, which
 * alone decides where replicas lie, has newer ones from heartbeats. Its decisions are in the commands, so nodes that know less
 * apply them alike.
 */
export type ResourcesOf = (broker: Broker) => Broker['resources']

export const asRegistered: ResourcesOf = ({ resources }) => resources

/** Copies what placement decisions need. It takes a few milliseconds for a million partitions. */
export function placementView(image: Image, resourcesOf = asRegistered): PlacementView {
  const targets = new Map<number, readonly number[]>()
  for (const [row, { target }] of image.moves) targets.set(row, target)
  const held = image.captureReplicas()
  return {
    brokers: brokerLoads(image, resourcesOf),
    topics: image.captureTopics(),
    replicas: row => targets.get(row) ?? held.at(row),
    holds: held.rowsWith,
    isReassigning: row => targets.has(row),
  }
}

/** Returns the brokers alone: new partitions need no more. The cost grows with the number of different replica lists, not with partitions. */
export function brokerLoads(image: Image, resourcesOf = asRegistered): BrokerLoad[] {
  const brokers = brokersNow(image, resourcesOf)
  const weights = weightsOf(brokers)
  const counts = countsOf(image)
  return brokers.map((broker, i) => ({
    brokerId: broker.brokerId,
    rack: broker.rack,
    hostId: broker.hostId,
    weight: weights[i]!,
    replicas: counts.get(broker.brokerId)?.replicas ?? 0,
    leaders: counts.get(broker.brokerId)?.leaders ?? 0,
    unavailable: unavailabilityOf(broker),
  }))
}

/** Returns the replicas of each partition of a topic; while it is being reassigned, those that it will have. */
export function plannedLists(image: Image, { rows }: Topic): (readonly number[])[] {
  return rows.map(row => image.moves.of(row)?.target ?? image.partition(row).replicas)
}

/** Returns the state of brokers that decides where replicas may lie and is not in the image. Equal texts mean equal decisions. */
export function placementInputs(image: Image, resourcesOf: ResourcesOf): string {
  const brokers = brokersNow(image, resourcesOf)
  const weights = weightsOf(brokers)
  return brokers.map((broker, i) => `${broker.brokerId} ${weights[i]} ${unavailabilityOf(broker)}`).join()
}

function brokersNow(image: Image, resourcesOf: ResourcesOf): Broker[] {
  return image.brokers().map(broker => ({ ...broker, resources: resourcesOf(broker) }))
}

type Counts = { replicas: number; leaders: number }

function countsOf(image: Image): Map<number, Counts> {
  const counts = new Map<number, Counts>()
  for (const held of image.replicaLists()) if (held !== null) count(counts, held[0], held[1])
  for (const [row, { target }] of image.moves) {
    count(counts, image.partition(row).replicas, -1)
    count(counts, target, 1)
  }
  return counts
}

function count(counts: Map<number, Counts>, replicas: readonly number[], partitions: number): void {
  for (const [position, brokerId] of replicas.entries()) {
    const found = counts.get(brokerId) ?? { replicas: 0, leaders: 0 }
    counts.set(brokerId, found)
    found.replicas += partitions
    if (position === 0) found.leaders += partitions
  }
}
