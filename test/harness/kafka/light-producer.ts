import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { inParallel } from '../../../src/shared/base/in-parallel.ts'
import { initProducerId } from '../../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { recompressed } from '../../../src/shared/protocol/kafka/compression.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { encodeRequest } from '../../../src/shared/protocol/kafka/headers.ts'
import {
  checksumOf,
  type InTransaction,
  recordCountOf,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import { until } from '../until.ts'
import { Link, partitionsByPort } from './link.ts'

/** A topic, and the port of a broker that knows it. */
type Target = { readonly port: number; readonly topic: string }

/** What is written, always with acks=all. */
export type Load = {
  readonly recordBytes: number
  /** Producers with five requests under way to each broker. Left out: one. */
  readonly producers?: number
  /** In their place, so many producers that each wait for one record after the other. */
  readonly loneProducers?: number
  readonly isIdempotent?: boolean
  /** If given, records have keys, and values of JSON that compress as real ones do. Left out: random bytes. */
  readonly codec?: number
  /** The first of those random bytes. */
  readonly valueStart?: Buffer
  /** Left out: as much as the cluster takes. */
  readonly bytesPerSecond?: number
}

export type Written = {
  records: number
  /** Batches that got a lower offset than one that was sent before them. */
  outOfOrder: number
  /** From each request to its answer. */
  readonly waitsMs: number[]
}

const VERSION = 8
/** As Kafka's Java client has them. */
const [BATCH_BYTES, REQUEST_BYTES, UNDER_WAY] = [16_384, 2 ** 20, 5]
const BATCHES_MAX = 16
const [CHECKSUM_AT, SEQUENCE_AT] = [17, 53]

export function batchFor(
  { recordBytes, loneProducers, codec, valueStart = Buffer.of() }: Load,
  producer: InTransaction | null,
): Promise<Buffer> {
  const length = loneProducers === undefined ? Math.max(1, Math.floor(BATCH_BYTES / recordBytes)) : 1
  const records = Array.from({ length }, (_, i) =>
    codec === undefined
      ? { key: null, value: Buffer.concat([valueStart, randomBytes(recordBytes)], recordBytes) }
      : { key: Buffer.from(`key-${i}`), value: orders(recordBytes) },
  )
  const batch = batchWith(records, { timestamp: Date.now(), ...(producer && { producer, baseSequence: 0 }) })
  return recompressed(batch, codec ?? 0, {})
}

/** Returns JSON without a line break. */
export function orders(bytes: number): Buffer {
  let text = ''
  while (text.length < bytes)
    text += JSON.stringify({ order: randomInt(1e9), state: 'paid', cents: randomInt(1e4) })
  return Buffer.from(text.slice(0, bytes))
}

/** The one batch that is sent again and again. */
class Batch {
  readonly bytes: Buffer
  readonly count: number
  /** What each bit of the sequence number changes in the checksum. So no batch has to be summed anew. */
  readonly #flips: readonly number[]

  constructor(bytes: Buffer, isIdempotent: boolean) {
    this.bytes = bytes
    this.count = recordCountOf(bytes)
    this.#flips = Array.from({ length: isIdempotent ? 31 : 0 }, (_, bit) => {
      const changed = Buffer.from(this.bytes)
      changed.writeInt32BE(1 << bit, SEQUENCE_AT)
      return checksumOf(changed) ^ checksumOf(this.bytes)
    })
  }

  /** Gives the copy at `at` a sequence number, if the producer is idempotent. */
  number(frame: Buffer, at: number, sequence: number): void {
    if (this.#flips.length === 0) return
    const first = this.bytes.readInt32BE(CHECKSUM_AT)
    frame.writeInt32BE(sequence, at + SEQUENCE_AT)
    frame.writeInt32BE(
      this.#flips.reduce((sum, flip, bit) => (sequence & (1 << bit) ? sum ^ flip : sum), first),
      at + CHECKSUM_AT,
    )
  }
}

/** Writes requests that were made beforehand, until `ending` says so. The client must not be what limits the rate. */
export async function writeLightly(
  { port, topic }: Target,
  load: Load,
  ending: AbortSignal,
): Promise<Written> {
  const producer = load.isIdempotent ? await newProducer(port) : null
  const batch = new Batch(await batchFor(load, producer), producer !== null)
  const leaders = [...(await partitionsByPort(port, topic))]
  const written: Written = { records: 0, outOfOrder: 0, waitsMs: [] }
  const begun = performance.now()
  const pace = async (): Promise<void> => {
    const aheadMs =
      begun +
      (1_000 * written.records * load.recordBytes) / (load.bytesPerSecond ?? Number.POSITIVE_INFINITY) -
      performance.now()
    if (aheadMs > 0) await setTimeout(aheadMs)
  }

  async function writeTo(leader: number, partitions: readonly number[], underWay: number): Promise<void> {
    using link = await Link.to(leader)
    const [sequences, offsets] = [new Map<number, number>(), new Map<number, number>()]
    const together = Math.max(
      1,
      Math.min(BATCHES_MAX, Math.floor(REQUEST_BYTES / batch.bytes.length), partitions.length),
    )
    await Promise.all(
      Array.from({ length: underWay }, async (_, slot) => {
        const own = Array.from(
          { length: together },
          (_, i) => partitions[(slot * together + i) % partitions.length]!,
        )
        const topics = [{ name: topic, partitions: own.map(index => ({ index, records: batch.bytes })) }]
        const frame = encodeRequest(produce, VERSION, {
          transactionalId: null,
          acks: -1,
          timeoutMs: 60_000,
          topics,
        })
        while (!ending.aborted) {
          for (const [i, index] of own.entries()) {
            const sequence = sequences.get(index) ?? 0
            // The batches end the frame, each behind the number of its partition and its length.
            batch.number(frame, frame.length - (together - i) * (batch.bytes.length + 8) + 8, sequence)
            sequences.set(index, sequence + batch.count)
          }
          const sent = performance.now()
          await link.ask(produce, VERSION, frame, answer => {
            written.waitsMs.push(performance.now() - sent)
            for (const { index, errorCode, baseOffset } of answer.topics[0]!.partitions) {
              if (errorCode !== KAFKA_ERRORS.NONE)
                throw new Error(`${topic}-${index} at ${leader}: ${errorNameOf(errorCode)}`)
              if (baseOffset <= (offsets.get(index) ?? -1)) written.outOfOrder += 1
              offsets.set(index, baseOffset)
              written.records += batch.count
            }
          })
          await pace()
        }
      }),
    )
  }

  const all = leaders.flatMap(([leader, partitions]) => partitions.map(partition => ({ leader, partition })))
  await Promise.all(
    load.loneProducers === undefined
      ? Array.from({ length: load.producers ?? 1 }, () => leaders)
          .flat()
          .map(([leader, partitions]) =>
            writeTo(leader, partitions, load.bytesPerSecond === undefined ? UNDER_WAY : 1),
          )
      : Array.from({ length: load.loneProducers }, (_, i) => all[i % all.length]!).map(
          ({ leader, partition }) => writeTo(leader, [partition], 1),
        ),
  )
  return written
}

/** Writes at least so many bytes, the same amount to every partition. Returns the number of records. */
export async function fillEvenly(
  { port, topic }: Target,
  recordBytes: number,
  bytes: number,
): Promise<number> {
  const batch = new Batch(await batchFor({ recordBytes }, null), false)
  const leaders = [...(await partitionsByPort(port, topic))]
  const recordsInRound = batch.count * leaders.flatMap(([, partitions]) => partitions).length
  const rounds = Math.ceil(bytes / recordBytes / recordsInRound)
  for (const [leader, all] of leaders) {
    using link = await Link.to(leader)
    for (let first = 0; first < all.length; first += BATCHES_MAX) {
      const partitions = all.slice(first, first + BATCHES_MAX).map(index => ({ index, records: batch.bytes }))
      const topics = [{ name: topic, partitions }]
      const frame = encodeRequest(produce, VERSION, {
        transactionalId: null,
        acks: -1,
        timeoutMs: 60_000,
        topics,
      })
      await inParallel(Array.from({ length: rounds }), UNDER_WAY, () =>
        link.ask(produce, VERSION, frame, answer => {
          const failed = answer.topics[0]!.partitions.find(({ errorCode }) => errorCode !== KAFKA_ERRORS.NONE)
          if (failed)
            throw new Error(`${topic}-${failed.index} at ${leader}: ${errorNameOf(failed.errorCode)}`)
        }),
      )
    }
  }
  return rounds * recordsInRound
}

async function newProducer(port: number): Promise<InTransaction> {
  using link = await Link.to(port)
  const frame = encodeRequest(initProducerId, 1, { transactionalId: null })
  return await until('a producer id', () =>
    link.ask(initProducerId, 1, frame, ({ errorCode, producerId, producerEpoch }) =>
      errorCode === KAFKA_ERRORS.NONE ? { producerId, producerEpoch } : null,
    ),
  )
}
