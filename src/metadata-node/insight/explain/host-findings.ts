import { counted } from 'dmq-wire/base/counted'
import { brokersOnHostOf, hostIdOf, replicasOnOneHost } from '../../../shared/base/hosts.ts'
import type { Broker } from '../../../shared/metadata/broker.ts'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'

const SPREAD = advice`${dmq('rebalance')} moves them apart, if there are as many hosts as replicas`

/** Tells whether a broker is away alone, or with its whole machine. Says nothing of a broker that has a host of its own. */
export function hostOfAbsent(image: Image, broker: Broker): Finding[] {
  const all = brokersOnHostOf(image.brokers(), broker).map(({ brokerId }) => brokerId)
  if (all.length < 2) return []
  const running = all.filter(image.isActive)
  const host = `host ${hostIdOf(broker)}`
  if (running.length === 0)
    return [finding('HOST_AWAY', `all brokers of ${host} are away: ${all.join(', ')}`)]
  return [
    finding(
      'HOST_RUNS',
      `${host} still runs ${running.length === 1 ? 'broker' : 'brokers'} ${running.join(', ')}`,
      {
        remedy: `look at the disk of broker ${broker.brokerId}, and at the log of its server`,
      },
    ),
  ]
}

/** A move between two brokers of a host has both in the list for a while. So only its target counts. */
export function sharedHost(image: Image, { topic, partition }: TopicPartition): Finding[] {
  const sharing = sharingIn(image, partition.reassignment?.target ?? partition.replicas)
  if (sharing.length === 0) return []
  const host = hostIdOf(image.broker(sharing[0]!)!)
  const what = `${topic.name}-${partition.id} has ${sharing.length} replicas on host ${host}, which are lost together: brokers ${sharing.join(', ')}`
  return [finding('HOST_SHARED', what, { remedy: SPREAD })]
}

/** Counts the partitions with several replicas on one host. The cost grows with the different replica lists, not with partitions. */
export function sharedHosts(image: Image): Finding[] {
  if (image.brokers().every(({ hostId }) => hostId === undefined)) return []
  const partitions = new Map<string, number>()
  const count = (replicas: readonly number[], by: number): void => {
    const sharing = sharingIn(image, replicas)
      .toSorted((a, b) => a - b)
      .join(' and ')
    if (sharing !== '') partitions.set(sharing, (partitions.get(sharing) ?? 0) + by)
  }
  for (const held of image.replicaLists()) if (held !== null) count(held[0], held[1])
  for (const [row, { target }] of image.moves) {
    count(image.partition(row).replicas, -1)
    count(target, 1)
  }

  const found = [...partitions].filter(([, number]) => number > 0)
  const all = found.reduce((sum, [, number]) => sum + number, 0)
  if (all === 0) return []
  const what = `${counted(all, 'partition')} ${all === 1 ? 'has' : 'have'} several replicas on one host: such as on brokers ${found[0]![0]}`
  return [finding('HOST_SHARED', what, { remedy: SPREAD })]
}

function sharingIn(image: Image, replicas: readonly number[]): number[] {
  return replicasOnOneHost(replicas, brokerId => image.broker(brokerId))
}
