import { messageOf } from '../../base/errors.ts'
import { inParallel } from '../../base/in-parallel.ts'
import type { Loan } from '../../base/memory-pool.ts'
import { COPY_OF } from '../../metadata/topic-config.ts'
import { describeConfigs, RESOURCE, SOURCE } from '../../protocol/kafka/apis/describe-configs.ts'
import { fetch, type fetched, plainFetch, READ_COMMITTED } from '../../protocol/kafka/apis/fetch.ts'
import { listGroups } from '../../protocol/kafka/apis/list-groups.ts'
import { EARLIEST, LATEST, listOffsets } from '../../protocol/kafka/apis/list-offsets.ts'
import { offsetFetch } from '../../protocol/kafka/apis/offset-fetch.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import { wholeBatches } from '../../protocol/kafka/fetched-batches.ts'
import { NO_UUID } from '../../protocol/kafka/fields.ts'
import {
  nameOf,
  type Place,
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
import { clusterSettings } from './cluster-settings.ts'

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
const GROUPS_AT_ONCE = 4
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

  async topics(isWanted: (name: string) => boolean, names: readonly string[]): ReturnType<Source['topics']> {
    const found = (await this.#look(null)).filter(({ name, isInternal }) => !isInternal && isWanted(name!))
    const missing = names.filter(name => !found.some(topic => topic.name === name))
    const refused = (missing.length === 0 ? [] : await this.#look(missing)).map(({ name, errorCode }) =>
      errorCode === KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED
        ? `${name}: the source's user has no right to it`
        : `${name}: the source has no such topic`,
    )
    const places = found.flatMap(({ name, partitions }) =>
      partitions.map((_, partition) => ({ topic: name!, partition })),
    )
    // In this order, so that none of the three is above the next.
    const away = new Map<string, string>()
    const starts = await this.#offsets(places, EARLIEST, 0, away)
    const ends = await this.#offsets(places, LATEST, READ_COMMITTED, away)
    const written = await this.#offsets(places, LATEST, 0, away)
    const topics = found.map(({ name, partitions }) => ({
      name: name!,
      origin: this.#known.get(name!)!.origin,
      replicationFactor: partitions[0]?.replicaNodes.length ?? 1,
      partitions: partitions.map((_, partition): SourcePartition => {
        const place = { topic: name!, partition }
        const [key, lane] = [nameOf(place), this.#leaderOf(place).leaderId]
        if (away.has(key)) return { start: 0, end: 0, written: 0, lane, away: away.get(key)! }
        const [start, end] = [starts.get(key)!.offset, ends.get(key)!.offset]
        return { start, end: Math.max(start, end), written: written.get(key)!.offset, lane }
      }),
    }))
    return { topics, refused }
  }

  async #look(names: readonly string[] | null): Promise<Metadata['topics']> {
    const { topics, clusterId } = await this.#client.metadata(names)
    for (const { name, topicId, partitions, errorCode } of topics)
      if (errorCode === KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION) this.#known.delete(name!)
      else
        this.#known.set(name!, {
          origin: `${clusterId}/${topicId}`,
          leaders: partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex),
        })
    return topics
  }

  #leaderOf({ topic, partition }: Place): Known['leaders'][number] {
    return this.#known.get(topic)?.leaders[partition] ?? { leaderId: -1, leaderEpoch: -1 }
  }

  #byLeader<T extends Place>(places: readonly T[]): [leader: number, topics: [string, T[]][]][] {
    const all = Map.groupBy(places, place => this.#leaderOf(place).leaderId)
    return Array.from(all, ([leader, some]) => [leader, [...Map.groupBy(some, ({ topic }) => topic)]])
  }

  /** `away`: the reasons of the partitions that give no answer. Those in it are not asked again. */
  async #offsets(
    places: readonly Place[],
    timestamp: number,
    isolationLevel: number,
    away: Map<string, string>,
  ): Promise<Map<string, { readonly offset: number; readonly timestamp: number }>> {
    const found = new Map<string, { offset: number; timestamp: number }>()
    for (const [leader, wanted] of this.#byLeader(places.filter(place => !away.has(nameOf(place))))) {
      const topics = wanted.map(([name, some]) => ({
        name,
        partitions: some.map(({ partition }) => ({
          partitionIndex: partition,
          currentLeaderEpoch: -1,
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
    }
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
    const broker = places.length > 0 ? this.#leaderOf(places[0]!).leaderId : (this.#client.brokerIds[0] ?? -1)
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
    return { config: Object.fromEntries(copied.map(one => [one.name, one.value!])), oldest, bytes: 0 }
  }

  async groups(): Promise<SourceGroup[]> {
    await this.#look([])
    const found: SourceGroup[] = []
    for (const broker of this.#client.brokerIds) {
      const listed = await this.#client.ask(broker, listGroups, 4, { statesFilter: [] })
      if (listed.errorCode !== KAFKA_ERRORS.NONE)
        throw new Later(`broker ${broker} of the source says ${errorNameOf(listed.errorCode)} of its groups`)
      await inParallel(listed.groups, GROUPS_AT_ONCE, async ({ groupId, groupState }) => {
        const { errorCode, topics } = await this.#client.ask(broker, offsetFetch, 7, {
          groupId,
          topics: null,
          requireStable: false,
        })
        // Share groups have no offsets of this kind.
        if (
          errorCode === KAFKA_ERRORS.GROUP_ID_NOT_FOUND ||
          errorCode === KAFKA_ERRORS.GROUP_AUTHORIZATION_FAILED
        )
          return
        if (errorCode !== KAFKA_ERRORS.NONE)
          throw new Later(`group ${groupId}: the source says ${errorNameOf(errorCode)}`)
        const offsets = topics.flatMap(({ name: topic, partitions }) =>
          partitions.map(one => ({
            topic,
            partition: one.partitionIndex,
            offset: Number(one.committedOffset),
            metadata: one.metadata ?? '',
          })),
        )
        found.push({
          groupId,
          hasMembers: !['Empty', 'Dead'].includes(groupState),
          offsets: offsets.filter(({ offset }) => offset >= 0),
        })
      })
    }
    return found
  }

  settings(): Promise<string[]> {
    return clusterSettings(this.#client)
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
