import type { Tally } from '../../../shared/protocol/peers/bulk-messages.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Store } from '../store/store.ts'

/** A compaction reads the whole log. That is worth it after a purge of this part of its rows, or of a job for each so many of its bytes. */
const WORTH = { part: 0.1, bytesPerJob: 256 * 1024 }
const LOG_BYTES_MIN = 4 * 1024 * 1024

/** Has all replicas compact a queue's log after a large purge. One that is away does so within `max.compaction.lag.ms`. */
export function freeDiskAfter({ table, queueLog: { hosted }, broker }: Store, tally: Tally): void {
  const removed = Object.values(tally).reduce((sum, count) => sum + count, 0)
  const { image } = broker.clusterView
  const log = image.topicById(hosted.topicId)
  const isWorthIt = removed >= Math.min(WORTH.part * (table.size + removed), hosted.bytes / WORTH.bytesPerJob)
  if (log === undefined || !isWorthIt || hosted.bytes < LOG_BYTES_MIN) return
  for (const brokerId of image.partition(log.rows[0]!).replicas)
    void broker.peerClient.ask(brokerId, messages.compactSoon, { topicId: log.id, end: hosted.end })
}
