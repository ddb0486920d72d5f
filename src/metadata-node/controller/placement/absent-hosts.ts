import { countHosts, hostIdOf } from '../../../shared/base/hosts.ts'
import { type PlacementRequest, placePartitions } from './place-partitions.ts'
import type { BrokerLoad } from './view.ts'

/**
 * Places partitions like {@link placePartitions}, also if too few hosts take replicas now. Each partition then gets a replica on
 * all of those, and the rest on hosts that are down or drained, which copy it when they are back. They come last in its list,
 * so the preferred leader is a broker that runs. `brokers` has none that is being decommissioned.
 */
export function placeWithAbsentHosts(brokers: readonly BrokerLoad[], request: PlacementRequest): number[][] {
  const takers = brokers.filter(({ unavailable }) => unavailable === null)
  const present = new Set(takers.map(hostIdOf))
  const absent = brokers.filter(
    broker => broker.unavailable !== 'DISK_FULL' && !present.has(hostIdOf(broker)),
  )
  const missing = request.replicationFactor - present.size
  if (missing <= 0 || present.size === 0 || countHosts(absent) < missing)
    return placePartitions({ brokers }, request)

  const loads = new Map(absent.map(broker => [broker, broker.replicas]))
  const rackOf = new Map(brokers.map(({ brokerId, rack }) => [brokerId, rack]))
  return placePartitions({ brokers }, { ...request, replicationFactor: present.size }).map(list => {
    for (let left = absent; list.length < request.replicationFactor;) {
      const inRack = ({ rack }: BrokerLoad): number => list.filter(id => rackOf.get(id) === rack).length
      const [best] = left.toSorted((a, b) => inRack(a) - inRack(b) || loads.get(a)! - loads.get(b)!)
      list.push(best!.brokerId)
      loads.set(best!, loads.get(best!)! + 1)
      left = left.filter(other => hostIdOf(other) !== hostIdOf(best!))
    }
    return list
  })
}
