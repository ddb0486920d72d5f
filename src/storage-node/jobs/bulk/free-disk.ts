import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Store } from '../store/store.ts'

/** A compaction reads the whole log. That is worth it after a purge of this part of its rows, in a log of this size. */
const WORTH = { part: 0.1, bytes: 4 * 1024 * 1024 }

/** Has all replicas compact a queue's log after a large purge. One that is away does so within `max.compaction.lag.ms`. */
export function freeDiskAfter({ table, schedule: { held }, broker }: Store, removed: number): void {
  const { image } = broker.clusterView
  const log = image.topicById(held.topicId)
  if (log === undefined || removed < WORTH.part * (table.size + removed) || held.bytes < WORTH.bytes) return
  for (const brokerId of image.partition(log.rows[0]!).replicas)
    void broker.peerClient.ask(brokerId, messages.compactSoon, { topicId: log.id, end: held.end })
}
