import { sleep } from '../../io/clock.ts'
import { produce } from '../../protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import { batchWith, type NewRecord } from '../../protocol/kafka/records.ts'
import type { LeaderClient } from '../kafka/leader-client.ts'

const ALL = -1
const COMMIT_MS = 5_000
const PATIENCE_MS = 30_000
const RETRY_MS = 100

/** Errors after which the same batch may be sent again: if it was written, it is recognised. */
const PASSING: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER,
  KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
  KAFKA_ERRORS.REQUEST_TIMED_OUT,
])

/** The offset of the first record, or why there is none. */
export type Written =
  | { readonly baseOffset: number }
  | { readonly errorCode: number; readonly message: string | null }

export type WriterParts = {
  readonly client: LeaderClient
  readonly topic: string
  readonly partition: number
  /** Resolves with a producer id that no other writer has; null: there is none now. */
  readonly newProducerId: () => Promise<number | null>
}

/** Writes batches to one partition, one after the other, and each once, however often it has to be sent. */
export class PartitionWriter {
  readonly #parts: WriterParts
  #producerId: number | null = null
  #sequence = 0
  #last: Promise<unknown> = Promise.resolve()

  constructor(parts: WriterParts) {
    this.#parts = parts
  }

  write(records: readonly NewRecord[]): Promise<Written> {
    const written = this.#last.then(() => this.#write(records))
    this.#last = written.catch(() => {})
    return written
  }

  async #write(records: readonly NewRecord[]): Promise<Written> {
    const { clock } = this.#parts.client.broker
    this.#producerId ??= await this.#newProducerId()
    if (this.#producerId === null) return unavailable('no controller has an id for this producer now')

    const producer = { producerId: this.#producerId, producerEpoch: 0 }
    const batch = batchWith(records, { timestamp: clock.epoch(), producer, baseSequence: this.#sequence })

    for (const end = clock.monotonic() + PATIENCE_MS; ; ) {
      const written = await this.#send(batch)
      if ('baseOffset' in written) {
        this.#sequence = (this.#sequence + records.length) % 2 ** 31
        return written
      }
      if (PASSING.has(written.errorCode) && clock.monotonic() < end) {
        await sleep(clock, RETRY_MS)
        continue
      }

      // The batch may be written or not: numbers begin anew, with another producer id.
      this.#producerId = null
      return written
    }
  }

  async #newProducerId(): Promise<number | null> {
    this.#sequence = 0
    return this.#parts.newProducerId()
  }

  async #send(records: Buffer): Promise<Written> {
    const { client, topic, partition: index } = this.#parts
    const leader = client.leaderOf(topic, index)
    const topics = [{ name: topic, partitions: [{ index, records }] }]
    const request = { transactionalId: null, acks: ALL, timeoutMs: COMMIT_MS, topics }
    const answer = leader === null ? null : await client.ask(leader, produce, 9, request)
    const outcome = answer?.topics[0]?.partitions[0]
    if (outcome === undefined) return unavailable(`nobody leads partition ${index} of ${topic} now`)
    const { errorCode, errorMessage: message, baseOffset } = outcome
    return errorCode === KAFKA_ERRORS.NONE ? { baseOffset } : { errorCode, message }
  }
}

function unavailable(message: string): Written {
  return { errorCode: KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, message }
}
