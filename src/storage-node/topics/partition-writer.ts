import { PASSING_ERRORS } from 'dmq-wire/rest/record-writes'
import { timeoutOf } from '../../shared/io/clock.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES, type InTransaction } from '../../shared/protocol/kafka/record-batch.ts'
import { batchWith, type NewRecord } from '../../shared/protocol/kafka/records.ts'
import { UNKNOWN, type Unknown } from '../broker/peer-client.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import type { BatchFault } from '../kafka-api/records/batch-faults.ts'
import type { Produced } from '../kafka-api/records/take-batch.ts'
import { isNearInTime, type PlannedBatch } from './write-plan.ts'

const COMMIT_MS = 5_000
const DELIVERY_TIMEOUT_MS = 30_000
/** A caller with a ticket can go on at another node, and should hear soon that this one gets nowhere. */
const TICKET_TIMEOUT_MS = 2_000

const PASSING: ReadonlySet<number> = new Set(PASSING_ERRORS.map(name => KAFKA_ERRORS[name]))

/** The offset of the first record, or why there is none. */
export type Written = { readonly baseOffset: number } | BatchFault

type Delivered = { readonly written: Written; readonly isRepeated: boolean }

const UNKNOWN_OUTCOME: Written = {
  errorCode: KAFKA_ERRORS.REQUEST_TIMED_OUT,
  message: 'the leader has not confirmed the record; it may be written, or not',
}

export type Destination = {
  readonly client: LeaderClient
  readonly topic: string
  readonly partition: number
}

/** A batch of one request. */
export type Write = {
  readonly to: Destination
  readonly batch: PlannedBatch
  /** Leaders judge a batch by the rights and the quota of one caller. So only writes with the same text here share one. */
  readonly caller: string
  /** The limit for a batch that it shares with others. */
  readonly batchBytes: number
}

type Waiting = Write & { readonly written: PromiseWithResolvers<Written> }

/**
 * Writes batches to one partition, one after the other, and each once, however often it has to be sent. Those that wait for
 * the one under way are merged, so that many small requests share a commit.
 */
export class PartitionWriter {
  readonly #newProducerId: () => Promise<number | null>
  #producerId: number | null = null
  #sequence = 0
  #waiting: Waiting[] = []
  #isWriting = false

  /** `newProducerId` resolves with an id that no other writer has; null: there is none now. */
  constructor(newProducerId: () => Promise<number | null>) {
    this.#newProducerId = newProducerId
  }

  write(write: Write): Promise<Written> {
    const written = Promise.withResolvers<Written>()
    this.#waiting.push({ ...write, written })
    if (!this.#isWriting) void this.#writeAll()
    return written.promise
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    while (this.#waiting.length > 0) {
      const writes = this.#takeMergeable()
      await this.#writeMerged(writes).catch(error => {
        for (const { written } of writes) written.reject(error)
      })
    }
    this.#isWriting = false
  }

  /** Takes the first write, and as many later ones of its caller as fit. None overtakes another of that caller. */
  #takeMergeable(): Waiting[] {
    const [first, ...later] = this.#waiting as [Waiting, ...Waiting[]]
    const taken = new Set([first])
    let { bytes } = first.batch
    for (const one of later.filter(({ caller }) => caller === first.caller)) {
      bytes += one.batch.bytes - BATCH_HEADER_BYTES
      if (bytes > one.batchBytes || !one.batch.records.every(record => isNearInTime(record, first.batch)))
        break
      taken.add(one)
    }
    this.#waiting = later.filter(one => !taken.has(one))
    return [...taken]
  }

  async #writeMerged(writes: readonly Waiting[]): Promise<void> {
    const records = writes.flatMap(({ batch }) => batch.records)
    const { written, isRepeated } = await this.#write(writes[0]!.to, records)
    if ('baseOffset' in written) {
      let { baseOffset } = written
      for (const one of writes) {
        one.written.resolve({ baseOffset })
        baseOffset += one.batch.records.length
      }
    } else if (writes.length === 1 || PASSING.has(written.errorCode))
      for (const one of writes) one.written.resolve(written)
    // An earlier attempt may be written, and the refusal may be meant for the record of another request.
    else if (isRepeated) for (const one of writes) one.written.resolve(UNKNOWN_OUTCOME)
    // A leader refuses a whole batch for one record, which must not fail the other requests.
    else for (const one of writes) await this.#writeMerged([one])
  }

  async #write(to: Destination, records: readonly NewRecord[]): Promise<Delivered> {
    if (this.#producerId === null) {
      this.#sequence = 0
      this.#producerId = await this.#newProducerId()
    }
    if (this.#producerId === null)
      return { written: unavailable('no controller has an id for this producer now'), isRepeated: false }

    const producer = { producerId: this.#producerId, producerEpoch: 0 }
    const delivered = await deliver(
      to,
      records,
      { producer, baseSequence: this.#sequence },
      DELIVERY_TIMEOUT_MS,
    )
    // After an error the batch may be written or not: numbers begin again, with another producer id.
    if ('errorCode' in delivered.written) this.#producerId = null
    this.#sequence = (this.#sequence + records.length) % 2 ** 31
    return delivered
  }
}

/** Writes all batches of one epoch of a producer. Those after an error are not sent, and have the same error. */
export async function writeInOrder(
  to: Destination,
  producer: InTransaction,
  batches: readonly (readonly NewRecord[])[],
): Promise<Written[]> {
  const results: Written[] = []
  let baseSequence = 0
  for (const records of batches) {
    const last = results.at(-1)
    const hasFailed = last !== undefined && 'errorCode' in last
    results.push(
      hasFailed ? last : (await deliver(to, records, { producer, baseSequence }, TICKET_TIMEOUT_MS)).written,
    )
    baseSequence += records.length
  }
  return results
}

/** Sends a batch until it is written or refused, or until the time is over. */
function deliver(
  to: Destination,
  records: readonly NewRecord[],
  { producer, baseSequence }: { readonly producer: InTransaction; readonly baseSequence: number },
  timeoutMs: number,
): Promise<Delivered> {
  const { clock, peerClient } = to.client.broker
  const batch = batchWith(records, { producer, baseSequence, timestamp: clock.epoch() })
  let last: Delivered | undefined
  const judge = (written: Written): Written | Unknown => {
    last = { written, isRepeated: last !== undefined }
    return 'baseOffset' in written || !PASSING.has(written.errorCode) ? written : UNKNOWN
  }
  return peerClient.retry(() => send(to, batch).then(judge), timeoutMs).then(() => last!)
}

/** Sends a batch once, with `acks=all`. */
export function send({ client, topic, partition }: Destination, batch: Buffer): Promise<Written> {
  return client
    .append(topic, partition, batch, timeoutOf(client.broker.clock, COMMIT_MS))
    .then(produced =>
      produced === null
        ? unavailable(`partition ${partition} of ${topic} has no leader now`)
        : writtenOf(produced),
    )
}

function writtenOf(outcome: Produced): Written {
  const { errorCode, errorMessage, baseOffset } = outcome
  if (errorCode === KAFKA_ERRORS.NONE) return { baseOffset }
  const message = errorMessage ?? 'the record is refused'
  const recordErrors = outcome.recordErrors.map(({ batchIndex, batchIndexErrorMessage }) => ({
    batchIndex,
    batchIndexErrorMessage: batchIndexErrorMessage ?? message,
  }))
  return { errorCode, message, recordErrors }
}

function unavailable(message: string): Written {
  return { errorCode: KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, message }
}
