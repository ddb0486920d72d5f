import { type DmqError, ERRORS } from 'dmq-wire/base/errors'
import type { Duties } from '../metadata-node/controller/controller.ts'
import { OWN_WRITE } from '../metadata-node/controller/proposer.ts'
import { topicRequest } from '../metadata-node/rest-api/topics/create-topic.ts'
import { assert } from '../shared/base/assert.ts'
import { validatorFor } from '../shared/http/validation.ts'
import { within } from '../shared/io/clock.ts'
import { nodeClock } from '../shared/io/node-clock.ts'
import { configTexts } from '../shared/metadata/config-texts.ts'
import { AUDIT_TOPIC } from '../shared/metadata/internal-topics.ts'
import { minIsrFor } from '../shared/metadata/min-isr.ts'
import { isRegistryTopic, SCHEMAS_TOPIC } from '../shared/metadata/schemas-topic.ts'
import { COPY_OF, OWNS_SCHEMAS } from '../shared/metadata/topic-config.ts'
import { produce } from '../shared/protocol/kafka/apis/produce.ts'
import { partitionOfKey } from '../shared/protocol/kafka/partitioner.ts'
import { batchWith } from '../shared/protocol/kafka/records.ts'
import { CreateTopicBody } from '../shared/protocol/rest/schemas.ts'
import type { LocalPartition } from '../storage-node/broker/local-partition.ts'
import { limitsOf, stampTimes } from '../storage-node/kafka-api/records/batch-faults.ts'
import { ownBatchFault } from '../storage-node/kafka-api/records/record-faults.ts'
import { validatesSchemas, withKnownSchemas } from '../storage-node/kafka-api/records/schema-validation.ts'
import { listed } from './listed.ts'
import type { Nodes } from './nodes.ts'
import { contentOf, storedRecords } from './stored-records.ts'
import type { NewRecord, Position, StoredRecord, TopicOptions, Within } from './types.ts'
import { until, WITHIN_MS } from './until.ts'

const isTopic = validatorFor(CreateTopicBody, 'topic')

/** Topics of the cluster, and their records. */
export class Topics {
  readonly #nodes: Nodes
  /** Turn of the next record without a key. Such records go to one partition after the other. */
  #turn = 0

  constructor(nodes: Nodes) {
    this.#nodes = nodes
  }

  /** Creates a topic. Resolves when every partition can be written, or has a leader if too few brokers run for that. */
  async create(name: string, { partitions = 1, replicas, config = {} }: TopicOptions): Promise<void> {
    const size = { numPartitions: partitions, ...(replicas !== undefined && { replicationFactor: replicas }) }
    const topic = { topicName: name, ...size, config }
    const verdict = isTopic(topic)
    if (verdict !== true) throw verdict.error
    await this.#change(({ topics }) => topics.create(topicRequest(topic), OWN_WRITE), replicas)
    const { image, running } = this.#nodes
    const made = image.topic(name)!
    const isWritable =
      running.length >= minIsrFor(made.config, image.cluster, made.replicationFactor).required
    for (let partition = 0; partition < partitions; partition++) await this.#led(name, partition, isWritable)
  }

  async delete(name: string): Promise<void> {
    await this.#change(({ topics }) => topics.delete(name, true, OWN_WRITE))
  }

  async deleteAll(): Promise<void> {
    const { image } = this.#nodes
    const hasRegistry = image.topicNames.some(name => isRegistryTopic(image.topic(name)!))
    // Its topic stays, and with it the highest id: clients remember schemas by their ids.
    if (hasRegistry) await this.#nodes.atRegistry(registry => registry.change('clear', null))
    const names = image.topicNames.filter(
      name => name !== AUDIT_TOPIC && !(hasRegistry && name === SCHEMAS_TOPIC),
    )
    await Promise.all(names.map(name => this.delete(name)))
  }

  async deleteQuotas(): Promise<void> {
    for (const { limits, ...entity } of this.#nodes.image.cluster.quotas ?? []) {
      const none = Object.fromEntries(Object.keys(limits).map(name => [name, null]))
      await this.#change(({ proposer }) =>
        proposer.submit(OWN_WRITE, () => ({ type: 'ChangeQuotaCommand', ...entity, limits: none })),
      )
    }
  }

  /** Sets the configs of all brokers to these, and no others. */
  async configure(config: Readonly<Record<string, string>>): Promise<void> {
    const before = this.#nodes.image.cluster.config ?? {}
    const others = Object.keys(before).filter(name => !(name in config))
    const change = { ...Object.fromEntries(others.map(name => [name, null])), ...configTexts(config) }
    if (Object.entries(change).every(([name, value]) => before[name] === value)) return
    await this.#change(({ proposer }) =>
      proposer.submit(OWN_WRITE, () => ({ type: 'ChangeClusterConfigCommand', config: change })),
    )
  }

  /** Makes a change at the controller. Resolves when it is done, and all brokers know. `replicas`: number of brokers that it needs. */
  async #change(change: (duties: Duties) => Promise<unknown>, replicas = 0): Promise<void> {
    const version = await this.#nodes.atController(async ({ controller, metadata }) => {
      try {
        await change(controller.duties)
        return metadata.image.version
      } catch (error) {
        const { code } = error as DmqError
        // A broker that runs may have got no core for a while, and be taken for gone. It will be back.
        const isPassing = code === 'NOT_ENOUGH_BROKERS' && replicas <= this.#nodes.running.length
        if (isPassing || ERRORS[code]?.status === 503) return null
        throw error
      }
    })

    await this.#nodes.reached(version)
  }

  /** Returns the partition at its leader. `isToWrite`: waits until the leader can commit records. */
  #led(topic: string, partition: number, isToWrite = false, withinMs = WITHIN_MS): Promise<LocalPartition> {
    return until(
      () => {
        const partitions = this.#nodes.image.topic(topic)?.rows.length ?? partition + 1
        if (partition >= partitions)
          throw new Error(`topic ${topic} has no partition ${partition}: it has ${partitions}, from 0 on`)
        const hosted = this.#nodes.leaderOf(topic, partition)
        return hosted === null || (isToWrite && !hosted.isCommitting) ? null : hosted
      },
      withinMs,
      () => this.#whyNot(topic, partition),
    )
  }

  #whyNot(topic: string, partition: number): string {
    const { image, lastLogLines } = this.#nodes
    return image.topic(topic) === undefined
      ? `there is no topic ${topic}; there are ${image.topicNames.join(', ') || 'none'}`
      : `partition ${partition} of ${topic} cannot be reached: too few of its brokers run. ${lastLogLines}`
  }

  /** Returns the id of the broker that leads the partition. */
  async leader(topic: string, partition: number): Promise<number> {
    return (await this.#led(topic, partition)).brokerId
  }

  /** Writes one record after the other, as a producer with acks=all. */
  async produce(topic: string, records: readonly NewRecord[]): Promise<Position[]> {
    if (this.#nodes.image.topic(topic)?.config[COPY_OF])
      throw new Error(`${topic} is being copied, and takes no other records`)
    if (topic === SCHEMAS_TOPIC && this.#nodes.image.topic(topic)?.config[OWNS_SCHEMAS] === 'true')
      throw new Error(`only the schema registry writes to ${topic}`)
    const positions: Position[] = []
    for (const record of records) {
      const partition = record.partition ?? (await this.#partitionFor(topic, record))
      await this.#led(topic, partition, true)
      const batch = this.#batchOf(topic, record)
      await this.#validateSchemas(topic, batch)
      positions.push({ partition, offset: await this.#append(topic, partition, batch) })
    }
    return positions
  }

  /** Resolves with the offset of the batch when it is committed. On a starved machine a leader may be fenced meanwhile. */
  async #append(topic: string, partition: number, batch: Buffer): Promise<number> {
    for (let hosted = await this.#led(topic, partition, true); ;) {
      const { leaderEpoch } = hosted
      const appended = hosted.appendAsLeader(Buffer.from(batch), { needsMinIsr: false })
      assert(appended.kind === 'appended', 'a batch without a producer is always taken')
      const offset = appended.baseOffset
      do {
        const committing = new Promise<boolean>(resolve => hosted.whenCommitted(offset + 1, resolve))
        const isCommitted = await within<boolean | null>(committing, WITHIN_MS, nodeClock, null)
        if (isCommitted) return offset
        if (isCommitted === null)
          throw new Error(
            `too few replicas of ${topic}-${partition} are in sync: the record may be committed later, or never`,
          )
        hosted = await this.#led(topic, partition, true)
        // Only one leader writes in an epoch, so this tells whether the next one has the record.
      } while (offset < hosted.end && hosted.epochAt(offset) === leaderEpoch)
    }
  }

  /** Returns a batch that holds the record. Throws if brokers would refuse it. */
  #batchOf(topic: string, record: NewRecord): Buffer {
    const { image, expiryClock } = this.#nodes
    const now = expiryClock.epoch()
    const batch = batchWith([contentOf(record)], { timestamp: record.timestamp ?? now })
    const limits = limitsOf(image.configOf(image.topic(topic)!))
    const fault = ownBatchFault(batch, {
      ...limits,
      version: produce.versions.max,
      now,
      isInTransaction: false,
    })
    if (fault !== null) throw new Error(`${topic} does not take this record: ${fault.message}`)
    stampTimes(batch, { ...limits, now })
    return batch
  }

  async #validateSchemas(name: string, records: Buffer): Promise<void> {
    const topic = this.#nodes.image.topic(name)!
    if (!validatesSchemas(topic.config)) return
    const judged = await this.#nodes.atRegistry(registry =>
      withKnownSchemas({ records }, topic, registry, nodeClock),
    )
    if ('errorCode' in judged) throw new Error(`${name} does not take this record: ${judged.message}`)
  }

  async #partitionFor(topic: string, record: NewRecord): Promise<number> {
    await this.#led(topic, 0)
    const count = this.#nodes.image.topic(topic)!.rows.length
    const { key } = contentOf(record)
    return key === null ? this.#turn++ % count : partitionOfKey(key, count)
  }

  /** Returns records in the order of partitions and offsets. `atLeast`: waits until there are so many. */
  async records(
    topic: string,
    { atLeast = 0, withinMs = WITHIN_MS }: Within & { atLeast?: number },
  ): Promise<StoredRecord[]> {
    let leaders: LocalPartition[] = []
    const read = async (): Promise<StoredRecord[]> =>
      (await Promise.all(leaders.map(hosted => storedRecords(hosted)))).flat()
    return until(
      async () => {
        leaders = await this.#leaders(topic, withinMs)
        // Each record has an offset, so until there are enough of those, nothing needs to be read.
        if (leaders.reduce((sum, { start, end }) => sum + end - start, 0) < atLeast) return null
        const found = await read()
        return found.length >= atLeast ? found : null
      },
      withinMs,
      async () => {
        const found = await read()
        return `${topic} has ${found.length} records of ${atLeast}:${listed(found, 'last')}\n${this.#nodes.lastLogLines}`
      },
    )
  }

  async #leaders(topic: string, withinMs: number): Promise<LocalPartition[]> {
    await this.#led(topic, 0, false, withinMs)
    const { rows } = this.#nodes.image.topic(topic)!
    return Promise.all(Array.from(rows, (_, partition) => this.#led(topic, partition, false, withinMs)))
  }
}
