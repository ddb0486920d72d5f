import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { DeletedLog, LogTrace, LogTraces } from '../../../shared/protocol/rest/log-traces.ts'
import type { InSyncOffsets } from '../../partition/in-sync-offsets.ts'
import type { PartitionLog } from '../../records/partition-log.ts'
import type { KeptLogs } from '../cleanup/kept-logs.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { Replicas } from '../replicas.ts'
import type { DeletedLogs } from './deleted-logs.ts'
import type { RollbackNote } from './rollback-note.ts'

export type TracesParts = {
  readonly clusterView: ClusterView
  readonly keptLogs: KeptLogs
  readonly deletedLogs: DeletedLogs
  readonly rollbackNote: RollbackNote
}

/** Returns what this node knows of partitions that wait for their longest log, for the controller. */
export function tracesOf(
  places: readonly TopicPartition[],
  replicas: Pick<Replicas, 'of' | 'isWorking' | 'isChecked'>,
  { clusterView: { image }, keptLogs, deletedLogs, rollbackNote }: TracesParts,
): LogTraces {
  const partitions = places.flatMap((place): LogTrace[] => {
    const row = image.topic(place.topic)?.rows[place.partition]
    if (row === undefined) return []
    const partition = image.partition(row)
    const owner = { topicId: partition.topicId, partition: partition.id }
    const hosted = replicas.of(owner.topicId, owner.partition)
    const kept = hosted?.hasLog ? undefined : keptLogs.of(owner)
    const deleted = deletedLogs.of(owner)
    const wasReplica = rollbackNote.wasReplica(partition)
    const search = hosted?.tier?.search.state
    const trace = {
      ...(kept && { kept: { end: kept.end, epoch: kept.lastEpoch } }),
      ...(deleted && { deleted }),
      ...(wasReplica !== undefined && { wasReplica }),
      ...(search && { search }),
    }
    return Object.keys(trace).length === 0 ? [] : [{ ...place, ...trace }]
  })
  // After a full disk nothing else may try again: while all partitions wait for this answer, the metadata does not change.
  if (!replicas.isWorking) keptLogs.save()
  const recoveredAt = replicas.isChecked ? (image.cluster.recoveredAt ?? 0) : null
  return { recoveredAt, isBlank: rollbackNote.isBlank, partitions }
}

/** Describes a log that is about to be deleted. Records that were not committed are missed by nobody. */
export function deletedLogOf(log: PartitionLog | undefined, inSync: InSyncOffsets | null): DeletedLog {
  const end = Math.max(log?.committed ?? 0, log?.start ?? 0)
  const last = log?.epochs.findLast(({ start }) => start < end)
  return {
    start: log?.logStart ?? 0,
    end,
    epoch: last?.epoch ?? null,
    epochStart: last?.start ?? end,
    inSyncFrom: inSync?.byBroker ?? {},
  }
}
