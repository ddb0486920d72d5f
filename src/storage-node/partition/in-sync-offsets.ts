import { membersOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'

/**
 * Since when the members of an ISR have been in it without a break, as one replica has seen it. By broker id: the end of that replica's
 * log at the time. A snapshot of a member's log that reaches this offset has all records that were committed when it was taken, however
 * short it is. A restore tells by that whether a short log is only an early one, or lacks acknowledged records.
 */
export type InSyncOffsets = {
  readonly partitionEpoch: number
  readonly byBroker: Readonly<Record<number, number>>
}

/** Returns the offsets after new metadata has reached the replica on `brokerId`, whose log ends at `end`. */
export function inSyncOffsets(
  before: InSyncOffsets | null,
  { partitionEpoch, replicas, isr }: Pick<Partition, 'partitionEpoch' | 'replicas' | 'isr'>,
  { brokerId, end }: { readonly brokerId: number; readonly end: number },
): InSyncOffsets {
  if (before?.partitionEpoch === partitionEpoch) return before
  // In a change that this node has missed, a member may have left and come back.
  const known = before?.partitionEpoch === partitionEpoch - 1 ? before.byBroker : {}
  const members = membersOf(replicas, isr)
  // Only the log of a member is sure to have all that is committed.
  const hasCommitted = members.includes(brokerId) || brokerId in known
  const byBroker: Record<number, number> = {}
  for (const id of members) if (hasCommitted || id in known) byBroker[id] = known[id] ?? end
  return { partitionEpoch, byBroker }
}
