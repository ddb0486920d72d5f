import { isLetterTopicDue, letterTopicFault } from '../../shared/metadata/dead-letter-topic.ts'
import { configNumber } from '../../shared/metadata/topic-config.ts'
import { DEAD_LETTER_HEADERS, isDeadLetterHeader } from '../../shared/protocol/kafka/dead-letter.ts'
import { BATCH_HEADER_BYTES } from '../../shared/protocol/kafka/record-batch.ts'
import {
  batchWith,
  contentBytes,
  type Header,
  type KeyAndValue,
} from '../../shared/protocol/kafka/records.ts'
import type { Broker } from '../broker/broker.ts'

export const LETTERS_AT_ONCE = 500
const BATCH_BYTES = 900_000
/** The lengths, the time and the offset of a record take at most this. */
const RECORD_OVERHEAD = 32

/** Appends a batch with `acks=all`. Resolves with why that is not known to be done; null: it is. */
export type Produce = (topic: string, partition: number, batch: Buffer) => Promise<string | null>

/** The headers of a dead letter, in their order. */
export type Death = Readonly<Record<Exclude<keyof typeof DEAD_LETTER_HEADERS, 'omitted'>, string | number>>

export type DeadLetterWriterParts = {
  readonly broker: Broker
  readonly produce: Produce
  /** Creates a topic that takes dead letters. Resolves when that was tried. */
  readonly createLetterTopic: (name: string) => Promise<unknown>
}

/** Writes dead letters, for share groups and for queues. */
export class DeadLetterWriter {
  readonly #parts: DeadLetterWriterParts
  /** Each batch goes to the next partition, so one without a leader holds nothing up. */
  #turn = 0

  constructor(parts: DeadLetterWriterParts) {
    this.#parts = parts
  }

  /** Writes one batch of letters. Resolves with why that is not known to be done; null: it is. `make` may return such a reason too. */
  async send(
    name: string,
    make: (bytesMax: number) => Promise<KeyAndValue[] | string>,
  ): Promise<string | null> {
    const { clusterView, expiryClock } = this.#parts.broker
    if (isLetterTopicDue(clusterView.image, name)) await this.#parts.createLetterTopic(name)
    const fault = letterTopicFault(clusterView.image, name)
    if (fault !== null) return fault
    const topic = clusterView.image.topic(name)!
    const bytesMax = configNumber(
      clusterView.image.configOf(topic, clusterView.brokerId),
      'max.message.bytes',
    )
    const letters = await make(bytesMax - BATCH_HEADER_BYTES)
    if (typeof letters === 'string') return letters
    const batch = batchWith(letters, { timestamp: Math.floor(expiryClock.epoch()) })
    const refusal = await this.#parts.produce(name, this.#turn++ % topic.rows.length, batch)
    return refusal === null ? null : `${name} does not take them: ${refusal}`
  }
}

/** Gathers the letters of one batch. */
export class DeadLetterBatch<Key> {
  readonly letters = new Map<Key, KeyAndValue>()
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns false if the batch is full. `record`: a text says why there is none; undefined: the group copies none. */
  add(key: Key, death: Death, record: KeyAndValue | string | undefined): boolean {
    const own = Object.entries(death).map(([name, value]) => header(name as keyof Death, value))
    const letter = letterOf(own, record, death, this.#bytesMax - RECORD_OVERHEAD)
    this.#bytes += contentBytes(letter) + RECORD_OVERHEAD
    if (this.letters.size > 0 && this.#bytes > Math.min(this.#bytesMax, BATCH_BYTES)) return false
    this.letters.set(key, letter)
    return true
  }
}

function header(name: keyof typeof DEAD_LETTER_HEADERS, value: string | number): Header {
  return { name: DEAD_LETTER_HEADERS[name], value: Buffer.from(`${value}`) }
}

function letterOf(
  own: Header[],
  record: KeyAndValue | string | undefined,
  { topic, partition, offset }: Death,
  bytesMax: number,
): KeyAndValue {
  const bare = (why: string): KeyAndValue => ({
    key: null,
    value: null,
    headers: [...own, header('omitted', why)],
  })
  if (record === undefined) return bare('errors.deadletterqueue.copy.record.enable is false')
  if (typeof record === 'string') return bare(record)

  const { key, value, headers: original = [] } = record
  const headers = [...original.filter(one => !isDeadLetterHeader(one)), ...own]
  const whole = { key, value, headers }
  if (contentBytes(whole) <= bytesMax) return whole
  const place =
    Number(partition) < 0
      ? 'The dead job has the value, until it is removed'
      : `Until retention takes it, the value is in ${topic}-${partition} at offset ${offset}`
  const why = `with its value of ${value?.length ?? 0} bytes the dead letter would exceed max.message.bytes. ${place}`
  const withoutValue = { key, value: null, headers: [...headers, header('omitted', why)] }
  return contentBytes(withoutValue) <= bytesMax
    ? withoutValue
    : bare('with its key and headers the dead letter would exceed max.message.bytes')
}
