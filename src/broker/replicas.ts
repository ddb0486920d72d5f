import type { Clock } from '../io/clock.ts'
import type { Partition } from '../metadata/table/partition-table.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { Records } from '../records/records.ts'
import type { Changed } from '../storage-node/copy/changed-partitions.ts'
import { ByPartition } from './by-partition.ts'
import type { RecordEvents } from './events.ts'
import { HeldPartition, type HeldPartitionParts } from './held-partition.ts'
import type { Place } from './place.ts'
import type { ReplicaFetcher } from './replica-fetcher.ts'

/** Maximum number of replicas that are looked at in one turn of the event loop. */
const SLICE = 500

export type ReplicasParts = {
  readonly place: Place
  readonly records: Records
  readonly clock: Clock
  readonly events: RecordEvents
  /** Returns the fetcher that copies records from this leader. */
  readonly fetcherOf: (leaderId: number) => ReplicaFetcher
  /** Called when some replicas have followed new metadata. */
  readonly changed: () => void
  /** Called when a replica has followed new metadata: its ISR may have to change. */
  readonly followed: (held: HeldPartition) => void
  /** {@link HeldPartitionParts.damaged} */
  readonly damaged: (held: HeldPartition, reason: string) => void
  readonly observer?: HeldPartitionParts['observer']
}

/**
 * The replicas of this node. Each is created, led, followed and deleted as the node's copy of the metadata says. Metadata that is older than the
 * registration of this process does not count: nothing is led, followed or deleted because of it.
 */
export class Replicas {
  readonly #parts: ReplicasParts
  readonly #held = new ByPartition<HeldPartition>()
  /** Logs that were on the disk, and that no replica has taken yet. */
  readonly #found = new ByPartition<PartitionLog>()
  #served = false
  /** Replicas that are to be looked at, one at each step. */
  #queue: Iterator<void>[] = []
  #isWorking = false
  #deleted = 0
  readonly #toldLost = new Set<string>()

  constructor(parts: ReplicasParts) {
    this.#parts = parts
    for (const log of parts.records.logs) this.#found.set(log.topicId, log.partition, log)
  }

  get all(): Iterable<HeldPartition> {
    return this.#held
  }

  of = (topicId: string, partition: number): HeldPartition | undefined => this.#held.get(topicId, partition)

  /** Returns the replica of a partition of the newest metadata. If the replica has not followed that yet, it does so now. */
  current(partition: Partition): HeldPartition {
    const held = this.of(partition.topicId, partition.id)
    const isCurrent = held?.replica.partition.partitionEpoch === partition.partitionEpoch
    return isCurrent && held.replica.isLeader ? held : this.#follow(partition)
  }

  /** Called when the copy of the metadata has changed, or this process may serve now. */
  metadataChanged(): void {
    const { serves, changedPartitions } = this.#parts.place
    const changed = changedPartitions.take()
    if (changed === null || serves !== this.#served) this.#queue = [this.#lookAtAll()]
    else this.#queue.push(this.#lookAt(changed))
    this.#served = serves
    if (!this.#isWorking) this.#work()
  }

  #work(): void {
    for (let looked = 0; looked < SLICE && this.#queue.length > 0; looked++)
      if (this.#queue[0]!.next().done) this.#queue.shift()
    this.#parts.changed()
    this.#isWorking = this.#queue.length > 0
    if (this.#isWorking) return this.#parts.clock.afterPending(() => this.#work())
    if (this.#deleted > 0) this.#parts.events.deleted({ partitions: this.#deleted })
    this.#deleted = 0
  }

  *#lookAtAll(): Generator<void> {
    const { image, brokerId } = this.#parts.place
    for (const topicId of new Set([...this.#held.topicIds, ...this.#found.topicIds]))
      yield* this.#lookAtTopic(topicId)
    for (const row of image.rowsWithReplicaOn(brokerId)) yield this.#lookAtRow(row)
  }

  *#lookAt({ rows, topicIds }: Changed): Generator<void> {
    for (const topicId of topicIds) {
      yield* this.#lookAtTopic(topicId)
      for (const row of this.#parts.place.image.topicById(topicId)?.rows ?? []) yield this.#lookAtRow(row)
    }
    for (const some of rows) for (const row of some) yield this.#lookAtRow(row)
  }

  /** Looks at all replicas of a topic on this node. Deletes those that the metadata does not have here. */
  *#lookAtTopic(topicId: string): Generator<void> {
    for (const id of [...this.#held.idsOf(topicId), ...this.#found.idsOf(topicId)])
      yield this.#deleteIfGone(topicId, id)
  }

  #lookAtRow(row: number): void {
    const { image, brokerId } = this.#parts.place
    if (!image.hasRow(row)) return
    const partition = image.partition(row)
    if (partition.replicas.includes(brokerId)) this.#follow(partition)
    else this.#deleteIfGone(partition.topicId, partition.id)
  }

  #follow(partition: Partition): HeldPartition {
    const { place, clock } = this.#parts
    const held = this.of(partition.topicId, partition.id) ?? this.#hold(partition)
    // The replica is looked at again when its log has been cut.
    if (held.isCutting) return held
    held.follow(partition, place.image, place.serves, clock.monotonic())
    this.#fetch(held, partition.leader)
    this.#parts.followed(held)
    return held
  }

  #hold(partition: Partition): HeldPartition {
    const { topicId, id } = partition
    const { records, place, damaged, observer } = this.#parts
    const log = this.#found.get(topicId, id) ?? null
    this.#found.delete(topicId, id)

    const cut = (): void => this.#lookAgain(topicId, id)
    const held = new HeldPartition(
      { records, brokerId: place.brokerId, cut, damaged, observer },
      partition,
      log,
    )
    this.#held.set(topicId, id, held)
    return held
  }

  #lookAgain(topicId: string, id: number): void {
    const row = this.#parts.place.image.topicById(topicId)?.rows[id]
    if (row !== undefined && this.#held.get(topicId, id) !== undefined) this.#lookAtRow(row)
  }

  /** Sets where the records come from: followers copy them from the leader, the leader gets them from producers. */
  #fetch(held: HeldPartition, leader: number | null): void {
    const { place, fetcherOf } = this.#parts
    const follows = place.serves && leader !== null && leader !== place.brokerId
    const fetcher = follows ? fetcherOf(leader) : null
    if (held.fetcher !== fetcher) held.fetcher?.forget(held)
    held.fetcher = fetcher
    fetcher?.follow(held)
  }

  /** Serves a partition no longer, and keeps its records: the metadata has lost the topic, and may get it back. */
  #keepLost(topicId: string, id: number): void {
    const held = this.#held.get(topicId, id)
    held?.fetcher?.forget(held)
    if (held?.replica.isLeader === true) held.resign()
    if (!this.#toldLost.has(topicId)) this.#parts.events.kept({ topicId })
    this.#toldLost.add(topicId)
  }

  #deleteIfGone(topicId: string, id: number): void {
    const { image, brokerId, serves } = this.#parts.place
    const row = image.topicById(topicId)?.rows[id]
    if (!serves || (row !== undefined && image.partition(row).replicas.includes(brokerId))) return
    if (this.#parts.place.changedPartitions.lostTopics.has(topicId)) return this.#keepLost(topicId, id)

    const held = this.#held.get(topicId, id)
    const log = this.#found.get(topicId, id)
    this.#held.delete(topicId, id)
    this.#found.delete(topicId, id)
    held?.fetcher?.forget(held)

    const deleting = held === undefined ? log && this.#parts.records.delete(log) : held.delete()
    deleting?.catch(error => this.#parts.events.notDeleted({ error }))
    if (log !== undefined || held?.hasLog === true) this.#deleted += 1
  }
}
