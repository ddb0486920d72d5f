import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { Peers } from '../peers.ts'

export type CompactedEndsParts = {
  readonly clusterView: ClusterView
  readonly peers: Pick<Peers, 'serve' | 'ask'>
  /** Returns the replica of a partition; undefined: there is none here. */
  readonly hosted: (topicId: string, partition: number) => HostedPartition | undefined
}

/**
 * Asks the replicas of a partition how far they are compacted. A tombstone must stay while any replica has an older record of its key. Otherwise
 * that replica might never copy the tombstone, and the key would come back there. A marker must stay while any replica has a record of its
 * transaction, for the same reason (decision 0021).
 */
export class CompactedEnds {
  readonly #parts: CompactedEndsParts

  constructor(parts: CompactedEndsParts) {
    this.#parts = parts
    parts.peers.serve(messages.compactedEnd, async ({ topicId, partition, partitionEpoch }) => ({
      end: endOf(parts.hosted(topicId, partition), partitionEpoch),
    }))
  }

  /** Resolves with the offset up to which all other replicas are compacted. One that does not answer counts with 0. */
  async ofOthers(hosted: HostedPartition): Promise<number> {
    const { clusterView, peers } = this.#parts
    const { replicas, partitionEpoch } = hosted.replica.partition
    const others = replicas.filter(brokerId => brokerId !== clusterView.brokerId)
    if (!others.every(brokerId => clusterView.image.isActive(brokerId))) return 0

    const request = { topicId: hosted.topicId, partition: hosted.id, partitionEpoch }
    const answers = await Promise.all(
      others.map(brokerId => peers.ask(brokerId, messages.compactedEnd, request)),
    )
    return Math.min(...answers.map(answer => answer?.end ?? 0))
  }
}

/** Returns 0 if the asker's metadata is older: it may not know of a new replica that has copied old records from here. */
function endOf(hosted: HostedPartition | undefined, partitionEpoch: number): number {
  if (hosted?.hasLog !== true || hosted.replica.partition.partitionEpoch > partitionEpoch) return 0
  return Math.max(hosted.log.compaction.end, hosted.log.start)
}
