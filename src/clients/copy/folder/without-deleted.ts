import { timeText } from 'dmq-wire/base/time-text'
import type { DeletedRecords, Deletion } from '../../../shared/metadata/deletions.ts'
import { batchPart, covers } from '../../../shared/protocol/kafka/copied-batches.ts'
import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  nameOf,
  type Read,
  rangeText,
  type Source,
  type SourceGroup,
  type SourceTopic,
  type TopicFacts,
  type Wanted,
} from '../ends.ts'
import { QueueParts } from '../queue-parts.ts'
import { topicIdOf } from './saved-deletions.ts'

export type RestoreRules = {
  /** Later deletions do not count. */
  readonly until?: number | undefined
  readonly tell: (note: string) => void
}

/** A backup as a restore reads it: without what its source has recorded as deleted on purpose. Deleted records leave gaps. */
export class WithoutDeleted implements Source {
  readonly isCluster = false
  readonly damage: string | undefined
  readonly #backup: Source
  readonly #tell: RestoreRules['tell']
  readonly #topics = new Map<string, Deletion>()
  readonly #queues = new Map<string, Deletion>()
  /** By topic id and partition, in the order of their offsets. */
  readonly #records: ReadonlyMap<string, readonly DeletedRecords[]>
  readonly #told = new Set<string>()
  readonly #chosen = new Set<string>()

  /** `names`: the topics and queues that the user has named. They are restored with their parts, also if those were deleted. */
  static async of(
    backup: Source,
    names: readonly string[],
    { until, tell }: RestoreRules,
  ): Promise<WithoutDeleted> {
    const all = (await backup.backupFacts?.())?.deletions.filter(({ at }) => at <= (until ?? at)) ?? []
    const { topics } = await backup.topics(() => true, [])
    const deleted = new Set(all.flatMap(one => ('queue' in one || 'partition' in one ? [] : one.topicId)))
    const queues = new Set(all.flatMap(one => ('queue' in one ? one.queue : [])))
    const isDeleted = (name: string): boolean =>
      queues.has(name) || topics.some(one => one.name === name && deleted.has(topicIdOf(one)))
    const wanted = new Set(names.filter(isDeleted))
    const wantedIds = new Set(
      topics
        .filter(({ name }) => wanted.has(name) || wanted.has(QueueParts.ownerOf(name) ?? ''))
        .map(topicIdOf),
    )
    const isUndone = (one: Deletion): boolean =>
      'queue' in one ? wanted.has(one.queue) : !('partition' in one) && wantedIds.has(one.topicId)
    return new WithoutDeleted(
      backup,
      all.filter(one => !isUndone(one)),
      tell,
    )
  }

  private constructor(backup: Source, deletions: readonly Deletion[], tell: RestoreRules['tell']) {
    this.damage = backup.damage
    this.#backup = backup
    this.#tell = tell
    for (const one of deletions)
      if ('queue' in one) this.#queues.set(one.queue, one)
      else if (!('partition' in one)) this.#topics.set(one.topicId, one)
    this.#records = Map.groupBy(
      deletions.filter(one => 'partition' in one).filter(({ from, to }) => from < to),
      one => `${one.topicId} ${one.partition}`,
    )
  }

  async topics(isWanted: (name: string) => boolean, names: readonly string[]): ReturnType<Source['topics']> {
    const { topics, refused } = await this.#backup.topics(isWanted, names)
    // The parts of all queues are looked at, and only those of the wanted ones are missed.
    for (const topic of topics)
      if (isWanted(QueueParts.ownerOf(topic.name) ?? topic.name)) this.#tellOf(topic)
    return { topics: topics.filter(topic => !this.#topics.has(topicIdOf(topic))), refused }
  }

  #tellOf(topic: SourceTopic): void {
    const { name, origin, partitions } = topic
    this.#chosen.add(name)
    const whole = this.#topics.get(topicIdOf(topic))
    if (whole !== undefined) return this.#leftOut(`the topic ${name}`, whole, `--topic ${name}`)
    for (const [partition, { start, end }] of partitions.entries())
      for (const one of this.#rangesOf({ origin, partition })) {
        const range = { from: Math.max(one.from, start), to: Math.min(one.to, end) }
        if (range.from < range.to)
          this.#leftOut(`the ${rangeText(range)} of ${nameOf({ topic: name, partition })}`, one)
      }
  }

  #leftOut(what: string, { at }: Deletion, option = '--with-deleted'): void {
    if (this.#told.has(what)) return
    this.#told.add(what)
    this.#tell(
      `left out, as deleted on purpose at ${timeText(at)}: ${what}. ${option} or an earlier --until brings that back`,
    )
  }

  #rangesOf(place: Pick<Wanted, 'origin' | 'partition'>): readonly DeletedRecords[] {
    return this.#records.get(`${topicIdOf(place)} ${place.partition}`) ?? []
  }

  facts(topic: SourceTopic): Promise<TopicFacts | string> {
    return this.#backup.facts(topic)
  }

  async groups(): Promise<SourceGroup[]> {
    return (await this.#backup.groups()).filter(({ groupId, shares }) => {
      const deletion = shares && this.#queues.get(groupId)
      if (deletion && shares.topics.some(topic => this.#chosen.has(topic)))
        this.#leftOut(`the queue ${groupId}`, deletion)
      return !deletion
    })
  }

  settings(): Promise<readonly string[]> {
    return this.#backup.settings()
  }

  async read(wanted: readonly Wanted[], bytesMax: number): Promise<Read[]> {
    const reads = await this.#backup.read(wanted, bytesMax)
    return Promise.all(reads.map((read, i) => this.#cut(read, wanted[i]!)))
  }

  /** A read ends before a deleted range, or covers that alone. */
  async #cut(read: Read, place: Wanted): Promise<Read> {
    const range = this.#rangesOf(place).find(({ to }) => to > place.offset)
    if (range === undefined || read.kind !== 'batches' || read.batches.length === 0) return read
    if (range.from <= place.offset) {
      const { topics } = await this.#backup.topics(name => name === place.topic, [])
      const { end } = topics[0]!.partitions[place.partition]!
      return { ...read, batches: covers(place.offset, Math.min(range.to, end)) }
    }
    const before = read.batches.filter(batch => baseOffsetOf(batch) < range.from)
    return { ...read, batches: [...before.slice(0, -1), await batchPart(before.at(-1)!, 0, range.from)] }
  }

  close(): void {
    this.#backup.close()
  }
}
