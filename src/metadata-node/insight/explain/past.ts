import type { Broker } from '../../../shared/metadata/broker.ts'
import { bitOf, countOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import type { HistoryEntry, PartitionChange } from '../../history/entry.ts'
import type { History } from '../../history/history.ts'
import type { Origin } from './finding.ts'

/** History entry that brought something about. `change` is its effect on the partition, if the entry keeps it. */
export type Cause = { readonly entry: HistoryEntry; readonly change: PartitionChange | null }

export function originOf(cause: Cause | HistoryEntry | null): Origin {
  if (cause === null) return {}
  const { time: since, version } = 'entry' in cause ? cause.entry : cause
  return { since, version }
}

/**
 * The changes of one partition that the history knows, newest first, back to the first gap. A large entry does not list
 * all partitions that it changed. It is then found by the time of the change.
 */
export class PartitionPast {
  readonly #history: History
  readonly #partition: Partition
  readonly #changes: readonly (Cause & { readonly change: PartitionChange })[]

  constructor(history: History, partition: Partition) {
    this.#history = history
    this.#partition = partition
    this.#changes = changesBackFrom(partition, history)
  }

  /** Returns the cause of the present leader, or of the lack of one. `former`: the broker that may have led before. */
  leaderSince(former: number | null): Cause | null {
    const found = this.#changes.find(({ change }) => change.before.leader !== change.after.leader)
    return found ?? this.#unkept(id => id === former)
  }

  /** Returns how a replica that is not in the ISR left it. */
  leftIsr(brokerId: number): Cause | null {
    const found = this.#changes.find(({ change }) => isIn(change.before, brokerId))
    return found ?? this.#unkept(id => id === brokerId)
  }

  /** Returns what brought the ISR below `members`. It is smaller now. */
  isrBelow(members: number): Cause | null {
    const found = this.#changes.find(({ change }) => sizeOf(change.before) >= members)
    return found ?? this.#unkept(id => !isIn(this.#partition, id))
  }

  /**
   * Finds the entry of the last change before those in `#changes`. It changed more partitions than it keeps, and this one is not
   * among the kept. So it is recognised by its time, and by its brokers: `isAbout` must be true for one that has a replica.
   */
  #unkept(isAbout: (brokerId: number) => boolean): Cause | null {
    const { replicas } = this.#partition
    const { modifiedAt } = this.#changes.at(-1)?.change.before ?? this.#partition
    const entry = this.#history.newest(
      ({ time, partitions, partitionCount, brokers }) =>
        time === modifiedAt &&
        partitions.length < partitionCount &&
        brokers.some(id => replicas.includes(id) && isAbout(id)),
    )
    return entry === null ? null : { entry, change: null }
  }
}

function changesBackFrom({ topicId, id, partitionEpoch }: Partition, { entries }: History) {
  const changes: (Cause & { readonly change: PartitionChange })[] = []
  let epoch = partitionEpoch
  for (let i = entries.length - 1; i >= 0 && epoch > 0; i--) {
    const entry = entries[i]!
    const change = entry.partitions.find(({ before }) => before.topicId === topicId && before.id === id)
    if (change === undefined) continue
    if (change.after.partitionEpoch !== epoch) break
    changes.push({ entry, change })
    epoch = change.before.partitionEpoch
  }
  return changes
}

function isIn({ replicas, isr }: Partition, brokerId: number): boolean {
  return (isr & bitOf(replicas, brokerId)) !== 0
}

function sizeOf({ isr }: Partition): number {
  return countOf(isr)
}

/** Returns the entry that gave a broker its present status. */
export function statusEntry(
  history: History,
  { brokerId, status, brokerEpoch }: Broker,
): HistoryEntry | null {
  const entry = history.newest(({ statuses }) => statuses.some(change => change.brokerId === brokerId))
  const known = entry?.statuses.find(change => change.brokerId === brokerId)?.after === status
  return known && entry!.version >= brokerEpoch ? entry : null
}

/** Returns the entry that removed a broker. */
export function removalEntry(history: History, brokerId: number): HistoryEntry | null {
  return history.newest(({ statuses }) =>
    statuses.some(change => change.brokerId === brokerId && change.after === null),
  )
}
