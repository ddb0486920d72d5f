import type { CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import type { QueuePartition } from '../../../shared/protocol/rest/queue-view-schemas.ts'

/** Returns a partition of a subscription, from what its leader has counted behind the cursor. Without a cursor nothing is known of it. */
export function asUnread(counted: QueuePartition, cursor: CursorFacts | undefined): QueuePartition {
  const none = { ...counted, available: 0, unread: 0, lag: 0 }
  if (cursor === undefined) return { ...none, start: null, end: null, deleted: 0, oldestAvailableMs: 0 }
  const { partition, available, deleted } = counted
  const unread = available + (cursor.replaying[partition] ?? 0)
  return { ...none, unread, lag: unread, deleted: deleted + (cursor.lost[partition] ?? 0) }
}
