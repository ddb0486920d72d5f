import { messageOf } from 'dmq-wire/base/errors'
import type { Loan } from '../../../shared/base/memory-pool.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { topicIdInOrigin } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF, LINEAGE } from '../../../shared/metadata/topic-config.ts'
import { describeConfigs, RESOURCE, SOURCE } from '../../../shared/protocol/kafka/apis/describe-configs.ts'
import { fetch, type fetched, plainFetch, READ_COMMITTED } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { EARLIEST, LATEST, listOffsets } from '../../../shared/protocol/kafka/apis/list-offsets.ts'
import type { BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { wholeBatches } from '../../../shared/protocol/kafka/fetched-batches.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import {
  nameOf,
  type Read,
  type Source,
  type SourceGroup,
  type SourcePartition,
  type SourceTopic,
  type TopicFacts,
  type Wanted,
} from '../ends.ts'
import { Later } from '../patience.ts'
import type { KafkaClient, Metadata } from './client.ts'
import { clusterSettings, readBackupFacts } from './cluster-settings.ts'
import { readGroups } from './source-groups.ts'

/** Configs that are copied even if the source's brokers give them: by its own defaults a target could delete what the source keeps. */
const ALWAYS = [
  'retention.ms',
  'retention.bytes',
  'cleanup.policy',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.type',
]
const FETCH = { ...plainFetch, isolationLevel: READ_COMMITTED, maxWaitMs: 0, minBytes: 0 }

type Known = {
  readonly origin: string
  readonly leaders: readonly { readonly leaderId: number; readonly leaderEpoch: number }[]
}

/** A cluster that speaks Kafka's protocol, read as by a consumer of committed records. */
export class KafkaSource implements Source {
  readonly isCluster = true
  readonly #client: KafkaClient
  readonly #known = new Map<string, Known>()

  constructor(client: KafkaClient) {
    this.#client = client
  }

  async topics(
    isWanted: (name: string) => boolean,
    names: readonly string[],
    asksAll = false,
  ): ReturnType<Source['topics']> {
    const found = (await this.#look(null, asksAll)).filter(
      ({ name, isInternal }) => !isInternal && isWanted(name!),
    )
    const origins = found.map(({ name }) => this.#known.get(name!)!.origin)
    const missing = names.filter(name => !found.some(topic => topic.name === name))
    const refused = (missing.length === 0 ? [] : await this.#look(missing)).map(({ name, errorCode }) =>
      errorCode === KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED
        ? `${name}: the source's user has no right to it`
        : `${name}: the source has no such topic`,
    )
    const places = found.flatMap(({ name, partitions }) =>
      partitions.map((_, partition) => ({ topic: name!, partition })),
    )
    // The last stable offset comes last. If it is below a high watermark from before, a transaction is open.
    const away = new Map<string, string>()
    const starts = await this.#offsets(places, EARLIEST, 0, away)
    const written = await this.#offsets(places, LATEST, 0, away)
    const ends = await this.#offsets(places, LATEST, READ_COMMITTED, away)
    const topics = found.map(({ name, partitions }, i) => ({
      name: name!,
      origin: origins[i]!,
      replicationFactor: partitions[0]?.replicaNodes.length ?? 1,
      partitions: partitions.map((_, partition): SourcePartition => {
        const place = { topic: name!, partition }
        const key = nameOf(place)
        const lane = this.#leaderOf(place).leaderId
        if (away.has(key)) return { start: 0, end: 0, written: 0, lane, away: away.get(key)! }
        const start = starts.get(key)!.offset
        const end = Math.max(start, ends.get(key)!.offset)
        return { start, end, written: Math.max(end, written.get(key)!.offset), lane }
      }),
    }))
    return { topics, refused }
  }

  async #look(names: readonly string[] | null, asksAll = false): Promise<Metadata['topics']> {
    const answer = await this.#client.metadata(names, asksAll)
    const shown = new Map(answer.topics.map(topic => [topic.name!, topic]))
    const originOf = (name: string): string => `${answer.clusterId}/${shown.get(name)?.topicId}`
    const hasShrunk = (name: string, { origin, leaders }: Known): boolean =>
      origin !== originOf(name) || shown.get(name)!.partitions.length < leaders.length
    const changed = (names ?? [...this.#known.keys()]).filter(
      name => this.#known.has(name) && hasShrunk(name, this.#known.get(name)!),
    )
    // One broker that lags, or has just started, does not prove that a topic is deleted.
    if (changed.length > 0 && !asksAll) return this.#look(names, true)

    for (const name of changed) if (this.#known.get(name)!.origin !== originOf(name)) this.#known.delete(name)
    for (const [name, { partitions, errorCode }] of shown) {
      if (errorCode === KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION) continue
      const leaders = [...(this.#known.get(name)?.leaders ?? [])]
      // A deposed leader would show an old end of its log, which looks like a loss of records.
      for (const one of partitions)
        if (one.leaderEpoch >= (leaders[one.partitionIndex]?.leaderEpoch ?? -1) || one.leaderId < 0)
          leaders[one.partitionIndex] = {
            leaderId: one.leaderId,
            leaderEpoch: Math.max(one.leaderEpoch, leaders[one.partitionIndex]?.leaderEpoch ?? -1),
          }
      this.#known.set(name, { origin: originOf(name), leaders })
    }
    return answer.topics
  }

  #leaderOf({ topic, partition }: TopicPartition): Known['leaders'][number] {
    return this.#known.get(topic)?.leaders[partition] ?? { leaderId: -1, leaderEpoch: -1 }
  }

  #byLeader<T extends TopicPartition>(places: readonly T[]): [leader: number, topics: [string, T[]][]][] {
    const all = Map.groupBy(places, place => this.#leaderOf(place).leaderId)
    return Array.from(all, ([leader, some]) => [leader, [...Map.groupBy(some, ({ topic }) => topic)]])
  }

  /** `away`: the reasons of the partitions that give no answer. Those in it are not asked again. */
  async #offsets(
    places: readonly TopicPartition[],
    timestamp: number,
    isolationLevel: number,
    away: Map<string, string>,
  ): Promise<Map<string, { readonly offset: number; readonly timestamp: number }>> {
    const found = new Map<string, { offset: number; timestamp: number }>()
    const leaders = this.#byLeader(places.filter(place => !away.has(nameOf(place))))
    const asking = leaders.map(async ([leader, wanted]) => {
      const topics = wanted.map(([name, some]) => ({
        name,
        partitions: some.map(place => ({
          partitionIndex: place.partition,
          currentLeaderEpoch: this.#leaderOf(place).leaderEpoch,
          timestamp,
        })),
      }))
      const answer = await this.#client
        .ask(leader, listOffsets, 5, { replicaId: -1, isolationLevel, topics })
        .catch(error => {
          if (!(error instanceof Later)) throw error
          for (const place of wanted.flatMap(([, some]) => some)) away.set(nameOf(place), error.message)
          return null
        })
      for (const { name, partitions } of answer?.topics ?? [])
        for (const { partitionIndex, errorCode, ...at } of partitions) {
          const key = nameOf({ topic: name, partition: partitionIndex })
          // Records from before Kafka 0.10 have no times. Their partition stops when it is read, and no other.
          if (timestamp >= 0 && errorCode === KAFKA_ERRORS.UNSUPPORTED_FOR_MESSAGE_FORMAT) continue
          if (errorCode === KAFKA_ERRORS.NONE) found.set(key, at)
          else away.set(key, `the source says ${errorNameOf(errorCode)}`)
        }
    })
    await Promise.all(asking)
    return found
  }

  async facts(topic: SourceTopic): Promise<TopicFacts | string> {
    try {
      return await this.#facts(topic)
    } catch (error) {
      // The next attempt may need other leaders.
      if (error instanceof Later) await this.#look([topic.name])
      throw error
    }
  }

  async #facts({ name, partitions }: SourceTopic): Promise<TopicFacts | string> {
    const resources = [{ resourceType: RESOURCE.topic, resourceName: name, configurationKeys: null }]
    const places = partitions.flatMap(({ away }, partition) =>
      away === undefined ? { topic: name, partition } : [],
    )
    // A leader is sure to know the topic.
    const broker = places.length > 0 ? this.#leaderOf(places[0]!).leaderId : this.#client.anyBrokerId
    const { errorCode, configs } = (await this.#client.ask(broker, describeConfigs, 2, { resources }))
      .results[0]!
    if (errorCode === KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
      return "the source's user lacks the right DESCRIBE_CONFIGS on it"
    if (errorCode !== KAFKA_ERRORS.NONE)
      throw new Later(`${name}: the source says ${errorNameOf(errorCode)} of its configs`)
    const copied = configs.filter(
      one =>
        one.value !== null &&
        one.name !== COPY_OF &&
        (one.configSource === SOURCE.topic || ALWAYS.includes(one.name)),
    )
    const away = new Map<string, string>()
    const firsts = await this.#offsets(places, 0, 0, away)
    for (const [key, why] of away) throw new Later(`${key}: ${why}`)
    const oldest = firsts
      .values()
      .reduce(
        (least, { timestamp }) => (timestamp < 0 ? least : Math.min(least ?? timestamp, timestamp)),
        null as number | null,
      )
    // The cursors in the logs of a standby's queues name the topics of its own source.
    const original = configs.find(({ name }) => name === COPY_OF)?.value
    const config = {
      ...(original && { [LINEAGE]: topicIdInOrigin(original) }),
      ...Object.fromEntries(copied.map(one => [one.name, one.value!])),
    }
    return { config, oldest, bytes: 0 }
  }

  groups(): Promise<SourceGroup[]> {
    return readGroups(this.#client)
  }

  settings(): Promise<string[]> {
    return clusterSettings(this.#client)
  }

  backupFacts(): Promise<BackupFacts | null> {
    return readBackupFacts(this.#client)
  }

  async read(wanted: readonly Wanted[], bytesMax: number, loan?: Loan): Promise<Read[]> {
    const reads = new Map<string, Read>()
    const leaders = this.#byLeader(wanted)
    for (const [leader, some] of leaders) {
      const maxBytes = Math.ceil(bytesMax / leaders.length)
      const topics = some.map(([name, places]) => ({
        name,
        topicId: NO_UUID,
        partitions: places.map(place => ({
          partition: place.partition,
          currentLeaderEpoch: this.#leaderOf(place).leaderEpoch,
          fetchOffset: place.offset,
          lastFetchedEpoch: place.epoch,
          logStartOffset: -1,
          partitionMaxBytes: maxBytes,
        })),
      }))
      try {
        const answer = await this.#client.ask(leader, fetch, 12, { ...FETCH, maxBytes, topics }, loan)
        for (const { name, partitions } of answer.topics)
          for (const one of partitions)
            reads.set(nameOf({ topic: name, partition: one.partitionIndex }), readOf(one))
      } catch (error) {
        if (!(error instanceof Later)) throw error
        for (const place of some.flatMap(([, places]) => places))
          reads.set(nameOf(place), { kind: 'later', why: messageOf(error) })
      }
    }
    // Fetches go by names. Only a look afterwards shows that each name still meant the same topic.
    await this.#look([...new Set(wanted.map(({ topic }) => topic))])
    return wanted.map(place =>
      this.#known.get(place.topic)?.origin === place.origin && this.#leaderOf(place).leaderId >= 0
        ? (reads.get(nameOf(place)) ?? { kind: 'later', why: 'the source holds it back for a quota' })
        : { kind: 'gone' },
    )
  }

  close(): void {
    this.#client.close()
  }
}

function readOf({ errorCode, divergingEpoch, records, abortedTransactions }: typeof fetched): Read {
  if (errorCode === KAFKA_ERRORS.OFFSET_OUT_OF_RANGE) return { kind: 'outOfRange' }
  if (errorCode === KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
    return { kind: 'failed', why: "the source's user lacks the right READ on it" }
  if (errorCode !== KAFKA_ERRORS.NONE)
    return { kind: 'later', why: `the source says ${errorNameOf(errorCode)}` }
  if (divergingEpoch.endOffset >= 0) return { kind: 'diverged', from: divergingEpoch.endOffset }
  const bytes = (records.length === 1 ? records[0] : Buffer.concat(records as Buffer[])) as Buffer
  return { kind: 'batches', batches: [...wholeBatches(bytes)], aborted: abortedTransactions ?? [] }
}
