import type { Image } from '../../../shared/metadata/image.ts'
import { membersOf } from '../../../shared/metadata/replication.ts'
import type { Led } from '../../broker/broker.ts'
import { kafkaAddressOf } from '../../broker/listener.ts'

/** A consumer that names its rack, and the listener at which it reaches brokers. */
export type Reader = { readonly rackId: string; readonly listener: string }

/** Returns the follower that a consumer should read from, since it is in its rack and the leader is not (KIP-392). Null: it stays here. */
export function nearestReplica(
  image: Image,
  { partition, hosted }: Led,
  { rackId, listener }: Reader,
  offset: number,
): number | null {
  const isNear = (brokerId: number): boolean => image.broker(brokerId)?.rack === rackId
  if (rackId === '' || !hosted.isLeader || isNear(hosted.brokerId) || offset < hosted.start) return null
  const fit = membersOf(partition.replicas, partition.isr).filter(
    id =>
      isNear(id) &&
      !image.isDraining(id) &&
      hosted.followerEnd(id) >= offset &&
      kafkaAddressOf(image, id, listener) !== null,
  )
  return fit.sort((a, b) => hosted.followerEnd(b) - hosted.followerEnd(a))[0] ?? null
}
