import { DmqError } from 'dmq-wire/base/errors'
import { timeoutOf, within } from '../../shared/io/clock.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import { decompressed } from '../../shared/protocol/kafka/compression.ts'
import { wholeBatches } from '../../shared/protocol/kafka/fetched-batches.ts'
import { isControl, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn } from '../../shared/protocol/kafka/records.ts'
import type { RequestIn, ResponseIn } from '../../shared/protocol/peers/message.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker, Led } from '../broker/broker.ts'
import { unavailable } from './requests.ts'
import type { StoredRecord } from './stored.ts'

const READ_BYTES = 256 * 1024
const COMMIT_MS = 5_000
/** How long another node may take to say which leader it knows. */
const WITNESS_MS = 1_000

type Read = RequestIn<typeof messages.readSchemas>
type Page = ResponseIn<typeof messages.readSchemas>

/** The partition of the registry at its leader. Every method throws REGISTRY_UNAVAILABLE if this node does not lead it. */
export class LeaderLog {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
    broker.peers.serve(messages.readSchemas, read => this.#read(read))
    broker.peers.serve(messages.schemasEpoch, ({ topicId }) => this.#epoch(topicId))
  }

  led(): Led {
    const led = this.#broker.led(this.#broker.clusterView.image.topic(SCHEMAS_TOPIC), 0)
    if ('refused' in led || !led.hosted.knowsCommitted)
      throw unavailable(`${SCHEMAS_TOPIC} is changing its leader`)
    return led
  }

  async #read({ topicId, offset: wanted, waitMs, confirms }: Read): Promise<Page> {
    if (confirms) await this.#confirm()
    else if (wanted === this.led().hosted.highWatermark) await this.#more(waitMs)
    const { topic, hosted } = this.led()
    if (topic.id !== topicId) throw unavailable(`${SCHEMAS_TOPIC} was created again`)
    const { highWatermark: end, deleteHorizon } = hosted
    const offset = Math.max(wanted, hosted.start)
    if (offset >= end) return { records: [], next: end, end, deleteHorizon }

    const result = await hosted.read({ offset, bytesMax: READ_BYTES, upTo: 'highWatermark' })
    if (result.kind !== 'records') throw unavailable(`${SCHEMAS_TOPIC} cannot be read at offset ${offset}`)
    const batches = [...wholeBatches(Buffer.concat(result.batches))]
    const records: StoredRecord[] = []
    for (const batch of batches.filter(batch => !isControl(batch))) {
      const opened = await decompressed(batch).catch(() =>
        Promise.reject(unavailable(`a batch of ${SCHEMAS_TOPIC} is corrupt`)),
      )
      for (const record of recordsIn(opened))
        if (record.offset >= offset)
          records.push({ key: record.key?.toString() ?? '', value: record.value?.toString() ?? null })
    }
    return {
      records,
      next: batches.length === 0 ? end : lastOffsetOf(batches.at(-1)!) + 1,
      end,
      deleteHorizon,
    }
  }

  async #more(waitMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.led().hosted.whenMore(resolve)
    await within(promise, waitMs, this.#broker.clock, undefined)
    cancel()
  }

  /** A leader that was paused or cut off does not know that it has a successor. One of its replicas would. */
  async #confirm(): Promise<void> {
    const { topic, partition, hosted } = this.led()
    // Below the minimum ISR, a replica that this node takes for offline can be elected.
    if (!hosted.isCommitting) throw unavailable(`${SCHEMAS_TOPIC} has too few in-sync replicas`)
    const epochs = await this.#epochsAt(partition.replicas, topic.id)
    if (epochs.some(epoch => epoch === null || epoch > partition.leaderEpoch))
      throw unavailable(`the replicas of ${SCHEMAS_TOPIC} do not confirm its leader`)
  }

  #epochsAt(brokerIds: readonly number[], topicId: string): Promise<(number | null)[]> {
    const { clusterView, clock, peerClient } = this.#broker
    const others = brokerIds.filter(id => id !== clusterView.brokerId && clusterView.image.isActive(id))
    return Promise.all(
      others.map(id =>
        within(peerClient.ask(id, messages.schemasEpoch, { topicId }), WITNESS_MS, clock, null),
      ),
    )
  }

  async #epoch(topicId: string): Promise<number | null> {
    const { clusterView } = this.#broker
    const rowIn = (image: Image): number | undefined => image.topicById(topicId)?.rows[0]
    await this.#broker.waitForMetadata(image => rowIn(image) !== undefined, WITNESS_MS)
    const row = rowIn(clusterView.image)
    return row === undefined || !clusterView.serves ? null : clusterView.image.partition(row).leaderEpoch
  }

  /** Appends the records if the log ends at `offset`, and resolves when they are committed. Throws COMMIT_TIMEOUT if that is unknown. */
  async append(records: readonly StoredRecord[], offset: number, mayWrite: () => void): Promise<void> {
    const broker = this.#broker
    // A node that does not know the topic yet would say that there is no schema.
    if (offset === 0) await this.#announce()
    await broker.capacity()
    mayWrite()
    const { hosted } = this.led()
    if (hosted.end !== offset) throw unavailable('an earlier change is not committed yet')
    if (broker.writeFault !== null) throw unavailable(broker.writeFault)

    const bytes = records.map(({ key, value }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
    }))
    const result = hosted.appendAsLeader(batchWith(bytes, { timestamp: broker.expiryClock.epoch() }))
    if (result.kind !== 'appended') throw unavailable(`${SCHEMAS_TOPIC} has too few in-sync replicas`)
    const committed = new Promise<boolean>(resolve => hosted.whenCommitted(result.endOffset, resolve))
    if (!(await within(committed, timeoutOf(broker.clock, COMMIT_MS), broker.clock, false)))
      throw outcomeUnknown()
  }

  async #announce(): Promise<void> {
    const all = this.#broker.clusterView.image.brokers().map(({ brokerId }) => brokerId)
    const epochs = await this.#epochsAt(all, this.led().topic.id)
    if (epochs.some(epoch => epoch === null))
      throw unavailable(`not all storage nodes know ${SCHEMAS_TOPIC} yet`)
  }
}

export function outcomeUnknown(): DmqError {
  return new DmqError(
    'COMMIT_TIMEOUT',
    `the leader of ${SCHEMAS_TOPIC} has not confirmed the change. It may still take effect`,
  )
}
