// What the leader of a partition does for the queues that subscribe to its topic. It stores nothing of them.

import { lastOffsetOf, leaderEpochOf, recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { backlogFrom } from '../../broker/backlog.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { isVisible } from '../../broker/partition-reads.ts'
import { NO_EPOCH } from './cursor.ts'

type Asked = RequestIn<typeof messages.fetchEvents>['partitions'][number]
export type Fetched = ResponseIn<typeof messages.fetchEvents>['partitions'][number]

/** Small pieces keep the partitions of a backlog level with each other. */
const BYTES = { partition: 64 * 1024, response: 1024 * 1024 }
const UNKNOWN: Fetched = { result: 'unknown', batches: [], next: -1, epoch: NO_EPOCH, end: -1 }

export function serveEvents(broker: Broker, countBytes: (bytes: number) => void): void {
  // One partition after the other, since each may read a piece of a log.
  broker.peers.serve(messages.inspectEvents, async ({ partitions }) => ({
    partitions: await Array.fromAsync(partitions, async ({ topicId, partition, next }) => {
      const led = broker.led(broker.clusterView.image.topicById(topicId), partition)
      if ('refused' in led || !led.hosted.knowsCommitted) return null
      const { hosted } = led
      const bounds = { start: hosted.start, end: hosted.lastStableOffset, logEnd: hosted.end }
      if (next < 0) return { ...bounds, unread: 0, ageMs: 0, waitsForTransaction: false }
      const counting = backlogFrom(
        hosted,
        Math.max(hosted.start, next),
        bounds.end,
        broker.expiryClock.epoch(),
      )
      return counting.then(
        backlog => ({ ...bounds, ...backlog }),
        () => null,
      )
    }),
  }))

  /** By the id of each queue log that waits, what cancels its wake. */
  const waiting = new WeakMap<LocalPartition, Map<string, () => void>>()

  function wakeAtMore(hosted: LocalPartition, queueLog: string, brokerId: number): void {
    const all = waiting.get(hosted) ?? new Map<string, () => void>()
    waiting.set(hosted, all)
    all.get(queueLog)?.()
    const wake = (): void => {
      all.delete(queueLog)
      // Not within the commit.
      queueMicrotask(
        () => void broker.peerClient.ask(brokerId, messages.wakeSubscription, { topicId: queueLog }),
      )
    }
    all.set(queueLog, hosted.whenMore(wake))
  }

  broker.peers.serve(messages.fetchEvents, async ({ topicId, schedule: queueLog, wakes, partitions }) => {
    const results: Fetched[] = []
    let space = BYTES.response
    for (const asked of partitions) {
      const led = broker.led(broker.clusterView.image.topicById(topicId), asked.partition)
      if ('refused' in led) {
        results.push(UNKNOWN)
        continue
      }
      const fetched = await fetchFrom(led.hosted, asked, space > 0)
      const end = led.hosted.lastStableOffset
      if (wakes >= 0 && fetched.result === 'read' && fetched.next >= end)
        wakeAtMore(led.hosted, queueLog, wakes)
      results.push({ ...fetched, end })
      for (const { length } of fetched.batches) space -= length
    }
    countBytes(BYTES.response - space)
    return { partitions: results }
  })
}

async function fetchFrom(hosted: LocalPartition, asked: Asked, hasCapacity: boolean): Promise<Fetched> {
  const { offset, readTo, leaderEpoch, lastEpoch } = asked
  // A deposed leader would take the records of its successor for a cut.
  const leads = (): boolean =>
    hosted.isLeader && hosted.leaderEpoch === leaderEpoch && leaderEpoch >= lastEpoch
  if (!leads() || !hosted.knowsCommitted) return UNKNOWN
  const at = (result: Fetched['result'], next: number): Fetched => ({
    ...UNKNOWN,
    result,
    next,
    epoch: (next > hosted.start ? hosted.epochAt(next - 1) : null) ?? NO_EPOCH,
  })
  const commonEnd = Math.min(
    hosted.end,
    (lastEpoch === NO_EPOCH ? null : hosted.endOfEpoch(lastEpoch)?.end) ?? hosted.end,
  )
  const isOfOlderEpoch = lastEpoch !== NO_EPOCH && hosted.endOfEpoch(lastEpoch) === null
  const cutAt = Math.max(hosted.start, isOfOlderEpoch ? 0 : commonEnd)
  if (cutAt < readTo) return at('cut', cutAt)
  if (offset < hosted.start) return at('deleted', hosted.start)
  const end = hosted.lastStableOffset
  if (offset >= end || !hasCapacity)
    return { ...at('read', offset), ...(lastEpoch !== NO_EPOCH && { epoch: lastEpoch }) }

  const found = await hosted
    .readNow({ offset, bytesMax: BYTES.partition, upTo: 'lastStableOffset' })
    .catch(() => null)
  if (found?.kind !== 'records' || !leads()) return UNKNOWN
  const last = found.batches.at(-1)
  // Compaction has left nothing up to the end.
  if (last === undefined) return at('read', end)
  const batches = found.batches.filter(batch => isVisible(batch, found.aborted) && recordCountOf(batch) > 0)
  return { ...UNKNOWN, result: 'read', batches, next: lastOffsetOf(last) + 1, epoch: leaderEpochOf(last) }
}
