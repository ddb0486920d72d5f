import type { Clock } from '../../shared/io/clock.ts'
import { awaitsReplicas } from '../../shared/metadata/recovery.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { Changed } from '../node/copy/changed-partitions.ts'
import { inSyncOffsets } from '../partition/in-sync-offsets.ts'
import type { PartitionLog } from '../records/partition-log.ts'
import type { Records } from '../records/records.ts'
import { ByPartition } from './by-partition.ts'
import type { RecordEvents } from './events.ts'
import { HostedPartition, type HostedPartitionParts } from './hosted-partition.ts'
import type { ReplicaFetcher } from './replication/replica-fetcher.ts'
import { deletedLogOf, type TracesParts } from './restores/traces.ts'
import type { Tiers } from './tiers/tiers.ts'

/** Maximum number of replicas that are looked at in one turn of the event loop. */
const SLICE = 500

export type ReplicasParts = TracesParts & {
  readonly records: Records
  readonly clock: Clock
  readonly expiryClock: Clock
  readonly events: RecordEvents
  readonly tiers: Pick<Tiers, 'follow' | 'release'>
  /** Returns the fetcher that copies records from this leader. */
  readonly fetcherOf: (leaderId: number) => ReplicaFetcher
  /** Called when some replicas have followed new metadata. */
  readonly changed: () => void
  /** Called when a replica has followed new metadata: its ISR may have to change. */
  readonly followed: (hosted: HostedPartition) => void
  /** {@link HostedPartitionParts.damaged} */
  readonly damaged: (hosted: HostedPartition, reason: string) => void
  readonly observer?: HostedPartitionParts['observer']
}

/**
 * The replicas of this node. Each is created, led, followed and deleted as the node's copy of the metadata says. Metadata that is older than the
 * registration of this process does not count: nothing is led, followed or deleted because of it.
 */
export class Replicas {
  readonly #parts: ReplicasParts
  readonly #hosted = new ByPartition<HostedPartition>()
  /** Logs that were on the disk, and that no replica has taken yet. */
  readonly #found = new ByPartition<PartitionLog>()
  #served = false
  #hasSeenRegistration = false
  /** Replicas that are to be looked at, one at each step. */
  #queue: Iterator<void>[] = []
  #isWorking = false
  #isStopped = false
  #deleted = 0

  constructor(parts: ReplicasParts) {
    this.#parts = parts
    const { records, keptLogs } = parts

    // A crash can leave two logs of one partition. The newer one is that of the replica.
    for (const log of newestFirst(records.logs)) {
      if (this.#found.get(log.topicId, log.partition) !== undefined) keptLogs.add(log)
      if (!keptLogs.all.has(log)) this.#found.set(log.topicId, log.partition, log)
    }
  }

  get all(): Iterable<HostedPartition> {
    return this.#hosted
  }

  /** True while some replicas have not followed the newest metadata. */
  get isWorking(): boolean {
    return this.#isWorking
  }

  /** True if each log belongs to a replica of the present metadata or is kept, and would be so after a restart. */
  get isChecked(): boolean {
    const { clusterView, keptLogs } = this.#parts
    return clusterView.serves && !this.#isWorking && !this.#isCheckDue && keptLogs.isSaved
  }

  of = (topicId: string, partition: number): HostedPartition | undefined =>
    this.#hosted.get(topicId, partition)

  /** Returns the replica of a partition of the newest metadata. If the replica has not followed that yet, it does so now. */
  current(partition: Partition): HostedPartition {
    const hosted = this.of(partition.topicId, partition.id)
    const isCurrent = hosted?.replica.partition.partitionEpoch === partition.partitionEpoch
    return isCurrent && hosted.replica.isLeader ? hosted : this.#follow(partition)
  }

  /** Called when the copy of the metadata has changed, or this process may serve now. */
  metadataChanged(): void {
    const { serves, changedPartitions, image } = this.#parts.clusterView
    this.#parts.rollbackNote.metadataChanged(image)
    if (serves) this.#parts.deletedLogs.settle(image)
    const changed = changedPartitions.take()
    const hasStrays = this.#keepStrayLogs()
    if (changedPartitions.takeGoneBack()) this.#parts.keptLogs.wentBack()
    if (changed === null && this.#isCheckDue) this.#takeBackKeptLogs()
    this.#parts.keptLogs.save()

    if (changed === null || hasStrays || serves !== this.#served) this.#queue = [this.#lookAtAll()]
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
    this.#parts.keptLogs.save()
    if (this.#deleted > 0) this.#parts.events.deleted({ partitions: this.#deleted })
    this.#deleted = 0
  }

  *#lookAtAll(): Generator<void> {
    const { image, brokerId } = this.#parts.clusterView
    for (const topicId of new Set([...this.#hosted.topicIds, ...this.#found.topicIds]))
      yield* this.#lookAtTopic(topicId)
    for (const row of image.rowsWithReplicaOn(brokerId)) yield this.#lookAtRow(row)
    if (this.#isCheckDue && this.#parts.clusterView.serves) this.#checked()
  }

  *#lookAt({ rows, topicIds }: Changed): Generator<void> {
    for (const topicId of topicIds) {
      yield* this.#lookAtTopic(topicId)
      for (const row of this.#parts.clusterView.image.topicById(topicId)?.rows ?? [])
        yield this.#lookAtRow(row)
    }
    for (const some of rows) for (const row of some) yield this.#lookAtRow(row)
  }

  /** Looks at all replicas of a topic on this node. Deletes those that the metadata does not have here. */
  *#lookAtTopic(topicId: string): Generator<void> {
    for (const id of [...this.#hosted.idsOf(topicId), ...this.#found.idsOf(topicId)])
      yield this.#deleteIfGone(topicId, id)
  }

  #lookAtRow(row: number): void {
    const { image, brokerId } = this.#parts.clusterView
    if (!image.hasRow(row)) return
    const partition = image.partition(row)
    if (partition.replicas.includes(brokerId)) this.#follow(partition)
    else this.#deleteIfGone(partition.topicId, partition.id)
  }

  #follow(partition: Partition): HostedPartition {
    const { clusterView, clock } = this.#parts
    const hosted = this.of(partition.topicId, partition.id) ?? this.#host(partition)
    hosted.inSyncOffsets = clusterView.serves ? inSyncOffsets(hosted.inSyncOffsets, partition, hosted) : null
    // The replica is looked at again when its log has been cut.
    if (hosted.isTruncating) return hosted
    const mayLead = this.#parts.tiers.follow(hosted, partition)
    hosted.follow(partition, clusterView.image, clusterView.serves && mayLead, clock.monotonic())
    this.#fetch(hosted, partition.leader)
    this.#parts.followed(hosted)
    return hosted
  }

  #host(partition: Partition): HostedPartition {
    const { topicId, id } = partition
    const { records, clusterView, clock, expiryClock, damaged, observer } = this.#parts
    const log = this.#found.get(topicId, id) ?? this.#takeBackIfAwaited(partition)
    this.#found.delete(topicId, id)

    const truncated = (): void => this.#lookAgain(topicId, id)
    const hosted = new HostedPartition(
      { records, brokerId: clusterView.brokerId, clock, expiryClock, truncated, damaged, observer },
      partition,
      log,
    )
    this.#hosted.set(topicId, id, hosted)
    if (log !== null && log.segments.damaged.length > 0)
      damaged(hosted, 'a segment was found damaged before this start')
    return hosted
  }

  /** The controller makes this node a replica of a waiting partition if its kept log is the longest. Any other move begins a new log. */
  #takeBackIfAwaited(partition: Partition): PartitionLog | null {
    const { clusterView, keptLogs } = this.#parts
    const log = keptLogs.of({ topicId: partition.topicId, partition: partition.id })
    if (log === undefined || !awaitsReplicas(clusterView.image, partition)) return null
    keptLogs.takeBack(log)
    return log
  }

  #lookAgain(topicId: string, id: number): void {
    const row = this.#parts.clusterView.image.topicById(topicId)?.rows[id]
    if (row !== undefined && this.#hosted.get(topicId, id) !== undefined) this.#lookAtRow(row)
  }

  /** Sets where the records come from: followers copy them from the leader, the leader gets them from producers. */
  #fetch(hosted: HostedPartition, leader: number | null): void {
    const { clusterView, fetcherOf } = this.#parts
    const follows = clusterView.serves && leader !== null && leader !== clusterView.brokerId
    const fetcher = follows ? fetcherOf(leader) : null
    if (hosted.fetcher !== fetcher) hosted.fetcher?.forget(hosted)
    hosted.fetcher = fetcher
    fetcher?.follow(hosted)
  }

  #deleteIfGone(topicId: string, id: number): void {
    const { clusterView, records, keptLogs, deletedLogs, events } = this.#parts
    const { image, brokerId, serves } = clusterView
    const row = image.topicById(topicId)?.rows[id]
    const partition = row === undefined ? null : image.partition(row)
    if (!serves || partition?.replicas.includes(brokerId)) return

    const hosted = this.of(topicId, id)
    const inSync =
      hosted && partition ? inSyncOffsets(hosted.inSyncOffsets, partition, hosted) : hosted?.inSyncOffsets
    const log = this.#release(topicId, id)
    const mayBeNeeded = this.#isCheckDue || (partition !== null && awaitsReplicas(image, partition))
    if (log !== undefined && log.durableEnd > 0 && mayBeNeeded) return keptLogs.add(log)

    // After a move, the note of an empty log proves that there was nothing to lose.
    const isNoted = !mayBeNeeded && (log !== undefined || (hosted !== undefined && partition !== null))
    const { recoveredAt = 0 } = image.cluster
    const noted =
      isNoted &&
      deletedLogs.add({ topicId, partition: id, ...deletedLogOf(log, inSync ?? null), recoveredAt })
    if (log === undefined) return
    Promise.resolve(noted)
      .then(() => (this.#isStopped ? undefined : records.delete(log)))
      .catch(error => events.notDeleted({ error }))
    this.#deleted += 1
  }

  /** The next process deletes the logs whose notes are still being written. */
  stop(): void {
    this.#isStopped = true
  }

  /** Ends the replica of a partition. Returns its log; undefined: it has none. */
  #release(topicId: string, id: number): PartitionLog | undefined {
    const hosted = this.#hosted.get(topicId, id)
    const log = this.#logOf(topicId, id)
    this.#hosted.delete(topicId, id)
    this.#found.delete(topicId, id)

    hosted?.fetcher?.forget(hosted)
    hosted?.resign()
    if (hosted !== undefined) this.#parts.tiers.release(hosted)
    return log
  }

  #logOf(topicId: string, id: number): PartitionLog | undefined {
    const hosted = this.#hosted.get(topicId, id)
    return hosted?.hasLog === true ? hosted.log : this.#found.get(topicId, id)
  }

  /**
   * Sets aside the logs of partitions that went on while this disk was missing. As replicas they would be truncated,
   * and they may be the only copies of their records. Returns whether there are any.
   */
  #keepStrayLogs(): boolean {
    const { clusterView, keptLogs, events } = this.#parts
    const broker = clusterView.image.broker(clusterView.brokerId)
    if (this.#hasSeenRegistration || broker?.incarnationId !== clusterView.incarnationId) return false
    this.#hasSeenRegistration = true

    const strays = Object.entries(broker.strayLogs ?? {})
      .flatMap(([topicId, ids]) => ids.map(id => this.#logOf(topicId, id)))
      .filter(log => log !== undefined && log.end > log.start)
    for (const log of strays) keptLogs.add(this.#release(log!.topicId, log!.partition)!)
    if (strays.length > 0) events.kept({ partitions: strays.length, cause: 'givenUp' })
    return strays.length > 0
  }

  // After the metadata has gone back in time.

  get #isCheckDue(): boolean {
    return this.#parts.keptLogs.isCheckDue(this.#parts.clusterView.recoveryEpoch)
  }

  /** Takes kept logs back, to check them against the new metadata. A log stays kept if its partition already has another log. */
  #takeBackKeptLogs(): void {
    const { keptLogs } = this.#parts
    for (const log of newestFirst(keptLogs.all)) {
      const { topicId, partition } = log
      if (this.#logOf(topicId, partition) !== undefined) continue

      this.#release(topicId, partition)
      keptLogs.takeBack(log)
      this.#found.set(topicId, partition, log)
    }
  }

  #checked(): void {
    const { clusterView, keptLogs, events } = this.#parts
    keptLogs.checked(clusterView.recoveryEpoch)
    if (keptLogs.all.size > 0) events.kept({ partitions: keptLogs.all.size, cause: 'wentBack' })
  }
}

function newestFirst(logs: Iterable<PartitionLog>): PartitionLog[] {
  return [...logs].sort((a, b) => b.created - a.created)
}
