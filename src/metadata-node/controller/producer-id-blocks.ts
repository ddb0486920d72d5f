import type { Clock } from '../../shared/io/clock.ts'
import { PRODUCER_IDS_ARE_UNIQUE, supports } from '../../shared/metadata/features.ts'
import { firstProducerIdAt } from '../../shared/metadata/producer-id-ranges.ts'
import type { ProducerIdBlock } from '../../shared/protocol/rest/producer-id-schemas.ts'
import type { Consensus } from '../consensus/consensus.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import type { Proposer, Write } from './proposer.ts'

/** Ids in a block, as many as in Kafka. */
const BLOCK = 1_000

type Parts = {
  readonly consensus: Pick<Consensus, 'status'>
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly clock: Pick<Clock, 'epoch'>
}

/** Gives brokers blocks of producer ids, one after the other: none begins before the last one ends. */
export class ProducerIdBlocks {
  readonly #parts: Parts
  #last: Promise<unknown> = Promise.resolve()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Throws UNKNOWN_BROKER, STALE_BROKER_EPOCH and what a write throws. */
  allocate(brokerId: number, brokerEpoch: number, write: Write): Promise<ProducerIdBlock> {
    const allocated = this.#last.then(async () => {
      const block = { first: this.#nextId(), count: BLOCK }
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

  #nextId(): number {
    const { metadata, consensus, clock } = this.#parts
    const { nextProducerId = 0, features } = metadata.image.cluster
    // Recovered metadata does not know which ids were given after its backup. The epoch of a recovery is its time in seconds.
    const { recoveryEpoch } = consensus.status()
    const afterRecovery = recoveryEpoch === 0 ? 0 : firstProducerIdAt(1_000 * recoveryEpoch)
    // Storage nodes of earlier releases refuse write tickets with such long ids.
    const unique = supports({ features }, PRODUCER_IDS_ARE_UNIQUE) ? firstProducerIdAt(clock.epoch()) : 0
    return Math.max(nextProducerId, afterRecovery, unique)
  }
}
