import {
  ACKNOWLEDGE_TYPES,
  CLOSES_SESSION,
  shareFetch,
} from '../../../src/shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { wholeBatches } from '../../../src/shared/protocol/kafka/fetched-batches.ts'
import { recordsIn } from '../../../src/shared/protocol/kafka/records.ts'
import type { KafkaClient, Place } from '../clients/kafka-client.ts'

export type Outcome = (typeof ACKNOWLEDGE_TYPES)[number]
export type Said = { readonly offset: number; readonly type: Outcome }
export type Wanted = { readonly maxRecords: number; readonly maxBytes: number; readonly mode: number }

/** `record` undefined: the response lacks it. */
export type Acquired = {
  readonly offset: number
  readonly count: number
  readonly record: { readonly key: string; readonly value: string } | undefined
}

/** `notHeld`: none of its acknowledgements is applied. `unknown`: they may be. */
export type Fetched = Acquired[] | 'notHeld' | 'unknown'

const NOTHING = { maxRecords: 0, maxBytes: 0, mode: 0 }

/** The share session of one member for one partition. It is of no use after its first error. */
export class ShareSession {
  readonly #client: KafkaClient
  readonly #groupId: string
  readonly #place: Place & { readonly topicId: string }
  readonly memberId: string
  epoch = 0

  constructor(client: KafkaClient, groupId: string, memberId: string, place: Place & { topicId: string }) {
    this.#client = client
    this.#groupId = groupId
    this.memberId = memberId
    this.#place = place
  }

  fetch(said: readonly Said[], wanted: Wanted): Promise<Fetched> {
    return this.#ask(this.epoch++, said, wanted)
  }

  acknowledge(said: readonly Said[]): Promise<Fetched> {
    return this.#ask(this.epoch++, said, NOTHING)
  }

  close(said: readonly Said[]): Promise<Fetched> {
    return this.#ask(CLOSES_SESSION, said, NOTHING)
  }

  async #ask(shareSessionEpoch: number, said: readonly Said[], wanted: Wanted): Promise<Fetched> {
    const { topicId, partition } = this.#place
    const acknowledgementBatches = said.map(({ offset, type }) => ({
      firstOffset: offset,
      lastOffset: offset,
      acknowledgeTypes: [ACKNOWLEDGE_TYPES.indexOf(type)],
    }))
    const answer = await this.#client.ask(this.#place, shareFetch, 2, {
      groupId: this.#groupId,
      memberId: this.memberId,
      shareSessionEpoch,
      maxWaitMs: wanted === NOTHING ? 0 : 300,
      minBytes: wanted === NOTHING ? 0 : 1,
      maxBytes: wanted.maxBytes,
      maxRecords: wanted.maxRecords,
      batchSize: 5,
      shareAcquireMode: wanted.mode,
      isRenewAck: said.some(({ type }) => type === 'renew'),
      topics: [{ topicId, partitions: [{ partitionIndex: partition, acknowledgementBatches }] }],
      forgottenTopicsData: [],
    })
    if (answer?.errorCode !== 0) return 'unknown'
    const found = answer.responses[0]?.partitions[0]
    if (found === undefined) return said.length === 0 ? [] : 'unknown'
    if (found.acknowledgeErrorCode === KAFKA_ERRORS.INVALID_RECORD_STATE) return 'notHeld'
    if (found.errorCode !== 0 || found.acknowledgeErrorCode !== 0) return 'unknown'

    const records = [...wholeBatches(Buffer.concat(found.records ?? []))].flatMap(recordsIn)
    return found.acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount: count }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => {
        const offset = firstOffset + i
        const record = records.find(one => one.offset === offset)
        return {
          offset,
          count,
          record: record && { key: `${record.key ?? ''}`, value: `${record.value ?? ''}` },
        }
      }),
    )
  }
}
