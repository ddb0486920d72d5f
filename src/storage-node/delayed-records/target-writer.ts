import { commandLine } from 'dmq-wire/base/command-line'
import { isUniqueProducerId } from '../../shared/metadata/producer-id-ranges.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { COPY_OF, configNumber } from '../../shared/metadata/topic-config.ts'
import { batchWith, type KeyAndValue } from '../../shared/protocol/kafka/records.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import { UNKNOWN } from '../broker/peer-client.ts'
import { type Outcome, outcomeOf, type Response } from '../jobs/log/batch-rules.ts'
import type { BatchState } from '../jobs/log/own-records.ts'

/** An epoch has 15 bits. Each batch takes an even one, and leaves the next for its fence. */
const EPOCH_MAX = 32_000
/** A search for a batch begins at an offset that its partition had this long before, at most. */
const OFFSET_AGE_MS = 1_000

export type TargetParts = {
  /** Appends a batch with `acks=all`, once. Resolves with its offset when it is committed. */
  readonly send: (topic: string, partition: number, batch: Buffer) => Promise<Response>
  /** Null: there is none now. */
  readonly newProducerId: () => Promise<number | null>
}

/** Talks to the leaders of the target for one schedule. Its batches to one partition must follow each other. */
export class TargetWriter {
  readonly #broker: Broker
  readonly #parts: TargetParts
  #producer: { readonly id: number; epoch: number } | null = null
  /** By the id of the topic and the partition: a committed end, and when that was heard. */
  readonly #ends = new Map<string, { readonly offset: number; readonly at: number }>()
  /** How far the leaders have searched for a batch that is in doubt. */
  readonly #searched = new WeakMap<BatchState, number>()
  #turn = 0

  constructor(broker: Broker, parts: TargetParts) {
    this.#broker = broker
    this.#parts = parts
  }

  /** A text says why no jobs can go there. */
  targetNamed(name: string): Topic | string {
    const target = this.#broker.clusterView.image.topic(name)
    if (target === undefined) return `its target, the topic ${name}, does not exist`
    return target.config[COPY_OF]
      ? `its target, ${name}, is being copied. Run: ${commandLine('topic promote', [name])}`
      : target
  }

  bytesMaxOf(target: Topic): number {
    const { image, brokerId } = this.#broker.clusterView
    return configNumber(image.configOf(target, brokerId), 'max.message.bytes')
  }

  /** For records without a key: each round brings them to the next partition that has a leader, and no batch on its way. */
  nextPartitionOf({ rows }: Topic, pending: { has(partition: number): boolean }): number {
    const { image } = this.#broker.clusterView
    const usable = [...rows.keys()].filter(i => image.partition(rows[i]!).leader !== null && !pending.has(i))
    return usable[this.#turn++ % usable.length] ?? 0
  }

  /** Names the next batch to a partition. `state` null: batches have no names at the level in force. `error`: why it can get none now. */
  async nameBatch(
    target: Topic,
    partition: number,
  ): Promise<{ readonly state: BatchState } | { readonly error: string }> {
    const fromOffset = await this.#endOf(target, partition)
    if (fromOffset === null) return { error: `partition ${partition} of ${target.name} has no leader now` }
    if (this.#producer === null || this.#producer.epoch > EPOCH_MAX) {
      const id = await this.#parts.newProducerId()
      if (id === null || !isUniqueProducerId(id))
        return { error: 'no controller has an id for this producer now' }
      this.#producer = { id, epoch: 0 }
    }
    const { id: producerId, epoch: producerEpoch } = this.#producer
    this.#producer.epoch += 2
    return { state: { kind: 'batch', producerId, producerEpoch, fromOffset } }
  }

  async #endOf({ id: topicId }: Topic, partition: number): Promise<number | null> {
    const { clock, peerClient } = this.#broker
    const known = this.#ends.get(`${topicId} ${partition}`)
    if (known !== undefined && clock.monotonic() - known.at < OFFSET_AGE_MS) return known.offset
    const request = { topicId, partition }
    const response = await peerClient.ask(peerClient.leaderOf(request), messages.showTargetEnd, request)
    return response === null || response.end < 0 ? null : response.end
  }

  /** Sends a batch once. So a response that says that it was not appended holds for ever. */
  async send(
    target: Topic,
    partition: number,
    records: readonly KeyAndValue[],
    state: BatchState | null,
  ): Promise<Outcome> {
    const { clock, expiryClock } = this.#broker
    const timestamp = Math.floor(expiryClock.epoch())
    const batch = batchWith(records, { timestamp, ...(state && { producer: state, baseSequence: 0 }) })
    const outcome = outcomeOf(await this.#parts.send(target.name, partition, batch), records.length)
    const key = `${target.id} ${partition}`
    if (outcome.kind !== 'delivered') this.#ends.delete(key)
    else this.#ends.set(key, { offset: outcome.baseOffset + records.length, at: clock.monotonic() })
    return outcome
  }

  /** Asks what has become of a batch. If it is not in the target, the leader there sees to it that it never will be. */
  async settle(
    target: Topic | undefined,
    partition: number,
    state: BatchState,
  ): Promise<Exclude<Outcome, { kind: 'refused' }>> {
    if (target === undefined || partition >= target.rows.length)
      return { kind: 'failed', message: 'its partition is deleted' }
    const { peerClient } = this.#broker
    const { producerId, producerEpoch } = state
    const fromOffset = this.#searched.get(state) ?? state.fromOffset
    const request = { topicId: target.id, partition, producerId, producerEpoch, fromOffset }
    const leader = peerClient.leaderOf(request)
    const response =
      typeof leader === 'number' ? await peerClient.askOnce(leader, messages.settleBatch, request) : UNKNOWN
    const { result, offset } = response === UNKNOWN ? { result: UNKNOWN, offset: -1 } : response
    if (result === 'appended') return { kind: 'delivered', baseOffset: offset }
    if (result === 'fenced') return { kind: 'failed', message: 'the batch has not arrived' }
    if (result === 'searching') this.#searched.set(state, offset)
    return {
      kind: 'inDoubt',
      message: `partition ${partition} of ${target.name} has no leader that can say whether the last jobs have arrived`,
    }
  }
}
