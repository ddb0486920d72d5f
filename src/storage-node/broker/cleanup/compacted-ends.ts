import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { HeldPartition } from '../held-partition.ts'
import type { Peers } from '../peers.ts'

export type CompactedEndsParts = {
  readonly clusterView: ClusterView
  readonly peers: Pick<Peers, 'serve' | 'ask'>
  /** Returns the replica of a partition; undefined: there is none here. */
  readonly held: (topicId: string, partition: number) => HeldPartition | undefined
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
      end: endOf(parts.held(topicId, partition), partitionEpoch),
    }))
  }

  /** Resolves with the offset up to which all other replicas are compacted. One that does not answer counts with 0. */
  async ofOthers(held: HeldPartition): Promise<number> {
    const { clusterView, peers } = this.#parts
    const { replicas, partitionEpoch } = held.replica.partition
    const others = replicas.filter(brokerId => brokerId !== clusterView.brokerId)
    if (!others.every(brokerId => clusterView.image.isActive(brokerId))) return 0

    const request = { topicId: held.topicId, partition: held.id, partitionEpoch }
    const answers = await Promise.all(
      others.map(brokerId => peers.ask(brokerId, messages.compactedEnd, request)),
    )
    return Math.min(...answers.map(answer => answer?.end ?? 0))
  }
}

/** Returns 0 if the asker's metadata is older: it may not know of a new replica that has copied old records from here. */
function endOf(held: HeldPartition | undefined, partitionEpoch: number): number {
  if (held?.hasLog !== true || held.replica.partition.partitionEpoch > partitionEpoch) return 0
  return Math.max(held.log.compaction.end, held.log.start)
}
