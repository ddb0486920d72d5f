import { DmqError } from 'dmq-wire/base/errors'
import { hostIdOf } from '../../../shared/base/hosts.ts'
import { bitOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { Replacements } from './replacement.ts'
import type { PlacementView } from './view.ts'

/**
 * Returns the replica lists of partitions with more or fewer replicas each. New replicas come last, where the spread over
 * racks is best, the topic most even and the load least. Replicas that are not in sync go first, then the last ones: the preferred leader stays,
 * if it can. Removed brokers never stay, nor does a second replica on a host. Throws NOT_ENOUGH_BROKERS.
 */
export function withReplicationFactor(
  view: Pick<PlacementView, 'brokers'>,
  partitions: readonly Partition[],
  replicationFactor: number,
): number[][] {
  const replacements = new Replacements(view)
  const hosts = new Map(view.brokers.map(broker => [broker.brokerId, hostIdOf(broker)]))
  const lists = partitions.map(partition => shrunk(partition, hosts, replicationFactor))
  replacements.beginTopic(lists, lists.length * replicationFactor)
  return lists.map(list => {
    while (list.length < replicationFactor) {
      const added = replacements.add(list, replicationFactor)
      if ('obstacle' in added) throw new DmqError('NOT_ENOUGH_BROKERS', added.obstacle.text)
      list.push(added.brokerId)
    }
    return list
  })
}

function shrunk(
  { replicas, isr }: Partition,
  hosts: ReadonlyMap<number, number>,
  replicationFactor: number,
): number[] {
  const there = replicas.filter(brokerId => hosts.has(brokerId))
  const isOut = (brokerId: number): number => ((isr & bitOf(replicas, brokerId)) === 0 ? 1 : 0)
  const stay = there
    .toSorted((a, b) => isOut(a) - isOut(b))
    .filter((brokerId, i, all) => all.findIndex(other => hosts.get(other) === hosts.get(brokerId)) === i)
    .slice(0, replicationFactor)
  return there.filter(brokerId => stay.includes(brokerId))
}
