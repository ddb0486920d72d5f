/** What the leaders of a share group's partitions add to the state at its coordinator: the records that the group has not met. */

import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { GroupPosition } from '../../shared/protocol/peers/queue-messages.ts'
import { backlogFrom } from '../broker/backlog.ts'
import { ageOf, nextRecord } from '../broker/positions.ts'
import { JOB_BYTES } from '../shares/share-state.ts'
import type { ShareLeaders } from './share-leaders.ts'

export function serveLogSide(delivery: ShareLeaders): void {
  // One partition after the other, since each may read a piece of a log. One that cannot be read is left out.
  delivery.broker.peers.serve(messages.inspectLogs, items =>
    Array.fromAsync(items, item => factsOf(delivery, item).catch(() => null)),
  )
}

async function factsOf(
  delivery: ShareLeaders,
  { firstAvailable, ...key }: GroupPosition & { readonly firstAvailable: number | null },
): Promise<messages.LogFacts | null> {
  const { broker } = delivery
  const led = broker.led(broker.clusterView.image.topicById(key.topicId), key.partition)
  if ('refused' in led || !led.hosted.knowsCommitted) return null
  const { hosted } = led
  const { readsCommitted, startsAt } = shareRulesOf(broker.clusterView.image.cluster, key.group)
  const end = readsCommitted ? hosted.lastStableOffset : hosted.highWatermark
  const next = Math.max(hosted.start, key.next ?? (startsAt === 'latest' ? end : 0))
  const now = broker.expiryClock.epoch()
  const { unread, ageMs, waitsForTransaction } = await backlogFrom(hosted, next, end, now)
  return {
    start: hosted.start,
    end,
    leaderEpoch: hosted.leaderEpoch,
    next,
    unmet: unread,
    ageMs:
      firstAvailable === null
        ? ageMs
        : Math.round(ageOf(hosted, await nextRecord(hosted, firstAvailable, now), now)),
    waitsForTransaction,
    isFull: delivery.memory.spaceOf(key.group) < JOB_BYTES,
    unfinishedMax: delivery.loaded(key)?.partition.unfinishedMax ?? null,
    letterFault: delivery.loaded(key)?.letterFault ?? null,
  }
}
