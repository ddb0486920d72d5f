import { timeText } from 'dmq-wire/base/time-text'
import { inParallel } from '../../shared/base/in-parallel.ts'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import { sleep } from '../../shared/io/clock.ts'
import { scheduleTargetOf } from '../../shared/metadata/schedule-topic.ts'
import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import {
  type Config,
  type NewTopic,
  nameOf,
  type Source,
  type SourceTopic,
  type Target,
  type TargetTopic,
  type TopicFacts,
} from './ends.ts'
import { inexactFault } from './inexact-times.ts'
import { type CopyOptions, matches } from './options.ts'
import type { Outages, Subject } from './outages.ts'
import { PartitionCopy } from './partition-copy.ts'
import { PAUSE_MS } from './patience.ts'
import { QueueParts } from './queue-parts.ts'
import { deadLetterRenamer } from './renamed-letters.ts'
import { renamedTopicConfig } from './renaming.ts'
import {
  checkEnds,
  configDifferences,
  configFor,
  isCompacted,
  retentionLoss,
  tombstoneWarning,
} from './topic-plan.ts'

export type PlannedTopic = {
  readonly source: SourceTopic
  readonly facts: TopicFacts
  /** When the facts were read, in monotonic milliseconds. */
  readonly factsAt: number
  readonly topic: NewTopic
  readonly before: TargetTopic | undefined
  readonly partitions: readonly PartitionCopy[]
}

export const TOPICS_AT_ONCE = 4
/** A topic may be compacted from one day to the next, and `--keep` has to know. */
const FACTS_MS = 60_000
const SCHEMAS_ARE_LEFT_OUT = `the source has a schema registry, and its topic is not copied. If these records have schemas, add --topic ${SCHEMAS_TOPIC}`

function absenceOf(place: TopicPartition): Subject {
  return { key: `${place.topic} ${place.partition} is away`, text: `${nameOf(place)} is not copied` }
}

/** Looks at both ends, and decides which topics are copied, and how. It changes neither end. */
export class Planner {
  readonly #source: Source
  readonly #target: Target
  readonly #outages: Outages
  readonly #options: CopyOptions
  /** By their names at the source. */
  readonly #planned = new Map<string, PlannedTopic>()
  /** The topics of the queues that were named in the place of a topic. */
  readonly #topicsOfQueues = new Set<string>()
  readonly #refused = new Map<string, string>()
  /** Topics that were planned, and that the source no longer shows. */
  readonly #deleted = new Set<string>()
  readonly #queueParts: QueueParts
  #missing: readonly string[] = []
  /** Whether the target had topics at the first look. */
  hadTopics: boolean | null = null

  constructor(source: Source, target: Target, outages: Outages, options: CopyOptions) {
    this.#source = source
    this.#target = target
    this.#outages = outages
    this.#options = options
    this.#queueParts = new QueueParts(options, topic => outages.retry(() => source.facts(topic)))
  }

  get topics(): PlannedTopic[] {
    return [...this.#planned.values()]
  }

  get faults(): string[] {
    const deleted = Array.from(this.#deleted, name => `${name}: the source has deleted it. The copy stays`)
    return [...this.#missing, ...this.#refused.values(), ...deleted]
  }

  /** `name`: that at the source. */
  topic(name: string): PlannedTopic | undefined {
    return this.#planned.get(name)
  }

  isLeftOut(name: string): boolean {
    return this.#refused.has(name) || this.#queueParts.leftAlone.has(QueueParts.ownerOf(name) ?? '')
  }

  /** Reads the configs at both ends again. They may have changed during a long run. */
  async nameConfigDifferences(): Promise<void> {
    const there = await this.#outages.retry(() => this.#target.topics())
    await inParallel(this.topics, TOPICS_AT_ONCE, async ({ source, topic }) => {
      const facts = await this.#outages.retry(() => this.#source.facts(source))
      if (typeof facts !== 'string') this.#configOf(source.name, facts, there.get(topic.name))
    })
  }

  async plan(): Promise<void> {
    const found = await this.lookAtSource(place => this.#copyOf(place)?.isWhole !== true)
    const there = await this.#outages.retry(() => this.#target.topics())
    const topics = await this.#queueParts.withoutLiveQueues(found, there)
    await this.#queueParts.followRenames(topics, there)
    if (this.hadTopics === null) checkEnds(topics, there, this.#options.renamed, this.#target.isCluster)
    this.hadTopics ??= there.size > 0

    for (const name of this.#planned.keys()) this.#deleted.add(name)
    for (const { name } of topics) this.#deleted.delete(name)
    for (const name of this.#deleted) this.#planned.delete(name)
    await inParallel(
      topics.filter(({ name }) => !this.#refused.has(name)),
      TOPICS_AT_ONCE,
      topic => this.#planTopic(topic, there),
    )
    const shown = new Set(topics.map(({ name }) => name).filter(name => !this.#refused.has(name)))
    // Keys of outages begin with their topic, or with a blank.
    this.#outages.forget(key => !key.startsWith(' ') && !shown.has(key.split(' ')[0]!))
  }

  /** Returns the wanted topics of the source. A single run waits for the leaders of the partitions that it needs. */
  async lookAtSource(isNeeded: (place: TopicPartition) => boolean): Promise<SourceTopic[]> {
    const { topics: patterns, isFollowing, clock } = this.#options
    const names = patterns.filter(one => !one.endsWith('*'))
    const isBackedUp = this.#source.isCluster && !this.#target.isCluster
    // Between two clusters, such topics are of the source's vendor or of its tools.
    const isOfSystem = (name: string): boolean =>
      name.startsWith(this.#source.isCluster && this.#target.isCluster ? '__' : '__dmq')
    const isNamed = (name: string): boolean =>
      names.includes(name) ||
      this.#topicsOfQueues.has(name) ||
      // Without its schemas, no record of a backup could be decoded.
      (name === SCHEMAS_TOPIC && isBackedUp) ||
      (!isOfSystem(name) && matches(patterns, name))
    const isWanted = (name: string): boolean => {
      if (isNamed(name)) return true
      if (name === SCHEMAS_TOPIC) this.#options.tell(SCHEMAS_ARE_LEFT_OUT)
      // Only its config tells to which topic the log of a queue subscribes.
      return QueueParts.ownerOf(name) !== null
    }
    // To ask every broker each second would be too much for a large cluster.
    const asksAll = !isFollowing || this.hadTopics === null || this.#hasPartitionAhead
    for (;;) {
      const { topics: found, refused } = await this.#outages.retry(() =>
        this.#source.topics(isWanted, names, asksAll),
      )
      const further = await this.#queueParts.furtherQueuesIn(found)
      const lacking = [...further].filter(([queue, topic]) => isNamed(queue) && !isNamed(topic))
      for (const [, topic] of lacking) this.#topicsOfQueues.add(topic)
      if (lacking.length > 0) continue
      this.#missing = refused.filter(why => !further.has(why.slice(0, why.indexOf(':'))))
      const topics = await this.#queueParts.chosenOf(found, isNamed)
      if (!this.#noteAbsences(topics, isNeeded)) return topics
      await sleep(clock, PAUSE_MS)
    }
  }

  /** The next look may declare that the source has lost records, so it must not be an old one. */
  get #hasPartitionAhead(): boolean {
    return this.topics.some(({ partitions }) =>
      partitions.some(({ end, source, fault }) => fault === null && (end ?? 0) > source.written),
    )
  }

  /** Returns whether to look again. */
  #noteAbsences(topics: readonly SourceTopic[], isNeeded: (place: TopicPartition) => boolean): boolean {
    let isAwaited = false
    for (const { name: topic, partitions } of topics.filter(({ name }) => !this.#refused.has(name)))
      for (const [partition, { away }] of partitions.entries()) {
        const place = { topic, partition }
        if (away === undefined) this.#outages.end(absenceOf(place))
        else if (isNeeded(place) && this.#outages.fail(absenceOf(place), away)) isAwaited = true
      }
    return isAwaited
  }

  #copyOf({ topic, partition }: TopicPartition): PartitionCopy | undefined {
    return this.#planned.get(topic)?.partitions[partition]
  }

  #refuse(name: string, why: string): void {
    this.#refused.set(name, `${name}: ${why}`)
    this.#planned.delete(name)
  }

  async #planTopic(source: SourceTopic, there: ReadonlyMap<string, TargetTopic>): Promise<void> {
    const { name, origin, exactFrom, inexact } = source
    const { renamed, clock } = this.#options
    const into = renamed.get(name) ?? name
    const before = there.get(into)
    const known = this.#planned.get(name)
    const conflict = conflictOf(source, into, before, known) ?? untilFault(source, this.#options.until)
    if (conflict !== null) return this.#refuse(name, conflict)
    // Whether the target's retention would delete records is judged by all partitions.
    const isComplete = source.partitions.every(({ away }) => away === undefined)
    if (!isComplete && this.#target.isCluster && known === undefined && before === undefined) return

    const hasNewJobs = known !== undefined && mayHaveNewOutputs(known, source)
    const isDue = known === undefined || hasNewJobs || clock.monotonic() - known.factsAt >= FACTS_MS
    const subject = { key: `${name} facts`, text: `the configs of ${name} are not read` }
    const read = isDue ? await this.#outages.attempt(subject, () => this.#source.facts(source)) : undefined
    if (typeof read === 'string') return this.#refuse(name, read)
    const facts = read ?? known?.facts
    if (facts === undefined || (hasNewJobs && read === undefined)) return
    const config = read === undefined ? known!.topic.config : this.#configOf(name, facts, before)
    const refusal = known === undefined ? this.#admit(name, config, facts, before) : null
    if (refusal !== null) return this.#refuse(name, refusal)

    const partitions = [...(known?.partitions ?? [])]
    for (const [partition, offsets] of source.partitions.entries()) {
      const wasWhole = before?.copiedAt !== undefined && partition < before.partitions
      partitions[partition] ??= new PartitionCopy(
        { topic: name, partition, into, origin },
        this.#options,
        wasWhole,
      )
      const copy = partitions[partition]
      copy.isCompacted ||= this.#source.isCluster && isCompacted(facts.config)
      copy.renameRecords = deadLetterRenamer(renamed, facts.config)
      copy.follow(offsets)
    }
    this.#planned.set(name, {
      source,
      facts,
      factsAt: read === undefined ? known!.factsAt : clock.monotonic(),
      before,
      partitions,
      topic: {
        name: into,
        origin,
        config,
        replicationFactor: source.replicationFactor,
        chosenReplicas: this.#options.replicationFactor,
        partitions: partitions.length,
        ...(exactFrom !== undefined && { exactFrom }),
        ...(inexact && { inexact }),
      },
    })
  }

  #configOf(name: string, facts: TopicFacts, before: TargetTopic | undefined): Config {
    const renamed = renamedTopicConfig(this.#options.renamed, name, facts.config)
    for (const note of renamed.notes) this.#options.tell(`${name}: ${note}`)
    const given = { ...renamed.config, ...this.#options.config }
    if (!this.#target.isCluster) return given
    const { config, notes } = configFor(given)
    for (const note of [...notes, ...(before === undefined ? [] : configDifferences(config, before))])
      this.#options.tell(`${name}: ${note}`)
    return config
  }

  /** Warns of what the first look at a topic shows. Returns why it is refused, or null. */
  #admit(name: string, config: Config, facts: TopicFacts, before: TargetTopic | undefined): string | null {
    const { clock, acceptsRetention, tell } = this.#options
    for (const note of [
      facts.warning ?? null,
      tombstoneWarning(facts.config, before?.copiedAt, clock.epoch()),
    ])
      if (note !== null) tell(`${name}: ${note}`)
    if (!this.#target.isCluster || before !== undefined || acceptsRetention) return null
    const loss = retentionLoss(config, facts, clock.epoch())
    return (
      loss &&
      `the target's retention would not keep all records: ${loss}. Keep them with --config retention.ms=-1 (and retention.bytes), or give --accept-retention`
    )
  }
}

/** The configs of a queue's log name the topics to which its jobs publish. So they must be read after the records that are copied were seen. */
function mayHaveNewOutputs(known: PlannedTopic, { partitions: [now] }: SourceTopic): boolean {
  return scheduleTargetOf(known.facts) !== null && now?.end !== known.source.partitions[0]?.end
}

/** Returns why a topic cannot be copied as it was at this time, or null. */
function untilFault({ exactFrom, inexact = [] }: SourceTopic, until: number | undefined): string | null {
  if (until === undefined) return null
  if (exactFrom === undefined || until >= exactFrom) return inexactFault(inexact, until)
  // Rounded up, so that the time which is shown is allowed.
  const earliest = timeText(Math.ceil(exactFrom / 1_000) * 1_000)
  return `--until is ${timeText(until)}, but --keep has compacted this schedule, so jobs of that time would be missing. Give ${earliest} or later, or use an earlier copy of the backup`
}

/** Returns why a topic cannot be copied into what the target has under its name, or null. */
function conflictOf(
  { origin }: SourceTopic,
  into: string,
  before: TargetTopic | undefined,
  known: PlannedTopic | undefined,
): string | null {
  if (before?.origin === null && into === SCHEMAS_TOPIC)
    return `the target has a schema registry with ids of its own, and the records of the source need theirs. Copy into a cluster without ${into}, or import the schemas in the mode IMPORT. After a --finish, this is as it should be`
  if (before?.origin === null)
    return `the target has a topic ${into} that is not a copy, or has been promoted, as by an earlier --finish. --rename gives it another name. After a --finish that was cut off, dmq topic promote opens the rest`
  if ((before?.origin ?? known?.topic.origin ?? origin) !== origin)
    return `${into} at the target is the copy of another topic, or of one that was deleted. It stays; --rename gives this one another name`
  const wasThere = known?.partitions.some(({ end }) => end !== null) === true
  return before === undefined && wasThere ? `at the target, ${into} has been deleted` : null
}
