import type { CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import type { QueuePartition } from '../../../shared/protocol/rest/queue-view-schemas.ts'

/** Returns a partition of a subscription, from what its leader has counted behind the cursor. Without a cursor nothing is known of it. */
export function asUnread(counted: QueuePartition, cursor: CursorFacts | undefined): QueuePartition {
  if (cursor === undefined) return { ...withoutEvents(counted), start: null, end: null }
  const { partition, available, deleted } = counted
  const unread = available + (cursor.replaying[partition] ?? 0)
  return { ...counted, available: 0, unread, lag: unread, deleted: deleted + (cursor.lost[partition] ?? 0) }
}

export function withoutEvents(counted: QueuePartition): QueuePartition {
  return { ...counted, available: 0, unread: 0, lag: 0, deleted: 0, oldestAvailableMs: 0 }
}
