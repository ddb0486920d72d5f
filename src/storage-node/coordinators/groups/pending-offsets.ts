import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import type { GroupRecord } from '../../../shared/protocol/kafka/group-records.ts'
import type { InTransaction } from '../../../shared/protocol/kafka/record-batch.ts'
import type { CommittedOffset } from '../../groups/offsets.ts'
import type { Written } from '../runtime/coordinator-log.ts'

export type OffsetRecord = Extract<GroupRecord, { kind: 'offset' }>
type Pending = { readonly producerId: number; record: OffsetRecord }
type Open = { readonly transaction: InTransaction; readonly places: Set<string> }

/**
 * Offsets that were committed within transactions. They count once the end of the transaction is committed.
 *
 * Of several offsets for one partition, the one that was written last wins, in whatever order the transactions end. An
 * offset that has lost takes the value of the winner. So it changes nothing when its transaction ends, keeps the partition
 * pending until then as in Kafka, and needs no mark in a rewrite of the log.
 */
export class PendingOffsets {
  /** Open transactions, by producer. */
  readonly #open = new Map<number, Open>()
  /** Their offsets by {@link placeOf}: at most one of each producer, in the order in which they were written. */
  readonly #offsets = new Map<string, readonly Pending[]>()
  /** The keys of `#offsets`, by group. */
  readonly #ofGroups = new Map<string, Map<string, TopicPartition>>()
  /** Offsets whose transactions are committed, although the next coordinator may not know that yet. */
  readonly #ending = new Set<readonly OffsetRecord[]>()

  /** Offsets of open transactions, for a rewrite of the log. Those of one partition keep their order. */
  get open(): Written<GroupRecord>[] {
    const ranked = this.#offsets.values().flatMap(all => all.map((pending, rank) => ({ ...pending, rank })))
    const inOrder = [...ranked].sort((a, b) => a.rank - b.rank)
    const batches = Map.groupBy(inOrder, ({ rank, producerId }) => `${rank} ${producerId}`)
    return Array.from(batches.values(), batch => ({
      transaction: this.#open.get(batch[0]!.producerId)!.transaction,
      records: batch.map(({ record }) => record),
    }))
  }

  add(transaction: InTransaction, records: readonly GroupRecord[]): void {
    const { producerId } = transaction
    const places = this.#open.get(producerId)?.places ?? new Set()
    this.#open.set(producerId, { transaction, places })
    for (const record of records) {
      if (record.kind !== 'offset') continue
      const place = placeOf(record.key)
      places.add(place)
      const { group } = record.key
      this.#ofGroups.set(group, (this.#ofGroups.get(group) ?? new Map()).set(place, record.key))
      const all = this.#offsets.get(place) ?? []
      const own = all.find(each => each.producerId === producerId)
      // A repeat keeps its turn: a rewrite of the log may break off before it repeats the later offsets.
      if (own !== undefined && isSameCommit(record, commitOf(own.record))) own.record = record
      else this.#offsets.set(place, [...all.filter(each => each !== own), { producerId, record }])
    }
  }

  /** Takes a record from outside of any transaction. `known`: the offset that counted there until now. */
  writtenOutside(record: OffsetRecord, known: CommittedOffset | undefined): void {
    if (this.#offsets.size === 0) return
    const place = placeOf(record.key)
    // Offsets that lost to a deleted one would bring it back.
    if (record.value === null) this.#drop(place, each => isSameCommit(each.record, known))
    // A rewrite of the log repeats old commits, and these overtake nothing.
    else if (!isSameCommit(record, known))
      for (const each of this.#offsets.get(place) ?? []) each.record = record
  }

  /** Ends a transaction. Returns the offsets that count now. They stay pending until {@link settled} is called with them. */
  end({ producerId, isCommitted }: EndMarker): readonly OffsetRecord[] {
    const records: OffsetRecord[] = []
    for (const place of this.#open.get(producerId)?.places ?? []) {
      const all = this.#offsets.get(place) ?? []
      const own = all.find(each => each.producerId === producerId)
      if (own !== undefined && isCommitted) {
        records.push(own.record)
        for (const earlier of all.slice(0, all.indexOf(own))) earlier.record = own.record
      }
      this.#drop(place, each => each === own)
    }
    this.#open.delete(producerId)
    if (records.length > 0) this.#ending.add(records)
    return records
  }

  #drop(place: string, isGone: (pending: Pending) => boolean): void {
    const all = this.#offsets.get(place)
    if (all === undefined) return
    const left = all.filter(each => !isGone(each))
    if (left.length > 0) return void this.#offsets.set(place, left)
    this.#offsets.delete(place)
    const { group } = all[0]!.record.key
    const places = this.#ofGroups.get(group)!
    if (places.delete(place) && places.size === 0) this.#ofGroups.delete(group)
  }

  settled(records: readonly OffsetRecord[]): void {
    this.#ending.delete(records)
  }

  /** True if an open transaction has offsets of this group. */
  hasGroup(group: string): boolean {
    return this.#ofGroups.has(group)
  }

  /** The groups of which open transactions have offsets. */
  get groups(): Iterable<string> {
    return this.#ofGroups.keys()
  }

  /** Returns the partitions in which open transactions have offsets of this group. */
  partitionsOf(group: string): TopicPartition[] {
    return [...(this.#ofGroups.get(group)?.values() ?? [])]
  }

  /** Returns the groups of which this producer's transaction has offsets. */
  groupsOf(producerId: number): Set<string> {
    const places = this.#open.get(producerId)?.places.values()
    return new Set(
      places
        ?.flatMap(place => this.#offsets.get(place)?.slice(0, 1) ?? [])
        .map(({ record }) => record.key.group),
    )
  }

  /** True if an open transaction has an offset of the group there. */
  isOpen(group: string, { topic, partition }: TopicPartition): boolean {
    return this.#offsets.has(placeOf({ group, topic, partition }))
  }

  /** True if a transaction that has not ended for good has an offset of the group there. */
  has(group: string, { topic, partition }: TopicPartition): boolean {
    if (this.isOpen(group, { topic, partition })) return true
    const isThere = ({ key }: OffsetRecord): boolean =>
      key.group === group && key.topic === topic && key.partition === partition
    return this.#ending.values().some(records => records.some(isThere))
  }
}

function placeOf({ group, topic, partition }: OffsetRecord['key']): string {
  return JSON.stringify([group, topic, partition])
}

type Commit = Pick<CommittedOffset, 'offset' | 'time'>

function commitOf({ value }: OffsetRecord): Commit | undefined {
  return value === null ? undefined : { offset: Number(value.offset), time: value.commitTimestamp }
}

/** Records have no identity of their own: the same offset in the same millisecond counts as the same commit. */
function isSameCommit({ value }: OffsetRecord, other: Commit | undefined): boolean {
  return value !== null && value.commitTimestamp === other?.time && Number(value.offset) === other.offset
}
