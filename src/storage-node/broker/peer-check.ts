import { httpUrl, withoutScheme } from 'dmq-wire/base/node-address'
import type { Hello } from '../../shared/io/session.ts'
import type { Image } from '../../shared/metadata/image.ts'
import type { ClusterView } from './cluster-view.ts'

/** A storage node that asks this one, on a session or over REST. */
export type Peer = Omit<Hello, 'brokerEpoch'>

/** Time for which a peer waits if it has registered a moment before this node hears of that. */
const METADATA_WAIT_MS = 1_000

type Parts = {
  readonly clusterView: ClusterView
  readonly waitForMetadata: (isMet: (image: Image) => boolean, ms: number) => Promise<void>
}

/**
 * Checks another storage node against this node's own metadata, so that it needs no quorum. Resolves with why it is refused, or null.
 * A copy of a follower would acknowledge records that its original lacks, and a copy of a leader would have its followers truncate.
 */
export async function peerFault({ clusterView, waitForMetadata }: Parts, peer: Peer): Promise<string | null> {
  const { brokerId, incarnationId, url, to } = peer
  if (to !== undefined && to !== clusterView.incarnationId)
    return `it means another process than this storage node ${clusterView.brokerId}`

  const urlIn = (image: Image): string | null => {
    const broker = image.broker(brokerId)
    return broker === undefined ? null : httpUrl(broker.host, broker.port)
  }
  const isAtItsAddress = (image: Image): boolean => url === undefined || url === urlIn(image)
  const isRegistered = (image: Image): boolean =>
    image.broker(brokerId)?.incarnationId === incarnationId && isAtItsAddress(image)
  await waitForMetadata(isRegistered, METADATA_WAIT_MS)
  if (isRegistered(clusterView.image)) {
    clusterView.strangers.admitted(incarnationId)
    return null
  }

  const known = urlIn(clusterView.image)
  // At the right address it is an earlier process, or one whose registration has not arrived here.
  if (known === null || isAtItsAddress(clusterView.image))
    return `the metadata here does not have this process of broker ${brokerId}`
  const reason = `broker ${brokerId} is registered at ${withoutScheme(known)}`
  clusterView.strangers.refused({ kind: 'storage', id: brokerId, incarnationId, url: url ?? null }, reason)
  return reason
}
