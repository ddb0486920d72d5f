import { SCHEMAS_TOPIC } from '../../shared/metadata/schemas-topic.ts'
import type { BackupFacts } from '../../shared/protocol/kafka/backup-facts.ts'
import { BackupRepairer } from './backup-repairer.ts'
import { AppendsLost, nameOf, type Source, type SourceGroup, type Target, type WholeTopic } from './ends.ts'
import { GroupCopy } from './group-copy.ts'
import { Lanes, stallOf, type Totals } from './lanes.ts'
import type { CopyOptions } from './options.ts'
import { Outages } from './outages.ts'
import type { PartitionCopy } from './partition-copy.ts'
import { Patience } from './patience.ts'
import { type PlannedTopic, Planner } from './planner.ts'
import { QueueLogCopy } from './queue-log-copy.ts'
import { SourceDeletions } from './source-deletions.ts'
import { tombstoneWarning } from './topic-plan.ts'

/** The target is made to count this often, so that a run that is killed has not been in vain. */
const COMMIT_MS = 30_000
/** A copy that is faster than its source catches up with compaction in two or three looks. */
const LOOKS_MAX = 20

/**
 * Copies topics and groups, in rounds: {@link plan} looks at both ends, and {@link run} copies what the source had then. It keeps
 * nothing that the target does not have, so it may be killed at any time.
 */
export class Copy {
  readonly source: Source
  readonly target: Target
  readonly options: CopyOptions
  readonly outages: Outages
  readonly planner: Planner
  readonly groupCopy: GroupCopy
  readonly #lanes: Lanes
  readonly #repairer: BackupRepairer
  readonly #schedules: QueueLogCopy
  /** When the first look of the round began, in epoch milliseconds. */
  #roundBeganAt = 0
  #firstRoundBeganAt: number | null = null
  /** When each topic was last whole by this run, by its name at the source. */
  readonly #wholeAt = new Map<string, number>()
  /** The bytes that were copied when the source was last looked at. */
  #bytesAtLook = 0
  #bytesAtCommit = 0
  #deletions: SourceDeletions | undefined
  #commitsWithRecords = 0

  constructor(source: Source, target: Target, given: CopyOptions) {
    const told = new Set<string>()
    const tellOnce = (note: string): void => {
      if (!told.has(note)) given.tell(note)
      told.add(note)
    }
    const options = { ...given, tell: tellOnce }
    // The same outage may come again, and is told again.
    const outages = new Outages(given)
    const planner = new Planner(source, target, outages, options)
    this.source = source
    this.target = target
    this.options = options
    this.outages = outages
    this.planner = planner
    this.groupCopy = new GroupCopy({ source, target, planner, outages, options })
    this.#lanes = new Lanes(source, target, outages, options)
    this.#repairer = new BackupRepairer(source, target, outages, options)
    const look = () => this.#look().then(() => this.#createTopics())
    this.#schedules = new QueueLogCopy({
      source,
      target,
      planner,
      outages,
      repairer: this.#repairer,
      options,
      look,
    })
  }

  get totals(): Totals {
    return this.#lanes.totals
  }

  get topics(): PlannedTopic[] {
    return this.planner.topics
  }

  get partitions(): PartitionCopy[] {
    return this.topics.flatMap(({ partitions }) => partitions)
  }

  /** The groups that have offsets in copied topics. */
  get groups(): SourceGroup[] {
    return this.groupCopy.copied
  }

  /** A line for each thing that is copied no further, whatever happens. */
  get stops(): string[] {
    return [
      ...this.planner.faults,
      ...this.groupCopy.faults,
      ...this.partitions.flatMap(({ fault }) => fault ?? []),
      ...this.#repairer.faults,
    ]
  }

  /** Those, and a line for each outage that has outlasted the timeout. */
  get faults(): string[] {
    return [...this.stops, ...this.outages.faults]
  }

  /** Begins a round, and changes nothing. Groups are read first, so that no offset lies beyond the records. */
  async plan(withGroups = true): Promise<void> {
    this.#roundBeganAt = this.options.clock.epoch()
    this.#firstRoundBeganAt ??= this.#roundBeganAt
    if (withGroups) await this.groupCopy.read()
    for (const copy of this.partitions) copy.beginRound()
    await this.#look()
    if (withGroups) this.groupCopy.shares.tellLosses(this.groups)
    if (withGroups && this.groupCopy.areNone && this.topics.length > 0)
      this.options.tell(
        "no group is copied: none has offsets in these topics, or the source's user may not describe it",
      )
  }

  async #look(): Promise<void> {
    await this.planner.plan().finally(() => this.#schedules.restrict())
    this.#bytesAtLook = this.totals.bytes
  }

  /** Copies what {@link plan} has found, and then the groups. */
  async run(signal?: AbortSignal, withGroups = true): Promise<void> {
    await this.#createTopics()
    await this.#repairer.findDamage(this.partitions)
    for (let patience = new Patience(this.options), commits = this.#commitsWithRecords; ;)
      try {
        const bytesBefore = this.totals.bytes
        await this.#copyRecords(signal)
        if (this.totals.bytes > bytesBefore) await this.#copySchemasAgain(signal)
        await this.#commit(withGroups)
        break
      } catch (error) {
        if (!(error instanceof AppendsLost)) throw error
        for (const copy of this.partitions) copy.end = null
        if (this.options.isFollowing) throw error
        // The timeout is for a time without progress.
        if (commits < this.#commitsWithRecords)
          [patience, commits] = [new Patience(this.options), this.#commitsWithRecords]
        await patience.wait(error)
      }
    for (const copy of this.partitions.filter(({ source }) => source.end < source.written))
      this.options.tell(`${nameOf(copy)}: a transaction is open at the source. The copy waits before it`)
  }

  /** Schemas are copied last: a record may name one that was registered after the source had shown the end of their topic. */
  async #copySchemasAgain(signal?: AbortSignal): Promise<void> {
    const partitions = this.planner.topic(SCHEMAS_TOPIC)?.partitions ?? []
    if (partitions.length === 0 || !this.source.isCluster || signal?.aborted) return
    for (const copy of partitions) copy.beginRound()
    await this.#look()
    await this.#createTopics()
    await this.#copyRecords(signal)
  }

  /** Asks the target where every partition ends, and compares the last record there with the source's. */
  async rereadEnds(): Promise<void> {
    for (const copy of this.partitions) copy.end = null
    await this.#copyRecords()
  }

  async #copyRecords(signal?: AbortSignal): Promise<void> {
    const { clock } = this.options
    for (let looks = 0, commitAt = clock.monotonic() + COMMIT_MS; !signal?.aborted;) {
      await this.#lanes.run(this.partitions, () => signal?.aborted === true || clock.monotonic() > commitAt)
      const isDue = clock.monotonic() > commitAt
      const retries = isDue && this.#takeUpPassedOver()
      if (isDue) {
        await this.#commitState({})
        commitAt = clock.monotonic() + COMMIT_MS
      }
      if (!this.#lanes.isStale && !retries) {
        if (this.partitions.some(({ isDone }) => !isDone)) continue
        if (await this.#schedules.advance()) continue
        await this.#repairer.repair(this.partitions)
        await this.#schedules.dropGoneJobs()
        if (!this.partitions.some(({ needsLook }) => needsLook)) break
        if (++looks > LOOKS_MAX) return this.#giveUpCatchingUp()
      }
      await this.#look()
      await this.#createTopics()
    }
  }

  /** A round of a copy that follows may take hours. A partition that has failed once must not wait for its end. */
  #takeUpPassedOver(): boolean {
    const passedOver = this.partitions.filter(({ isPassedOver }) => isPassedOver)
    if (!this.options.isFollowing || this.partitions.every(({ isDone }) => isDone)) return false
    for (const copy of passedOver) copy.isPassedOver = false
    return passedOver.length > 0
  }

  #giveUpCatchingUp(): void {
    const why = 'the source compacts it faster than it is copied, so keys may be missing'
    for (const copy of this.partitions.filter(({ needsLook }) => needsLook))
      this.outages.fail(stallOf(copy), why, Number.NEGATIVE_INFINITY)
  }

  async #createTopics(): Promise<void> {
    // A backup also notes configs that have changed.
    const changed = this.topics.filter(
      ({ topic, before }) => !this.target.isCluster || (before?.partitions ?? 0) < topic.partitions,
    )
    for (const { source, topic, before, partitions } of changed) {
      const subject = { key: `${source.name} create`, text: `${source.name} is not created at the target` }
      const isThere = await this.outages.attempt(subject, () =>
        this.target
          .ensure(topic, before === undefined, note => this.options.tell(`${source.name}: ${note}`))
          .then(() => true),
      )
      if (!isThere) for (const copy of partitions.slice(before?.partitions ?? 0)) copy.isPassedOver = true
    }
  }

  async #commit(withGroups: boolean): Promise<void> {
    const whole = this.topics.filter(({ partitions }) => partitions.every(({ isWhole }) => isWhole))
    this.#warnOfMissedTombstones()
    const stillAt = (await this.#standsStill()) ? this.#roundBeganAt : null
    const state = whole.map(
      ({ source, topic, partitions }): WholeTopic => ({
        name: topic.name,
        starts: partitions.map(copy => copy.source.start),
        // A copy of a backup is as old, and as whole, as that backup.
        wholeAt: source.moments === undefined ? this.#roundBeganAt : source.moments.wholeAt,
        stillAt: source.moments === undefined || stillAt === null ? stillAt : source.moments.stillAt,
      }),
    )
    if (withGroups) await this.groupCopy.write()
    // A source without any topic may be a new cluster, whose settings must not replace those of the backup.
    const hasSettings =
      withGroups && !this.target.isCluster && !(this.planner.hadTopics && this.topics.length === 0)
    const subject = { key: ' settings', text: 'ACLs, quotas and cluster configs are not saved' }
    const settings = hasSettings
      ? await this.outages.attempt(subject, () => this.source.settings())
      : undefined
    const facts = withGroups && !this.target.isCluster ? await this.#backupFacts() : null
    await this.#commitState({
      whole: state,
      ...(settings && { settings }),
      ...(facts && { facts, shown: this.topics.map(({ source }) => source) }),
    })

    this.#schedules.endRound(this.#roundBeganAt)
    for (const { source, partitions } of whole) {
      this.#wholeAt.set(source.name, this.#roundBeganAt)
      for (const copy of partitions) copy.missedAfter = null
    }
  }

  async #backupFacts(): Promise<BackupFacts | null> {
    const subject = { key: ' deletions', text: 'what the source has deleted on purpose is not saved' }
    const found = await this.outages.attempt(subject, async () => {
      const facts = (await this.source.backupFacts?.()) ?? null
      if (facts === null) return null
      const { until = Number.POSITIVE_INFINITY } = this.options
      if (!this.source.isCluster)
        return { ...facts, deletions: facts.deletions.filter(({ at }) => at <= until) }
      // A share consumer makes a group of the name again without a config, which the cluster takes for the sign of a new queue.
      const live = new Set(this.groupCopy.all.map(({ groupId }) => groupId))
      const told = facts.deletions.filter(one => !('queue' in one && live.has(one.queue)))
      this.#deletions ??= new SourceDeletions(this.source)
      return {
        ...facts,
        deletions: await this.#deletions.confirmed(
          told,
          this.topics.map(({ source }) => source),
        ),
      }
    })
    return found ?? null
  }

  /** A commit that has lost appends is not repeated: what it claims of the topics may no longer be true. */
  async #commitState(state: Parameters<Target['commit']>[0]): Promise<void> {
    const lost = await this.outages.retry(() =>
      this.target
        .commit({ ...state, inexact: this.#schedules.inexactTimes })
        .catch(error => (error instanceof AppendsLost ? error : Promise.reject(error))),
    )
    const hasRecords = this.totals.bytes > this.#bytesAtCommit
    this.#bytesAtCommit = this.totals.bytes
    if (lost) throw lost
    if (hasRecords) this.#commitsWithRecords += 1
  }

  /** True: a look after the last append shows the same end for every partition as the copy has, and no open transaction. */
  async #standsStill(): Promise<boolean> {
    if (this.target.isCluster || !this.partitions.every(({ isWhole }) => isWhole)) return false
    const hasCopied = this.totals.bytes > this.#bytesAtLook
    // A copy that follows learns it in the next round that has nothing to copy.
    if (this.options.isFollowing && hasCopied) return false
    const shown = this.options.isFollowing
      ? this.topics.map(({ source }) => source)
      : await this.planner.lookAtSource(() => false)
    const byName = new Map(shown.map(topic => [topic.name, topic]))
    return this.partitions.every(({ topic, partition, end }) => {
      const now = byName.get(topic)?.partitions[partition]
      return now !== undefined && now.away === undefined && now.written === end
    })
  }

  /** A tombstone may have come and gone while the copy stood still or lagged. Only a hole can be where it was. */
  #warnOfMissedTombstones(): void {
    for (const { source, facts, before, partitions } of this.topics) {
      const missing = partitions.filter(({ missedAfter }) => missedAfter !== null)
      if (missing.length === 0) continue
      // Unlike a backup, a cluster does not know when it was last whole. The time of its last record stands for that.
      const resumedAfter = missing.reduce(
        (oldest, copy) => Math.min(oldest, copy.resumedAfter ?? oldest),
        this.#firstRoundBeganAt!,
      )
      const since = this.#wholeAt.get(source.name) ?? before?.copiedAt ?? resumedAfter
      const warning = tombstoneWarning(facts.config, since, this.options.clock.epoch())
      if (warning !== null) this.options.tell(`${source.name}: ${warning}`)
    }
  }
}
