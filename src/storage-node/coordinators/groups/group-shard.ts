import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import {
  type AnyGroupRecord,
  type GroupRecord,
  isShareRecord,
} from '../../../shared/protocol/kafka/group-records.ts'
import type { InTransaction } from '../../../shared/protocol/kafka/record-batch.ts'
import { refusedJoin } from '../../groups/classic/answers.ts'
import { Group } from '../../groups/classic/group.ts'
import type {
  Caller,
  GroupError,
  JoinAnswer,
  JoinRequest,
  LeaveRequest,
  SyncAnswer,
  SyncRequest,
} from '../../groups/classic/messages.ts'
import { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ConsumerHeartbeat, HeartbeatAnswer } from '../../groups/consumer/messages.ts'
import type { CommittedOffset } from '../../groups/offsets.ts'
import type { CoordinatorLog, Entry, Written } from '../runtime/coordinator-log.ts'
import type { Shard, ShardError } from '../runtime/shards.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { expiryOf, lastChangeOf } from './expired-offsets.ts'
import { GroupMembers, type OnRebalance } from './group-members.ts'
import type { GroupAndOffsets, LoadedGroup } from './loaded-group.ts'
import { type OffsetRecord, PendingOffsets } from './pending-offsets.ts'
import { ShareGroups, type ShareGroupsParts } from './share/share-groups.ts'
import { ShareMembers } from './share/share-members.ts'
import { consumerTombstones } from './stored-consumer-groups.ts'
import {
  applyRecord,
  copyOf,
  groupRecord,
  isNothing,
  nothingWritten,
  offsetRecord,
  readGroups,
  recordsOf,
  type WrittenGroup,
} from './stored-groups.ts'

export type GroupShardParts = Pick<ShareGroupsParts, 'shareEvents'> & {
  readonly log: CoordinatorLog<AnyGroupRecord>
  readonly clock: Clock
  readonly initialDelayMs: number
  readonly onRebalance?: OnRebalance | undefined
  readonly topics: ClusterTopics
  /** False: this node takes no further group. */
  readonly mayAdd: (id: string) => boolean
  /** True if the topic is still the one that was read. */
  readonly isCurrent: (offset: TopicPartition & CommittedOffset) => boolean
  /** Kafka's `offsets.retention.minutes`, in milliseconds. Offsets that nobody needed for this long are forgotten. */
  readonly retentionMs: () => number
  /** True if an offset outlasts that time, because its partition still has it. */
  readonly isInLog: (offset: TopicPartition & CommittedOffset) => boolean
  /** The session of a group's members. Those that an earlier coordinator has stored have it to find this one. */
  readonly sessionMsOf: (kind: 'consumer' | 'share', id: string) => number
}

/**
 * The groups that one partition of `__consumer_offsets` keeps, at the node that leads it. Changes are committed there before clients get an answer. So
 * the next leader knows everything that clients were told.
 */
export class GroupShard implements Shard {
  readonly log: CoordinatorLog<AnyGroupRecord>
  readonly shares: ShareGroups
  readonly shareMembers: ShareMembers
  readonly #parts: GroupShardParts
  readonly #groups = new Map<string, LoadedGroup>()
  readonly #pending = new PendingOffsets()
  readonly #members: GroupMembers
  /** Resolves when the groups are known. */
  readonly loading: Promise<void>

  constructor(parts: GroupShardParts) {
    this.#parts = parts
    this.log = parts.log
    this.shares = new ShareGroups({ ...parts, isConsumerGroup: id => this.#groups.has(id) })
    this.shareMembers = new ShareMembers(this.shares, parts)
    this.#members = new GroupMembers({
      ...parts,
      write: (loaded, records) => this.#write(loaded, records),
      changed: loaded => this.#forgetIfNothing(loaded),
    })
    this.loading = this.log.load({
      load: entries => this.#load(entries),
      snapshot: () => this.#snapshot(),
      resigned: () => this.#resigned(),
    })
  }

  get groups(): Iterable<GroupAndOffsets> {
    return this.#groups.values()
  }

  get size(): number {
    return this.#groups.size + this.shares.size
  }

  /** A consumer group cannot have the id of a share group. */
  #isShareGroup(id: string): boolean {
    return this.shares.group(id) !== undefined
  }

  /** True if the group is new, and there is no space for it. */
  #isOneTooMany(id: string): boolean {
    return !this.#groups.has(id) && !this.#parts.mayAdd(id)
  }

  group(id: string): GroupAndOffsets | undefined {
    return this.#groups.get(id)
  }

  async #load(entries: AsyncIterable<Entry<AnyGroupRecord>>): Promise<void> {
    const { clock } = this.#parts
    const groups = await readGroups(this.#withoutShares(entries), this.#pending)
    this.shares.loaded()
    this.shareMembers.loaded(id => this.#parts.sessionMsOf('share', id))
    // Sessions begin again now, however long this coordinator has read.
    const now = clock.monotonic()
    for (const [id, written] of groups)
      this.#members.settle(this.#keep(id, this.#groupOf(id, written, now), written))
    for (const id of this.#pending.groups) this.#of(id)
  }

  /** Hands the records of share groups to those, and yields the others. */
  async *#withoutShares(entries: AsyncIterable<Entry<AnyGroupRecord>>): AsyncGenerator<Entry<GroupRecord>> {
    for await (const entry of entries) {
      if (!('records' in entry)) yield entry
      else {
        for (const record of entry.records.filter(isShareRecord)) this.shares.apply(record)
        yield { ...entry, records: entry.records.filter(record => !isShareRecord(record)) }
      }
    }
  }

  #snapshot(): Written<AnyGroupRecord>[] {
    const records = [...this.#groups.values()].flatMap(({ id, written }) => recordsOf(id, written))
    return [{ records, transaction: null }, ...this.#pending.open, ...this.shares.snapshot()]
  }

  /** Resolves with whether the records are committed in time; they may be later. */
  async #commit(group: GroupAndOffsets, records: readonly GroupRecord[]): Promise<boolean> {
    return records.length === 0 || ((await this.#write(group, records)) ?? false)
  }

  /** {@link CoordinatorLog.write} */
  #write(group: GroupAndOffsets, records: readonly GroupRecord[]): Promise<boolean> | null {
    const written = (): void => {
      for (const record of records) {
        if (record.kind === 'offset')
          this.#pending.writtenOutside(record, group.written.offsets.get(record.key))
        applyRecord(record, group.written)
      }
    }
    const committed = (): void => {
      for (const record of records) applyRecord(record, group.committed)
    }
    return this.log.write({ records, transaction: null }, { written, committed })
  }

  #groupOf(id: string, { stored, consumer }: WrittenGroup, now: number): Group | ConsumerGroup {
    const { initialDelayMs, topics, sessionMsOf } = this.#parts
    if (consumer !== null) return ConsumerGroup.from(consumer, topics, now, sessionMsOf('consumer', id))
    return stored === null ? new Group(initialDelayMs) : Group.from(stored, initialDelayMs, now)
  }

  #keep(id: string, group: Group | ConsumerGroup, committed: WrittenGroup): LoadedGroup {
    const written = copyOf(committed)
    const loaded = { id, group, committed, written, timer: null, timerAt: Number.POSITIVE_INFINITY }
    this.#groups.set(id, loaded)
    return loaded
  }

  #of(id: string): LoadedGroup {
    return this.#groups.get(id) ?? this.#keep(id, new Group(this.#parts.initialDelayMs), nothingWritten())
  }

  /** Forgets a group that exists only because a request named it. */
  #forgetIfNothing(loaded: LoadedGroup): void {
    const { id, group, written } = loaded
    if (group instanceof Group && group.isNew && isNothing(written) && !this.#pending.hasGroup(id))
      this.#remove(loaded)
  }

  #remove(loaded: LoadedGroup): void {
    loaded.timer?.cancel()
    // Another group may have this name by now.
    if (this.#groups.get(loaded.id) === loaded) this.#groups.delete(loaded.id)
  }

  #resigned(): void {
    for (const { timer } of this.#groups.values()) timer?.cancel()
    this.#members.resign()
    this.shareMembers.resign()
  }

  // Members.

  /** Null: this node is not the coordinator any more. */
  join(id: string, request: JoinRequest): Promise<JoinAnswer | null> {
    if (this.#isShareGroup(id))
      return Promise.resolve(refusedJoin(request.memberId, 'INCONSISTENT_GROUP_PROTOCOL'))
    if (this.#isOneTooMany(id)) return Promise.resolve(refusedJoin(request.memberId, 'POLICY_VIOLATION'))
    return this.#members.join(this.#of(id), request)
  }

  sync(id: string, request: SyncRequest): Promise<SyncAnswer | null> {
    return this.#members.sync(this.#of(id), request)
  }

  heartbeat(id: string, caller: Caller): GroupError | null {
    const loaded = this.#groups.get(id)
    return loaded === undefined ? 'UNKNOWN_MEMBER_ID' : this.#members.heartbeat(loaded, caller)
  }

  leave(id: string, request: LeaveRequest): GroupError | null {
    const loaded = this.#groups.get(id)
    return loaded === undefined ? 'UNKNOWN_MEMBER_ID' : this.#members.leave(loaded, request)
  }

  /** Takes a heartbeat of a member whose partitions are assigned here: it joins, lives or leaves (KIP-848). */
  consumerHeartbeat(
    id: string,
    request: ConsumerHeartbeat,
  ): Promise<GroupError | ShardError | HeartbeatAnswer> {
    if (this.#isShareGroup(id)) return Promise.resolve('GROUP_ID_NOT_FOUND')
    if (this.#isOneTooMany(id)) return Promise.resolve('POLICY_VIOLATION')
    return this.#members.consumerHeartbeat(this.#of(id), request)
  }

  // Offsets.

  /** Commits offsets. Resolves with null when that is done. `caller` has no generation if it is not a member. */
  async commit(
    id: string,
    caller: Caller,
    offsets: readonly (TopicPartition & CommittedOffset)[],
  ): Promise<GroupError | null> {
    if (this.#isShareGroup(id) || (!this.#groups.has(id) && caller.generation >= 0))
      return 'GROUP_ID_NOT_FOUND'
    if (this.#isOneTooMany(id)) return 'POLICY_VIOLATION'
    const loaded = this.#of(id)
    const error = loaded.group.commitFault(caller, this.#parts.clock.monotonic(), offsets)
    const records = error === null ? offsets.map(each => offsetRecord(id, each, each)) : []
    const isCommitted = await this.#commit(loaded, records)
    this.#forgetIfNothing(loaded)
    return error ?? (isCommitted ? null : this.log.whyNot)
  }

  /** Returns why a member may not ask for the group's offsets; null: it may. Partitions of an older epoch may belong to another member now. */
  fetchFault(id: string, caller: Caller): GroupError | null {
    const group = this.#groups.get(id)?.group
    if (caller.generation < 0 || !(group instanceof ConsumerGroup)) return null
    return group.commitFault(caller, this.#parts.clock.monotonic())
  }

  /** Commits offsets that count once the transaction is committed. */
  async commitInTransaction(
    id: string,
    caller: Caller,
    transaction: InTransaction,
    offsets: readonly (TopicPartition & CommittedOffset)[],
  ): Promise<GroupError | null> {
    const error = this.#faultInTransaction(id, caller, offsets)
    if (error !== null) return error
    if (offsets.length === 0) return null
    if (this.#isOneTooMany(id)) return 'POLICY_VIOLATION'
    const records = offsets.map(each => offsetRecord(id, each, each))
    const written = (): void => {
      this.#pending.add(transaction, records)
      // As in Kafka, the group exists from now on, so that it can be described and deleted.
      this.#of(id)
    }
    return (await this.log.write({ records, transaction }, { written })) ? null : this.log.whyNot
  }

  #faultInTransaction(
    id: string,
    caller: Caller,
    offsets: readonly (TopicPartition & CommittedOffset)[],
  ): GroupError | null {
    if (this.#isShareGroup(id)) return 'GROUP_ID_NOT_FOUND'
    // Clients from before KIP-447 do not say which member they are.
    if (caller.generation < 0 && caller.memberId === '' && caller.instanceId === null) return null
    const loaded = this.#groups.get(id)
    if (loaded === undefined) return 'GROUP_ID_NOT_FOUND'
    const error = loaded.group.commitFault(caller, this.#parts.clock.monotonic(), offsets)
    // The commit is allowed during a rebalance: the next owner of the partitions is told to wait until the transaction has ended.
    return error === 'REBALANCE_IN_PROGRESS' ? null : error
  }

  /** Ends a transaction in this partition. Resolves with whether that is committed by now. */
  async endTransaction(marker: EndMarker): Promise<boolean> {
    let records: readonly OffsetRecord[] = []
    // A group may be deleted before the marker is committed. Its offsets must not go to a new group of that name.
    const groups = new Map<string, LoadedGroup>()
    const written = (): void => {
      for (const id of this.#pending.groupsOf(marker.producerId)) groups.set(id, this.#of(id))
      records = this.#pending.end(marker)
      for (const record of records) applyRecord(record, groups.get(record.key.group)!.written)
      for (const loaded of groups.values()) this.#forgetIfNothing(loaded)
    }
    const committed = (): void => {
      for (const record of records) applyRecord(record, groups.get(record.key.group)!.committed)
      this.#pending.settled(records)
    }
    return (await this.log.write(marker, { written, committed })) ?? false
  }

  /** True if a transaction that has not ended for good has an offset of the group there. */
  isPending(id: string, partition: TopicPartition): boolean {
    return this.#pending.has(id, partition)
  }

  /** Forgets the group's offsets in these partitions, also those of open transactions. */
  async forget(id: string, partitions: readonly TopicPartition[]): Promise<GroupError | null> {
    const loaded = this.#of(id)
    if (!this.#overtakePending(loaded, partitions)) return this.log.whyNot
    const known = partitions.filter(each => loaded.written.offsets.get(each) !== undefined)
    const isCommitted = await this.#commit(
      loaded,
      known.map(each => offsetRecord(id, each, null)),
    )
    this.#forgetIfNothing(loaded)
    return isCommitted ? null : this.log.whyNot
  }

  /** Deletes a group without members. A later group with the same name is another one. */
  async delete(id: string): Promise<GroupError | null> {
    const loaded = this.#of(id)
    if (!this.#overtakePending(loaded, this.#pending.partitionsOf(id))) return this.log.whyNot
    const offsets = Array.from(loaded.written.offsets, each => offsetRecord(id, each, null))
    const records = [...offsets, ...consumerTombstones(id, loaded.written.consumer), groupRecord(id, null)]
    const committing = this.#write(loaded, records)
    if (committing !== null) this.#remove(loaded)
    return (await committing) ? null : this.log.whyNot
  }

  /**
   * Commits "no offset" where open transactions have offsets, in a batch before the tombstones. A tombstone removes only the pending
   * offsets that have lost to the deleted one, and stored logs and older nodes count on that. Returns false if it cannot be written.
   */
  #overtakePending(loaded: GroupAndOffsets, partitions: readonly TopicPartition[]): boolean {
    const open = partitions.filter(each => this.#pending.isOpen(loaded.id, each))
    const records = open.map(each => {
      // With the time of the known offset, it could be taken for a repeat of that.
      const time = (loaded.written.offsets.get(each)?.time ?? 0) + 1
      return offsetRecord(loaded.id, each, { offset: -1, leaderEpoch: -1, metadata: '', time, topicId: null })
    })
    return records.length === 0 || this.#write(loaded, records) !== null
  }

  sweep(now: number): void {
    this.shares.sweep()
    const { clock, retentionMs } = this.#parts
    for (const loaded of this.#groups.values()) {
      const { group, written } = loaded
      // The last member left while nothing could be written. The group counts as idle from now on, and not since its members joined.
      const hadMembers = written.stored !== null && written.stored.members.length > 0
      if (group instanceof ConsumerGroup) this.#members.settle(loaded)
      else if (group.state === 'Empty' && hadMembers)
        void this.#members.store(loaded, group, group.storedForm(clock.epoch()))
      this.#expire(loaded, now, now - retentionMs())
    }
  }

  /** Forgets old offsets, and the group itself when it is as old and nothing is left of it. */
  #expire(loaded: GroupAndOffsets, now: number, before: number): void {
    const { id, group, written } = loaded
    const { isCurrent, isInLog, topics } = this.#parts
    const isExpired = expiryOf(loaded, topics, { now, before }, isInLog)
    const all = [...written.offsets]
    // An open transaction is about to renew its offsets, and would lose them with the old ones.
    const gone = all.filter(each => (isExpired(each) || !isCurrent(each)) && !this.#pending.isOpen(id, each))
    const isOver = group.state === 'Empty' && gone.length === all.length && lastChangeOf(written) < before
    if (isOver && !isNothing(written) && !this.#pending.hasGroup(id)) void this.delete(id)
    else if (gone.length > 0) void this.forget(id, gone)
  }
}
