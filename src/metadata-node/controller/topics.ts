import { counted } from 'dmq-wire/base/counted'
import { DmqError } from 'dmq-wire/base/errors'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import type { Random } from '../../shared/io/random.ts'
import { PARTITIONS_PER_REQUEST_MAX } from '../../shared/metadata/commands/create-topic.ts'
import { AUDIT_TOPIC, INTERNAL_TOPICS, internalPartitions } from '../../shared/metadata/internal-topics.ts'
import { newTopicConfig } from '../../shared/metadata/min-isr.ts'
import { queueTopicOf } from '../../shared/metadata/schedule-topic.ts'
import { isRegistryTopic } from '../../shared/metadata/schemas-topic.ts'
import { topicOfQueue } from '../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { OWNS_SCHEMAS, QUEUE_TOPIC, SCHEDULE_TARGET } from '../../shared/metadata/topic-config.ts'
import { isStaying, topicDefaults } from '../../shared/metadata/topic-defaults.ts'
import type { MetadataState } from '../node/metadata-state.ts'
import { placeWithAbsentHosts } from './placement/absent-hosts.ts'
import { brokerLoads, plannedLists, type ResourcesOf } from './placement/image-view.ts'
import { placePartitions } from './placement/place-partitions.ts'
import { preferring } from './placement/preferred-leader.ts'
import type { BrokerLoad } from './placement/view.ts'
import type { Intent, Proposer, Write } from './proposer.ts'
import { checkRegistryConfig, checkRegistryMark, ofRegistry } from './schemas-topic-rules.ts'
import { checkTierSwitch } from './tier-rules.ts'

export type TopicRequest = {
  readonly topicName: string
  readonly config: Readonly<Record<string, string>>
} & (
  | {
      /** Left out: the cluster's default. */
      readonly numPartitions?: number | undefined
      readonly replicationFactor?: number | undefined
      /** True: hosts that are down get replicas too, if the others are too few. So it is for the default number anyway. */
      readonly allowOffline?: boolean | undefined
      /** A topic of one partition gets the leader of this partition, as long as leaders stay even. Its topic may be only proposed yet. */
      readonly ledWith?: TopicPartition | undefined
    }
  | { readonly assignments: readonly (readonly number[])[] }
)

export type PartitionsRequest = {
  readonly topicName: string
  readonly numPartitions: number
  readonly assignments?: readonly (readonly number[])[]
}

type Assignments = readonly (readonly number[])[]

type Parts = {
  readonly proposer: Proposer
  readonly metadata: MetadataState
  readonly random: Random
  readonly resourcesOf: ResourcesOf
}

/** Creates, changes and deletes topics. A `write` of null means a dry run: nothing changes, but the same errors are thrown. */
export class Topics {
  readonly #parts: Parts
  /** Partitions that are proposed, and not in the image yet. Without them, topics that come together would all go to the same brokers. */
  readonly #coming = {
    partitions: 0,
    replicas: new Map<number, number>(),
    leaders: new Map<number, number>(),
    /** The replicas of new topics, by name. */
    topics: new Map<string, Assignments>(),
  }

  constructor(parts: Parts) {
    this.#parts = parts
  }

  create(request: TopicRequest, write: Write | null): Promise<void> {
    return this.#submit(write, () => this.commandFor(request))
  }

  async #submit(write: Write | null, decide: () => Intent): Promise<void> {
    const { proposer } = this.#parts
    if (write === null) return void proposer.check(decide())

    let placed: Assignments = []
    let created = ''
    try {
      await proposer.submit(write, () => {
        const intent = decide()
        if ('assignments' in intent) placed = intent.assignments
        if (intent.type === 'CreateTopicCommand') {
          created = intent.topicName
          this.#coming.topics.set(created, placed)
        }
        this.#count(placed, 1)
        return intent
      })
    } finally {
      this.#coming.topics.delete(created)
      this.#count(placed, -1)
    }
  }

  #count(assignments: Assignments, by: 1 | -1): void {
    const add = (counts: Map<number, number>, brokerId: number): void => {
      const count = (counts.get(brokerId) ?? 0) + by
      if (count === 0) counts.delete(brokerId)
      else counts.set(brokerId, count)
    }
    this.#coming.partitions += by * assignments.length
    for (const replicas of assignments) {
      for (const brokerId of replicas) add(this.#coming.replicas, brokerId)
      if (replicas.length > 0) add(this.#coming.leaders, replicas[0]!)
    }
  }

  /** The command that creates the topic, its partitions placed. */
  commandFor(request: TopicRequest): Intent {
    const { topicName, config } = request
    // A taken name is reported first, even when there are too few brokers as well.
    if (this.#parts.metadata.image.topic(topicName) !== undefined)
      throw new DmqError('TOPIC_ALREADY_EXISTS', `topic ${topicName} exists already`)
    // Deletions, backups and delayed records take a topic and a queue with one name for parts of each other.
    if (topicOfQueue(this.#parts.metadata.image, topicName) !== topicName)
      throw new DmqError(
        'INVALID_TOPIC',
        `${topicName} is the name of a queue that would not read this topic. Choose another name`,
      )

    const assignments = 'assignments' in request ? request.assignments : this.#placeTopic(request)
    if (INTERNAL_TOPICS.has(topicName) && assignments.length !== internalPartitions(topicName))
      throw internal(
        topicName,
        `it has ${counted(internalPartitions(topicName), 'partition')}, and storage nodes make it when they need it`,
      )
    checkRegistryMark(topicName, assignments.length, config ?? {})

    return {
      type: 'CreateTopicCommand',
      topicName,
      topicId: this.#parts.random.uuid(),
      assignments,
      config: {
        ...newTopicConfig(assignments[0]?.length ?? 0, this.#parts.metadata.image.cluster),
        ...config,
      },
    }
  }

  #placeTopic(request: Exclude<TopicRequest, { assignments: unknown }>): number[][] {
    const { image } = this.#parts.metadata
    const defaults = topicDefaults(image)
    const {
      numPartitions = defaults.numPartitions,
      replicationFactor = defaults.replicationFactor,
      ledWith,
    } = request
    const leader = numPartitions === 1 && ledWith ? this.#preferredLeaderOf(ledWith) : undefined
    const brokers = preferring(this.#brokerLoads(), leader)
    const size = { partitions: numPartitions, replicationFactor, seed: this.#seed }
    if (request.replicationFactor !== undefined && request.allowOffline !== true)
      return placePartitions({ brokers }, size)
    return placeWithAbsentHosts(
      brokers.filter(({ brokerId }) => isStaying(image.broker(brokerId)!)),
      size,
    )
  }

  #preferredLeaderOf({ topic, partition }: TopicPartition): number | undefined {
    const { image } = this.#parts.metadata
    const row = image.topic(topic)?.rows[partition]
    return (
      row === undefined ? this.#coming.topics.get(topic)?.[partition] : image.partition(row).replicas
    )?.[0]
  }

  /** `force`: deletes even a topic in which coordinators, the registry or a queue keep their state. */
  async delete(topicName: string, force: boolean, write: Write): Promise<void> {
    if (topicName === AUDIT_TOPIC)
      throw new DmqError('INTERNAL_TOPIC', `${topicName} is the audit log, which nobody deletes`)
    if (INTERNAL_TOPICS.has(topicName) && !force)
      throw internal(topicName, 'all of that would be lost; with force=true it is deleted all the same')
    const topic = this.#parts.metadata.image.topic(topicName)
    if (topic !== undefined && isRegistryTopic(topic) && !force)
      throw ofRegistry('without them no record could be decoded; with force=true it is deleted all the same')
    if (topic !== undefined && queueTopicOf(topic) !== null && !force)
      throw ofQueue(
        topicName,
        'dmq queue purge and dmq queue delete remove them; with force=true it is deleted all the same',
      )
    await this.#parts.proposer.submit(write, () => ({ type: 'DeleteTopicCommand', topicName }))
  }

  updateConfig(
    topicName: string,
    config: Readonly<Record<string, string | null>>,
    write: Write | null,
  ): Promise<void> {
    if (topicName === AUDIT_TOPIC) checkAuditConfig(config)
    return this.#submit(write, () => {
      const { image } = this.#parts.metadata
      const topic = image.topic(topicName)
      if (topic !== undefined) {
        checkRegistryConfig(topic, config)
        checkQueueLogConfig(topic, config)
        checkTierSwitch(image, topic, config)
      }
      return { type: 'UpdateTopicConfigCommand', topicName, config }
    })
  }

  createPartitions(request: PartitionsRequest, write: Write | null): Promise<void> {
    return this.#submit(write, () => this.#partitionsCommand(request))
  }

  #partitionsCommand({ topicName, numPartitions, assignments }: PartitionsRequest): Intent {
    const topic = this.#parts.metadata.image.topic(topicName)
    if (topic === undefined)
      throw new DmqError('UNKNOWN_TOPIC', `topic ${JSON.stringify(topicName)} does not exist`)
    if (INTERNAL_TOPICS.has(topicName))
      throw internal(topicName, 'with another number of partitions nothing would be found there')
    if (topic.config[OWNS_SCHEMAS] === 'true') throw ofRegistry('they stand in one partition')

    const from = topic.rows.length
    const added = numPartitions - from
    if (added <= 0) {
      throw new DmqError(
        'INVALID_PARTITIONS',
        `topic ${topicName} has ${counted(from, 'partition')}; the number is the new total and must be larger, ${numPartitions} was given`,
      )
    }
    if (added > PARTITIONS_PER_REQUEST_MAX) {
      const most = `${counted(added, 'partition')} would be added; one request adds at most ${PARTITIONS_PER_REQUEST_MAX}`
      throw new DmqError('INVALID_PARTITIONS', most)
    }
    if (assignments !== undefined && assignments.length !== added) {
      throw new DmqError(
        'INVALID_REPLICA_ASSIGNMENT',
        `${added === 1 ? '1 partition is' : `${added} partitions are`} added, assignments has ${assignments.length}`,
      )
    }

    const lists =
      assignments ??
      placePartitions(
        { brokers: this.#brokerLoads() },
        {
          partitions: added,
          replicationFactor: topic.replicationFactor,
          existing: plannedLists(this.#parts.metadata.image, topic),
          seed: this.#seed,
        },
      )
    return { type: 'CreatePartitionsCommand', topicName, from, assignments: lists }
  }

  /** The number of all partitions decides between equal brokers: it is the same on every node, and another with every topic. */
  get #seed(): number {
    return this.#parts.metadata.image.partitionCount + this.#coming.partitions
  }

  #brokerLoads(): BrokerLoad[] {
    const coming = this.#coming
    return brokerLoads(this.#parts.metadata.image, this.#parts.resourcesOf).map(load => ({
      ...load,
      replicas: load.replicas + (coming.replicas.get(load.brokerId) ?? 0),
      leaders: load.leaders + (coming.leaders.get(load.brokerId) ?? 0),
    }))
  }
}

function internal(topicName: string, why: string): DmqError {
  return new DmqError(
    'INTERNAL_TOPIC',
    `${topicName} keeps what groups and transactions have come to: ${why}`,
  )
}

function ofQueue(topicName: string, advice: string): DmqError {
  return new DmqError('INTERNAL_TOPIC', `${topicName} stores the jobs of a queue: ${advice}`)
}

/** Without its target the log would be an ordinary topic, whose jobs never run and whose records anybody may delete. */
function checkQueueLogConfig(topic: Topic, config: Readonly<Record<string, string | null>>): void {
  const target = queueTopicOf(topic)
  if (target !== null && SCHEDULE_TARGET in config && config[SCHEDULE_TARGET]?.trim() !== target)
    throw ofQueue(topic.name, `its ${SCHEDULE_TARGET} cannot be changed`)
  if (
    target !== null &&
    QUEUE_TOPIC in config &&
    (config[QUEUE_TOPIC]?.trim() || undefined) !== topic.config[QUEUE_TOPIC]
  )
    throw ofQueue(topic.name, `its ${QUEUE_TOPIC} cannot be changed. Create another queue on that topic`)
}

/** Without a value of its own, the audit log would follow the configs of all brokers, which operators may set. */
function checkAuditConfig(config: Readonly<Record<string, string | null>>): void {
  const allowed = ['retention.ms', 'retention.bytes', 'segment.ms', 'segment.bytes', 'min.insync.replicas']
  const other = Object.keys(config).find(key => !allowed.includes(key) || config[key] === null)
  if (other !== undefined)
    throw new DmqError(
      'INTERNAL_TOPIC',
      `${other} of the audit log cannot be ${config[other] === null ? 'removed' : 'set'}. These can be set: ${allowed.join(', ')}`,
    )
}
