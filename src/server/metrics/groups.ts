import type { GroupLag, TopicLag } from '../../metadata-node/insight/figures/round.ts'
import type { Exposition } from '../../shared/base/exposition.ts'

/** The lag of all consumer groups. It comes from the survey, since a group's coordinator does not lead its partitions. */
export function groupLagMetrics(exposition: Exposition, read: () => readonly GroupLag[]): void {
  const groups = exposition.once(read)
  const gauge = (name: string, help: string, field: Exclude<keyof TopicLag, 'topic'>): void =>
    exposition.gauges({ name, help, labels: ['group', 'topic'] }, tell => {
      for (const { name: group, byTopic } of groups())
        for (const { topic, [field]: value } of byTopic) if (value !== null) tell(value, { group, topic })
    })
  gauge(
    'dmq_group_lag_records',
    'Records that a consumer group has still to read, without deleted and aborted ones and the markers of transactions.',
    'lag',
  )
  gauge(
    'dmq_group_retention_used_ratio',
    'How near the oldest unread record of a group is to its deletion: the larger share of retention.ms or retention.bytes.',
    'retentionUsed',
  )
  gauge(
    'dmq_group_lost_offsets',
    'Offsets that were deleted before a group had read them. They count while it stands before them, and for an hour after its consumers have skipped them.',
    'lostOffsets',
  )
}
