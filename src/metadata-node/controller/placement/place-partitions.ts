import { counted } from 'dmq-wire/base/counted'
import { DmqError } from 'dmq-wire/base/errors'
import { countHosts } from '../../../shared/base/hosts.ts'
import { dealInHosts } from './deal-in-hosts.ts'
import { hostMembers, hostNumbers } from './host-numbers.ts'
import { type Claims, Quotas } from './quotas.ts'
import { type RackShares, rackNumbers, rackShares, rackSizes } from './racks.ts'
import { TopicShares } from './topic-shares.ts'
import { type BrokerLoad, type PlacementView, unavailableText } from './view.ts'

export type PlacementRequest = {
  readonly partitions: number
  readonly replicationFactor: number
  /** Decides between choices that are equally good. */
  readonly seed: number
  /** Replica lists of the partitions that the topic has already. */
  readonly existing?: readonly (readonly number[])[]
}

/**
 * Returns replica lists for new partitions of one topic. First every broker gets a quota of replicas, and of leaders among
 * them, so that the topic is as even as possible, and within that the cluster. Then the quotas are dealt out, partition
 * by partition. No partition gets two replicas on one host.
 */
export function placePartitions(
  { brokers }: Pick<PlacementView, 'brokers'>,
  request: PlacementRequest,
): number[][] {
  const { partitions, replicationFactor, seed } = request
  const takers = brokers.filter(broker => broker.unavailable === null)
  const hosts = hostNumbers(takers)
  const members = hostMembers(hosts)
  if (members.length < replicationFactor) throw notEnough(brokers, takers, replicationFactor)

  const racks = rackNumbers(takers)
  const shares = rackShares(
    rackSizes(Int32Array.from(members, ([first]) => racks[first!]!)),
    replicationFactor,
  )
  const replicas = replicaQuotas(takers, { racks, hosts }, shares, request)
  const leaders = leaderQuotas(takers, { racks, hosts }, replicas.given, request)

  const lists = dealInHosts(
    {
      racks,
      shares,
      partitions,
      replicationFactor,
      seed,
      replicas: replicas.given,
      rackReplicas: replicas.givenToRack,
      leaders: leaders.given,
    },
    members,
  )
  return lists.map(list => list.map(broker => takers[broker]!.brokerId))
}

function replicaQuotas(
  brokers: readonly BrokerLoad[],
  { racks, hosts }: Pick<Claims, 'racks' | 'hosts'>,
  { least, most }: RackShares,
  { partitions, replicationFactor, seed, existing = [] }: PlacementRequest,
): Quotas {
  const units = partitions * replicationFactor
  const quotas = new Quotas({
    ...claimsOf(brokers, existing.flat(), units),
    racks,
    hosts,
    mostOfHost: partitions,
    seed,
    loads: brokers.map(broker => broker.replicas),
    ties: brokers.map(broker => broker.leaders / broker.weight),
    most: () => partitions,
  })
  for (const [rack, replicas] of least.entries()) quotas.giveToRack(rack, partitions * replicas)
  const left = units - partitions * least.reduce((sum, replicas) => sum + replicas, 0)
  quotas.give(left, rack => partitions * most[rack]!)
  return quotas
}

function leaderQuotas(
  brokers: readonly BrokerLoad[],
  { racks, hosts }: Pick<Claims, 'racks' | 'hosts'>,
  replicas: Int32Array,
  { partitions, seed, existing = [] }: PlacementRequest,
): Quotas {
  const quotas = new Quotas({
    ...claimsOf(
      brokers,
      existing.map(list => list[0]!),
      partitions,
    ),
    racks,
    hosts,
    mostOfHost: partitions,
    seed,
    loads: brokers.map(broker => broker.leaders),
    ties: brokers.map(() => 0),
    most: broker => replicas[broker]!,
  })
  quotas.give(partitions, () => partitions)
  return quotas
}

/** `holders`: a broker id for each unit that the topic has. `units`: those that it gets. */
function claimsOf(
  brokers: readonly BrokerLoad[],
  holders: readonly number[],
  units: number,
): Pick<Claims, 'weights' | 'held' | 'shares'> {
  const counts = new Map<number, number>()
  for (const brokerId of holders) counts.set(brokerId, (counts.get(brokerId) ?? 0) + 1)
  const weights = brokers.map(broker => broker.weight)
  const held = brokers.map(({ brokerId }) => counts.get(brokerId) ?? 0)
  return {
    weights,
    held,
    shares: new TopicShares(
      weights,
      held.reduce((sum, count) => sum + count, units),
    ),
  }
}

function notEnough(
  brokers: readonly BrokerLoad[],
  takers: readonly BrokerLoad[],
  replicationFactor: number,
): DmqError {
  const available = takers.map(broker => broker.brokerId)
  const unavailable = brokers.filter(broker => broker.unavailable !== null).map(broker => broker.brokerId)
  const listed = available.length > 0 ? ` (${available.join(', ')})` : ''
  const others = unavailable.length > 0 ? `; ${unavailableText(brokers)}` : ''
  const hosts = countHosts(takers)
  if (hosts < takers.length)
    return new DmqError(
      'NOT_ENOUGH_BROKERS',
      `replication factor ${replicationFactor} needs ${replicationFactor} hosts, because no two replicas share a machine; the brokers that take new replicas${listed} ` +
        `are on ${counted(hosts, 'host')}${others}. Start brokers on more machines, or ask for fewer replicas.`,
      { replicationFactor, available, unavailable },
    )
  return new DmqError(
    'NOT_ENOUGH_BROKERS',
    `replication factor ${replicationFactor} needs ${counted(replicationFactor, 'broker that takes', 'brokers that take')} new replicas, there ` +
      `${available.length === 1 ? 'is' : 'are'} ${available.length}${listed}${others}. Start more brokers or ask for fewer replicas.`,
    { replicationFactor, available, unavailable },
  )
}
