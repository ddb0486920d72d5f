import { type Deal, dealLists } from './deal-lists.ts'
import { scatter } from './scatter.ts'

/**
 * Returns replica lists in which no host occurs twice. Each host is dealt the quotas of its brokers together, and hands
 * its places on to them. `members`: the brokers of each host.
 */
export function dealInHosts(deal: Deal, members: readonly (readonly number[])[]): number[][] {
  if (members.length === deal.replicas.length) return dealLists(deal)
  const summed = (quotas: Int32Array): Int32Array =>
    Int32Array.from(members, brokers => brokers.reduce((sum, broker) => sum + quotas[broker]!, 0))
  const lists = dealLists({
    ...deal,
    racks: Int32Array.from(members, ([first]) => deal.racks[first!]!),
    replicas: summed(deal.replicas),
    leaders: summed(deal.leaders),
  })

  const leading = Int32Array.from(deal.leaders)
  const following = deal.replicas.map((count, broker) => count - deal.leaders[broker]!)
  return lists.map((hosts, partition) =>
    hosts.map((host, position) =>
      takePlace(members[host]!, position === 0 ? leading : following, scatter(deal.seed + host, partition)),
    ),
  )
}

/** Takes from the broker with the most left. `turn` decides between equals, so that the same brokers do not always meet. */
function takePlace(brokers: readonly number[], left: Int32Array, turn: number): number {
  let best = brokers[turn % brokers.length]!
  for (const broker of brokers) if (left[broker]! > left[best]!) best = broker
  left[best]! -= 1
  return best
}
