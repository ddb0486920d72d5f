import type { Consensus } from '../consensus/consensus.ts'
import type { MetadataState } from '../metadata-node/metadata-state.ts'
import type { ProducerIdBlock } from '../protocol/rest/producer-id-schemas.ts'
import type { Proposer, Write } from './proposer.ts'

/** Ids in a block, as many as in Kafka. */
const BLOCK = 1_000

/**
 * Metadata that was recovered from a backup does not know which ids were given after the backup. The epoch of a recovery is its time in
 * seconds. New ids begin at the epoch times this number. That is beyond all ids that can have been given before, with a million for
 * every second.
 */
const IDS_PER_EPOCH = 1_000_000

type Parts = {
  readonly consensus: Pick<Consensus, 'status'>
  readonly proposer: Proposer
  readonly metadata: MetadataState
}

/** Gives brokers blocks of producer ids, one after the other: each begins where the one before ends. */
export class ProducerIdBlocks {
  readonly #parts: Parts
  #last: Promise<unknown> = Promise.resolve()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Throws UNKNOWN_BROKER, STALE_BROKER_EPOCH and what a write throws. */
  allocate(brokerId: number, brokerEpoch: number, write: Write): Promise<ProducerIdBlock> {
    const allocated = this.#last.then(async () => {
      const { nextProducerId = 0 } = this.#parts.metadata.image.cluster
      const first = Math.max(nextProducerId, this.#parts.consensus.status().recoveryEpoch * IDS_PER_EPOCH)
      const block = { first, count: BLOCK }
      await this.#parts.proposer.submit(write, () => ({
        type: 'AllocateProducerIdsCommand',
        brokerId,
        brokerEpoch,
        ...block,
      }))
      return block
    })

    this.#last = allocated.catch(() => {})
    return allocated
  }
}
