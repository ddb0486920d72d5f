import type { Decision } from '../decision.ts'
import { type Deletion, withDeletion } from '../deletions.ts'
import type { Image } from '../image.ts'
import type { OffsetRange } from '../tier.ts'

/** Records a deletion that is made outside the metadata: that of a queue, or of records. */
export type NoteDeletionCommand = { readonly type: 'NoteDeletionCommand'; readonly time: number } & (
  | { readonly queue: string }
  | { readonly topicId: string; readonly ranges: readonly ({ readonly partition: number } & OffsetRange)[] }
)

export function decide({ cluster }: Image, command: NoteDeletionCommand): Decision {
  // Backups tell deletions apart by their times, so those rise even if a controller's clock is behind.
  const at = (cluster.deletions ?? []).reduce((time, one) => Math.max(time, one.at + 1), command.time)
  const noted: Deletion[] =
    'queue' in command
      ? [{ queue: command.queue, at }]
      : command.ranges.map(({ partition, from, to }) => ({
          topicId: command.topicId,
          partition,
          from,
          to,
          at,
        }))
  const deletions = noted.reduce<readonly Deletion[]>(withDeletion, cluster.deletions ?? [])
  return { changes: [{ kind: 'clusterSet', cluster: { ...cluster, deletions } }] }
}
