import { type Change, changedRowsOf } from '../../../shared/metadata/change.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { type ClusterSettings, minIsrChange, minIsrFor } from '../../../shared/metadata/min-isr.ts'
import { MinIsrNotes } from '../../../shared/metadata/min-isr-notes.ts'
import { PinnedImage } from '../../../shared/metadata/pinned-image.ts'
import { isWaiting, originalReplicas } from '../../../shared/metadata/reassignment.ts'
import { countOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { RowSet } from '../../../shared/metadata/table/row-set.ts'
import { stateView } from '../../history/history-page.ts'

/** A partition as it would be when its move is done. `before` null: it is not there yet. */
export type PlannedPartition = {
  readonly topic: string
  readonly partition: number
  readonly before: ReturnType<typeof stateView> | null
  readonly after: ReturnType<typeof stateView>
}

/** Number of items, and the first of them. */
export type Some<T> = { readonly count: number; readonly first: readonly T[] }

export type Load = { readonly leaders: number; readonly replicas: number }
export type BrokerLoadChange = { readonly brokerId: number; readonly before: Load; readonly after: Load }

/** Result of a plan: all of it is counted, and the first of each kind are named. */
export type Outcome = {
  readonly changed: Some<PlannedPartition>
  readonly newLeaders: number
  /** Partitions that would have no leader, and have one now. */
  readonly leaderless: Some<string>
  /** Partitions that would have a leader, but would refuse writes with acks=all, which they take now. */
  readonly underMinIsr: Some<string>
  /** Says which partitions would get another `min.insync.replicas`. */
  readonly minIsrNotes: readonly string[]
  /** Load of each broker when all moves are done. Replicas whose moves would never end count at their target. */
  readonly brokers: readonly BrokerLoadChange[]
}

const CHANGED_SHOWN = 1_000
export const NAMES_SHOWN = 100

/** Partitions that are counted between two turns of the event loop. */
const PARTITIONS_PER_STEP = 2_048

type TopicRow = { readonly name: string; readonly config: Readonly<Record<string, string>> }
type Pair = readonly [before: Partition | null, after: Partition, topic: TopicRow]

/** The changes of a plan, beside the metadata as it was when this object was made (see {@link PinnedImage}). It must be released. */
export class Drafted {
  readonly loads: ReadonlyMap<number, Load>
  readonly brokerIds: readonly number[]
  readonly cluster: ClusterSettings
  readonly #pinned: PinnedImage
  readonly #topicOf: (number: number) => TopicRow
  readonly #changes: (readonly Change[])[] = []

  constructor(image: Image) {
    this.loads = image.replicaCounts()
    this.brokerIds = image.brokers().map(({ brokerId }) => brokerId)
    this.cluster = image.cluster
    this.#topicOf = image.captureNumberedTopics()
    this.#pinned = new PinnedImage(image)
  }

  /** Adds the changes of the next command. */
  add(changes: readonly Change[]): void {
    this.#changes.push(changes)
  }

  /** Yields each partition once, as the last command that changes it would leave it. */
  *partitions(): Generator<Pair> {
    const seen = new RowSet()
    const before = (row: number): Partition => this.#pinned.partition(row)
    for (const changes of this.#changes.toReversed()) {
      for (const change of changes) yield* added(change)
      for (const [row, after] of changedRowsOf(changes, before)) {
        if (seen.has(row)) continue
        seen.add(row)
        yield [before(row), after, this.#topicOf(this.#pinned.topicNumber(row))]
      }
    }
  }

  release(): void {
    this.#pinned.release()
  }
}

function* added(change: Change): Generator<Pair> {
  if (change.kind !== 'topicAdded' && change.kind !== 'partitionsAdded') return
  for (const partition of change.partitions) yield [null, partition, change.topic]
}

/** Counts the result of a plan, in steps. Everything else may go on between them. */
export function* outcomeOf(drafted: Drafted): Generator<void, Outcome> {
  const counts = new OutcomeCounts(drafted)
  let seen = 0
  for (const pair of drafted.partitions()) {
    counts.add(...pair)
    if (++seen % PARTITIONS_PER_STEP === 0) yield
  }
  return counts.outcome()
}

class OutcomeCounts {
  readonly #drafted: Drafted
  readonly #changed = new Sample<PlannedPartition>(CHANGED_SHOWN)
  readonly #leaderless = new Sample<string>(NAMES_SHOWN)
  readonly #underMinIsr = new Sample<string>(NAMES_SHOWN)
  readonly #loads = new Map<number, { leaders: number; replicas: number }>()
  readonly #minIsrNotes = new MinIsrNotes()
  #newLeaders = 0

  constructor(drafted: Drafted) {
    this.#drafted = drafted
  }

  add(before: Partition | null, after: Partition, topic: TopicRow): void {
    const { id, leader } = after
    const name = `${topic.name}-${id}`
    this.#changed.add(() => ({
      topic: topic.name,
      partition: id,
      before: before === null ? null : stateView(before),
      after: stateView(after),
    }))

    if (before !== null && leader !== null && leader !== before.leader) this.#newLeaders += 1
    if (leader === null && before?.leader !== null) this.#leaderless.add(() => name)
    const { cluster } = this.#drafted
    if (isShort(topic, cluster, after) && !isShort(topic, cluster, before)) this.#underMinIsr.add(() => name)
    if (before !== null) {
      const from = originalReplicas(before).length
      const to = originalReplicas(after).length
      this.#minIsrNotes.add(name, minIsrChange(topic.config, cluster, from, to))
    }

    this.#count(before, -1)
    this.#count(after, 1)
  }

  #count(partition: Partition | null, sign: number): void {
    if (partition === null) return
    const { leader, replicas, reassignment } = partition
    const held = isWaiting(partition) ? replicas : (reassignment?.target ?? replicas)
    for (const brokerId of held) this.#loadOf(brokerId).replicas += sign
    if (leader !== null) this.#loadOf(leader).leaders += sign
  }

  #loadOf(brokerId: number): { leaders: number; replicas: number } {
    const load = this.#loads.get(brokerId) ?? { leaders: 0, replicas: 0 }
    this.#loads.set(brokerId, load)
    return load
  }

  outcome(): Outcome {
    const brokers = this.#drafted.brokerIds.map(brokerId => {
      const before = this.#drafted.loads.get(brokerId) ?? { leaders: 0, replicas: 0 }
      const more = this.#loads.get(brokerId) ?? { leaders: 0, replicas: 0 }
      const after = { leaders: before.leaders + more.leaders, replicas: before.replicas + more.replicas }
      return { brokerId, before, after }
    })

    this.#changed.first.sort(byPlace)
    return {
      changed: this.#changed,
      newLeaders: this.#newLeaders,
      leaderless: this.#leaderless,
      underMinIsr: this.#underMinIsr,
      minIsrNotes: this.#minIsrNotes.texts(),
      brokers,
    }
  }
}

function byPlace(a: PlannedPartition, b: PlannedPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1
}

/** Counts items, and keeps the first. `make` is called only for those that are kept. */
class Sample<T> implements Some<T> {
  readonly first: T[] = []
  readonly #max: number
  count = 0

  constructor(max: number) {
    this.#max = max
  }

  add(make: () => T): void {
    this.count += 1
    if (this.first.length < this.#max) this.first.push(make())
  }
}

/** Returns whether a partition has a leader, but too few replicas in sync. */
function isShort({ config }: TopicRow, cluster: ClusterSettings, partition: Partition | null): boolean {
  if (partition === null || partition.leader === null) return false
  return countOf(partition.isr) < minIsrFor(config, cluster, originalReplicas(partition).length).required
}
