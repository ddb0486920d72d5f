import { FatalError } from '../base/errors.ts'
import { inParallel } from '../base/in-parallel.ts'
import { sleep } from '../io/clock.ts'
import { nodeClock } from '../io/node-clock.ts'
import type { CopiedGroup } from '../protocol/rest/copy-schemas.ts'
import { Absences } from './absences.ts'
import {
  type Config,
  type NewTopic,
  nameOf,
  type Source,
  type SourceGroup,
  type SourceTopic,
  type Target,
  type TargetTopic,
} from './ends.ts'
import { type LaneOptions, Lanes, type Totals } from './lanes.ts'
import { PartitionCopy, type PartitionRules } from './partition-copy.ts'
import { PAUSE_MS, Patience } from './patience.ts'
import { checkEnds, configFor, retentionLoss, tombstoneWarning } from './topic-plan.ts'

export type CopyOptions = LaneOptions &
  PartitionRules & {
    /** Names, or prefixes with `*`. Empty: all. */
    readonly topics: readonly string[]
    /** The same; null: none. */
    readonly groups: readonly string[] | null
    /** Names at the target, by those at the source. */
    readonly renamed: ReadonlyMap<string, string>
    /** For new topics, in place of what the source has. */
    readonly config: Config
    readonly replicationFactor?: number | undefined
    readonly acceptsRetention?: boolean | undefined
    /** True: it is planned and run again and again. */
    readonly isFollowing?: boolean | undefined
    /** Epoch milliseconds. */
    readonly now: () => number
    /** Called once for each thing that the user should know. */
    readonly tell: (note: string) => void
  }

export type PlannedTopic = {
  readonly source: SourceTopic
  readonly topic: NewTopic
  readonly before: TargetTopic | undefined
}

const TOPICS_AT_ONCE = 4
/** The target is made to count this often, so that a run that is killed has not been in vain. */
const COMMIT_MS = 30_000
const NAMED_MAX = 10

const matcher =
  (patterns: readonly string[]) =>
  (name: string): boolean =>
    patterns.length === 0 ||
    patterns.some(one => (one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : name === one))

/** Copies topics and groups. It keeps nothing that the target does not have, so it may be killed at any time. */
export class Copy {
  readonly #source: Source
  readonly #target: Target
  readonly #options: CopyOptions
  readonly #lanes: Lanes
  readonly #absences: Absences
  readonly #partitions = new Map<string, PartitionCopy>()
  /** By their names at the source. */
  readonly #planned = new Map<string, PlannedTopic>()
  readonly #sourceConfigs = new Map<string, Config>()
  readonly #refused = new Map<string, string>()
  readonly #told = new Set<string>()
  /** Whether the target had topics at the first look. */
  #hadTopics: boolean | null = null
  #missing: readonly string[] = []
  #groups: readonly SourceGroup[] = []
  #leftAlone: readonly string[] = []

  constructor(source: Source, target: Target, options: CopyOptions) {
    this.#source = source
    this.#target = target
    this.#options = options
    this.#lanes = new Lanes(source, target, options)
    this.#absences = new Absences(options.timeoutMs, options.isFollowing === true)
  }

  get totals(): Totals {
    return this.#lanes.totals
  }

  get partitions(): PartitionCopy[] {
    return [...this.#partitions.values()]
  }

  get topics(): PlannedTopic[] {
    return [...this.#planned.values()]
  }

  /** A line for each topic or partition that is copied no further. */
  get faults(): string[] {
    return [
      ...this.#missing,
      ...this.#refused.values(),
      ...this.#absences.faults,
      ...this.#groupsNotFound,
      ...this.partitions.flatMap(({ fault }) => fault ?? []),
    ]
  }

  /** Its consumers would read everything again, or skip it, and nothing can be added to a topic that is open. */
  get #groupsNotFound(): string[] {
    return (this.#options.groups ?? [])
      .filter(pattern => !this.groups.some(({ groupId }) => matcher([pattern])(groupId)))
      .map(
        pattern =>
          `--group ${pattern}: the source shows no such group with offsets in these topics. Give each group its own --group`,
      )
  }

  /** The groups that have offsets in copied topics. */
  get groups(): SourceGroup[] {
    return this.#groups.filter(({ offsets }) => offsets.some(({ topic }) => this.#planned.has(topic)))
  }

  #insist<T>(work: () => Promise<T>): Promise<T> {
    return new Patience(this.#options.timeoutMs).insist(work)
  }

  #tell(note: string): void {
    if (!this.#told.has(note)) this.#options.tell(note)
    this.#told.add(note)
  }

  /** Looks at both ends, and changes nothing. Groups are read first, so that no offset lies beyond the records. */
  async plan(withGroups = true): Promise<void> {
    const { groups } = this.#options
    if (withGroups && groups !== null)
      this.#groups = (await this.#insist(() => this.#source.groups())).filter(({ groupId }) =>
        matcher(groups)(groupId),
      )
    const { topics, refused } = await this.#sourceTopics()
    const there = await this.#insist(() => this.#target.topics())
    if (this.#hadTopics === null) checkEnds(topics, there, this.#options.renamed, this.#target.isCluster)
    this.#hadTopics ??= there.size > 0
    this.#missing = refused

    const present = new Set(topics.map(({ name }) => name))
    for (const name of this.#planned.keys())
      if (!present.has(name)) this.#refuse(name, 'the source has deleted it. The copy stays')
    await inParallel(
      topics.filter(({ name }) => !this.#refused.has(name)),
      TOPICS_AT_ONCE,
      topic => this.#planTopic(topic, there),
    )
    if (withGroups && groups?.length === 0 && this.groups.length === 0 && this.#planned.size > 0)
      this.#tell(
        "no group is copied: none has offsets in these topics, or the source's user may not describe it",
      )
  }

  async #sourceTopics(): ReturnType<Source['topics']> {
    const { topics: patterns } = this.#options
    const names = patterns.filter(one => !one.endsWith('*'))
    const isWanted = (name: string): boolean =>
      names.includes(name) || (!name.startsWith('__') && matcher(patterns)(name))
    for (;;) {
      const found = await this.#insist(() => this.#source.topics(isWanted, names))
      this.#absences.note(found.topics, nodeClock.monotonic())
      if (!this.#absences.isAwaited) return found
      await sleep(nodeClock, PAUSE_MS)
    }
  }

  #refuse(name: string, why: string): void {
    this.#refused.set(name, `${name}: ${why}`)
    for (const [partition] of this.#planned.get(name)?.source.partitions.entries() ?? [])
      this.#partitions.delete(nameOf({ topic: name, partition }))
    this.#planned.delete(name)
  }

  async #planTopic(source: SourceTopic, there: ReadonlyMap<string, TargetTopic>): Promise<void> {
    const { name, origin } = source
    const into = this.#options.renamed.get(name) ?? name
    const before = there.get(into)
    if (before?.origin === null)
      return this.#refuse(
        name,
        `the target has a topic ${into} that is no copy, or has been promoted, as by an earlier --finish. --rename gives it another name. After a --finish that was cut off, dmq topic promote opens the rest`,
      )
    if (before !== undefined && before.origin !== origin)
      return this.#refuse(
        name,
        `${into} at the target is the copy of another topic, or of one that was deleted. It stays; --rename gives this one another name`,
      )
    if (before === undefined && this.#partitions.get(nameOf({ topic: name, partition: 0 }))?.end != null)
      return this.#refuse(name, `at the target, ${into} has been deleted`)
    // Whether the target's retention would delete records is judged by all partitions.
    const isWhole = source.partitions.every(({ away }) => away === undefined)
    if (!isWhole && this.#target.isCluster && !this.#planned.has(name) && before === undefined) return

    const config = this.#planned.get(name)?.topic.config ?? (await this.#configOf(source, before))
    if (config === null) return
    const replicationFactor = this.#options.replicationFactor ?? source.replicationFactor
    this.#planned.set(name, {
      source,
      before,
      topic: { name: into, origin, config, replicationFactor, partitions: source.partitions.length },
    })
    for (const [partition, offsets] of source.partitions.entries()) {
      const place = { topic: name, partition, into, origin }
      const copy =
        this.#partitions.get(nameOf(place)) ??
        new PartitionCopy(
          place,
          this.#options,
          before?.copiedAt !== undefined && partition < before.partitions,
        )
      this.#partitions.set(nameOf(place), copy)
      copy.follow(offsets)
    }
  }

  /** Null: the topic is refused. */
  async #configOf(source: SourceTopic, before: TargetTopic | undefined): Promise<Config | null> {
    const { now, acceptsRetention } = this.#options
    const facts = await this.#insist(() => this.#source.facts(source))
    if (typeof facts === 'string') return this.#refuse(source.name, facts) ?? null
    this.#sourceConfigs.set(source.name, facts.config)
    const given = { ...facts.config, ...this.#options.config }
    const { config, notes } = this.#target.isCluster ? configFor(given) : { config: given, notes: [] }
    for (const note of [
      ...notes,
      facts.warning ?? null,
      tombstoneWarning(facts.config, before?.copiedAt, now()),
    ])
      if (note !== null) this.#tell(`${source.name}: ${note}`)
    const loss = this.#target.isCluster && before === undefined ? retentionLoss(config, facts, now()) : null
    if (loss === null || acceptsRetention) return config
    this.#refuse(
      source.name,
      `the target would delete records at once: ${loss}. Keep them with --config retention.ms=-1 (and retention.bytes), or give --accept-retention`,
    )
    return null
  }

  /** Copies what {@link plan} has found, and then the groups. */
  async run(signal?: AbortSignal, withGroups = true): Promise<void> {
    await this.#createTopics()
    const patience = new Patience(this.#options.timeoutMs)
    for (let before = -1; ; ) {
      const due = nodeClock.monotonic() + COMMIT_MS
      await this.#lanes.run(this.partitions, () => signal?.aborted === true || nodeClock.monotonic() > due)
      if (this.#source.isCluster && this.#target.isCluster) this.#warnOfMissedTombstones()
      if (signal?.aborted || this.partitions.every(({ isDone }) => isDone)) break
      await this.#target.commit({})
      if (this.totals.bytes > before) patience.moved()
      before = this.totals.bytes
      if (!this.#lanes.isStale) continue
      await patience.wait('the source refuses offsets that it says it has')
      await this.plan(false)
      await this.#createTopics()
    }

    // Either another command has got further, or the source has lost its tail. A later look tells which.
    if (this.partitions.some(({ end, source, fault }) => fault === null && (end ?? 0) > source.written)) {
      await this.plan(false)
      await this.#createTopics()
    }

    const behind = new Set(
      this.partitions
        .filter(({ isDone, isAway, fault }) => !isDone || isAway || fault !== null)
        .map(({ into }) => into),
    )
    const whole = this.topics.map(({ topic }) => topic.name).filter(name => !behind.has(name))
    // A source without any topic may be a new cluster, whose settings must not replace those of the backup.
    const isOfAnother = this.#hadTopics && this.#planned.size === 0
    const more = withGroups
      ? {
          groups: this.#copiedGroups(),
          ...(this.#target.isCluster || isOfAnother ? {} : { settings: await this.settings() }),
        }
      : {}
    const leftAlone = await this.#insist(() => this.#target.commit({ ...more, whole }))
    if (withGroups) this.#leftAlone = leftAlone
    for (const groupId of leftAlone)
      this.#tell(`group ${groupId} has members at the target, and is left alone`)
    for (const copy of this.partitions.filter(({ source }) => source.end < source.written))
      this.#tell(`${nameOf(copy)}: a transaction is open at the source. The copy waits before it`)
  }

  /** Unlike a folder, a cluster does not know when it was last up to date. The time of its last record stands for that. */
  #warnOfMissedTombstones(): void {
    const compacted = this.partitions.filter(({ compactedAfter }) => compactedAfter !== null)
    for (const [topic, copies] of Map.groupBy(compacted, copy => copy.topic)) {
      const oldest = copies.map(copy => copy.compactedAfter!).reduce((a, b) => Math.min(a, b))
      const warning = tombstoneWarning(this.#sourceConfigs.get(topic)!, oldest, this.#options.now())
      if (warning !== null) this.#tell(`${topic}: ${warning}`)
    }
    for (const copy of compacted) copy.compactedAfter = null
  }

  settings(): Promise<readonly string[]> {
    return this.#insist(() => this.#source.settings())
  }

  async #createTopics(): Promise<void> {
    // A backup also notes configs that have changed.
    const changed = this.topics.filter(
      ({ topic, before }) => !this.#target.isCluster || (before?.partitions ?? 0) < topic.partitions,
    )
    for (const { topic, before } of changed)
      await this.#insist(() => this.#target.ensure(topic, before === undefined))
  }

  /** A group that is ahead of the copy is set to its end. */
  #copiedGroups(): CopiedGroup[] {
    return this.groups.map(({ groupId, offsets }) => ({
      groupId,
      offsets: offsets.flatMap(one => {
        const copy = this.#partitions.get(nameOf(one))
        return copy?.end == null ? [] : { ...one, topic: copy.into, offset: Math.min(one.offset, copy.end) }
      }),
    }))
  }

  /** Checks that nothing is left at the source, and opens the topics. Throws {@link FatalError} that says what is. */
  async finish(): Promise<void> {
    const before = new Map(this.partitions.map(copy => [copy, copy.source.written]))
    const offsets = (): string =>
      JSON.stringify(this.groups.toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1)))
    const committed = offsets()
    await this.plan()
    const isLive = this.#options.until === undefined
    const reasons = [
      ...this.faults,
      ...this.partitions.flatMap(copy => {
        if (!isLive || copy.fault !== null) return []
        if (copy.source.written !== before.get(copy)) return `${nameOf(copy)} still grows at the source`
        return copy.source.end < copy.source.written
          ? `${nameOf(copy)} has an open transaction at the source`
          : []
      }),
      ...this.groups.flatMap(({ groupId, hasMembers }) =>
        isLive && hasMembers ? `group ${groupId} has members at the source` : [],
      ),
      ...this.#leftAlone.map(groupId => `group ${groupId} has members at the target`),
    ]
    if (reasons.length === 0 && isLive && committed !== offsets())
      reasons.push('groups have committed at the source meanwhile')
    const more = reasons.length > NAMED_MAX ? `; and ${reasons.length - NAMED_MAX} more` : ''
    if (reasons.length > 0)
      throw new FatalError(
        `no topic is opened: ${reasons.slice(0, NAMED_MAX).join('; ')}${more}. Mend that, and run this again`,
      )
    await inParallel(this.topics, TOPICS_AT_ONCE, ({ topic }) =>
      this.#insist(() => this.#target.promote(topic.name)),
    )
    await this.#insist(() => this.#target.assertPromoted())
  }
}
