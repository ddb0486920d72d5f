import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import type { GroupRecord } from '../../../shared/protocol/kafka/group-records.ts'
import type { InTransaction } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Written } from '../runtime/coordinator-log.ts'

export type OffsetRecord = Extract<GroupRecord, { kind: 'offset' }>
type Pending = { readonly transaction: InTransaction; records: GroupRecord[] }

/** Offsets that were committed within transactions. They count once the end of the transaction is committed. */
export class PendingOffsets {
  /** Offsets of open transactions, by producer. */
  readonly #open = new Map<number, Pending>()
  /** Offsets whose transactions are committed, although the next coordinator may not know that yet. */
  readonly #ending = new Set<readonly GroupRecord[]>()

  /** Offsets of open transactions, for a rewrite of the log. */
  get open(): Iterable<Written<GroupRecord>> {
    return this.#open.values()
  }

  add(transaction: InTransaction, records: readonly GroupRecord[]): void {
    const known = this.#open.get(transaction.producerId)?.records ?? []
    for (const record of records) known.push(record)
    this.#open.set(transaction.producerId, { transaction, records: known })
  }

  /**
   * A newer offset was committed for the same partition, outside of any transaction. Open transactions lose theirs: they would bring back the
   * older offset when they end.
   */
  overtaken({ key }: OffsetRecord): void {
    for (const pending of this.#open.values())
      pending.records = pending.records.filter(record => !isOf(record, key.group, key))
  }

  /** Ends a transaction. Returns the offsets that count now. They stay pending until {@link settled} is called with them. */
  end({ producerId, isCommitted }: EndMarker): readonly GroupRecord[] {
    const records = this.#open.get(producerId)?.records
    this.#open.delete(producerId)
    if (records === undefined || !isCommitted) return []
    this.#ending.add(records)
    return records
  }

  settled(records: readonly GroupRecord[]): void {
    this.#ending.delete(records)
  }

  /** True if an open transaction has offsets of this group. */
  hasGroup(group: string): boolean {
    return this.#open.values().some(({ records }) => records.some(({ key }) => key.group === group))
  }

  /** True if a transaction may still change how far the group has read there. */
  has(group: string, partition: TopicPartition): boolean {
    const all = [...Array.from(this.#open.values(), ({ records }) => records), ...this.#ending]
    return all.some(records => records.some(record => isOf(record, group, partition)))
  }
}

function isOf({ key }: GroupRecord, group: string, { topic, partition }: TopicPartition): boolean {
  return key.group === group && 'topic' in key && key.topic === topic && key.partition === partition
}
