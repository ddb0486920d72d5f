import { assert } from '../../../shared/base/assert.ts'
import { sleep } from '../../../shared/io/clock.ts'
import { isLetterTopicDue, letterTopicFault } from '../../../shared/metadata/dead-letter-topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { isLetterHeader, LETTER_HEADERS } from '../../../shared/protocol/kafka/dead-letter.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  batchWith,
  contentBytes,
  type Header,
  type KeyAndValue,
} from '../../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { DEAD_MARK, earlierAttemptsIn, RUN_HEADER } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Broker } from '../../broker/broker.ts'
import { failureText } from '../../queues/job.ts'
import { recordOf } from './acquisition.ts'
import type { SharePartitionLeader } from './share-partition-leader.ts'

export const LETTERS_AT_ONCE = 500
const BATCH_BYTES = 900_000
/** The lengths, the time and the offset of a record take at most this. */
const RECORD_OVERHEAD = 32
const RETRY_MS = 250

/** Appends a batch with `acks=all`. Resolves with why that is not known to be done; null: it is. */
export type Produce = (topic: string, partition: number, batch: Buffer) => Promise<string | null>

/** The headers of a dead letter, in their order. */
export type Death = Readonly<Record<Exclude<keyof typeof LETTER_HEADERS, 'omitted'>, string | number>>

export type DeadLettersParts = {
  readonly broker: Broker
  readonly produce: Produce
  /** Creates a topic that takes dead letters. Resolves when that was tried. */
  readonly createLetterTopic: (name: string) => Promise<unknown>
  /** Called each time that dead letters cannot be written, which is several times a second. */
  readonly onLetterFault?: ((share: SharePartitionLeader) => void) | undefined
}

/**
 * Writes the letters of dead jobs. A death is committed first, then its letter, and then that the job is done. So a crash
 * gives two letters, and never none.
 */
export class DeadLetters {
  readonly #parts: DeadLettersParts
  readonly #busy = new WeakSet<SharePartitionLeader>()
  /** Each batch goes to the next partition, so one without a leader holds nothing up. */
  #turn = 0

  constructor(parts: DeadLettersParts) {
    this.#parts = parts
  }

  /** Goes on until the share has no dead job, or has ended. */
  async write(share: SharePartitionLeader): Promise<void> {
    if (this.#busy.has(share)) return
    this.#busy.add(share)
    try {
      while (share.isOurs && share.partition.dead.size > 0) {
        const writing = this.#writeSome(share, share.partition.rules.letterTopic!)
        share.letterWrite = writing
        share.letterFault = await writing
        if (share.letterFault === null) continue
        if (share.isOurs) this.#parts.onLetterFault?.(share)
        await sleep(this.#parts.broker.clock, RETRY_MS)
      }
    } finally {
      this.#busy.delete(share)
    }
  }

  async #writeSome(share: SharePartitionLeader, name: string): Promise<string | null> {
    const dead = [...share.partition.dead.values().take(LETTERS_AT_ONCE)].sort((a, b) => a - b)
    let letters = new Map<number, KeyAndValue>()
    share.lettered = new Set()
    const fault = await this.send(name, async bytesMax => {
      if (!(await share.commit())) return 'the coordinator of the group does not answer'
      letters = await lettersOf(share, dead, bytesMax)
      return letters.size === 0 ? 'the records cannot be read now' : [...letters.values()]
    })
    if (fault !== null) return fault
    for (const offset of letters.keys()) {
      share.partition.archive(offset)
      share.lettered.add(offset)
    }
    share.changed()
    return null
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
export class LetterBatch<Key> {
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

/** Returns the letters of as many of these jobs as fit into a batch, by their offsets. */
async function lettersOf(
  share: SharePartitionLeader,
  offsets: readonly number[],
  bytesMax: number,
): Promise<Map<number, KeyAndValue>> {
  const batch = new LetterBatch<number>(bytesMax)
  for (const offset of offsets) {
    const record = share.partition.rules.copiesRecords ? await recordOf(share, offset) : undefined
    if (record === null || !share.partition.dead.has(offset)) continue
    const own = typeof record === 'object' ? withoutEarlierRun(record) : record
    if (!batch.add(offset, deathOf(share, offset, own), own)) break
  }
  return batch.letters
}

/** A dead letter that a client has written back is a new job. With the run of its original, a redrive would drop its own dead letter as outdated. */
function withoutEarlierRun(record: KeyAndValue): KeyAndValue {
  const { headers = [] } = record
  const isWrittenBack =
    headers.findLastIndex(isLetterHeader) > headers.findLastIndex(({ name }) => name === RUN_HEADER) ||
    `${headerIn(record, RUN_HEADER)}`.endsWith(DEAD_MARK)
  return isWrittenBack ? { ...record, headers: headers.filter(({ name }) => name !== RUN_HEADER) } : record
}

function header(name: keyof typeof LETTER_HEADERS, value: string | number): Header {
  return { name: LETTER_HEADERS[name], value: Buffer.from(`${value}`) }
}

function deathOf(
  { key, log, partition: { state }, topicName }: SharePartitionLeader,
  offset: number,
  record: KeyAndValue | string | undefined,
): Death {
  const run = typeof record === 'object' ? headerIn(record, RUN_HEADER) : null
  const job = state.jobs.get(offset)
  assert(job?.state === 'dead', 'only a dead job gets a dead letter')
  return {
    topic: topicName,
    partition: key.partition,
    offset,
    group: key.group,
    deliveryCount: earlierAttemptsIn(`${run}`) + job.deliveryCount,
    message: failureText(job),
    topicId: key.topicId,
    leaderEpoch: log.epochAt(offset) ?? -1,
    death: `${key.partition}-${offset}-${job.lock}-${job.diedAt}`,
  }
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
  const headers = [...original.filter(one => !isLetterHeader(one)), ...own]
  const whole = { key, value, headers }
  if (contentBytes(whole) <= bytesMax) return whole
  const why = `with its value of ${value?.length ?? 0} bytes the dead letter would exceed max.message.bytes. Until retention takes it, the value is in ${topic}-${partition} at offset ${offset}`
  const withoutValue = { key, value: null, headers: [...headers, header('omitted', why)] }
  return contentBytes(withoutValue) <= bytesMax
    ? withoutValue
    : bare('with its key and headers the dead letter would exceed max.message.bytes')
}
