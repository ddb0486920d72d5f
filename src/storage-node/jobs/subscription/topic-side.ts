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
      if ('refused' in led || !led.held.knowsCommitted) return null
      const { held } = led
      const bounds = { start: held.start, end: held.lastStableOffset, logEnd: held.end }
      if (next < 0) return { ...bounds, unread: 0, ageMs: 0, waitsForTransaction: false }
      const counting = backlogFrom(held, Math.max(held.start, next), bounds.end, broker.expiryClock.epoch())
      return counting.then(
        backlog => ({ ...bounds, ...backlog }),
        () => null,
      )
    }),
  }))

  /** By the id of each schedule that waits, what cancels its wake. */
  const waiting = new WeakMap<LocalPartition, Map<string, () => void>>()

  function wakeAtMore(held: LocalPartition, schedule: string, brokerId: number): void {
    const all = waiting.get(held) ?? new Map<string, () => void>()
    waiting.set(held, all)
    all.get(schedule)?.()
    const wake = (): void => {
      all.delete(schedule)
      // Not within the commit.
      queueMicrotask(
        () => void broker.peerClient.ask(brokerId, messages.wakeSubscription, { topicId: schedule }),
      )
    }
    all.set(schedule, held.whenMore(wake))
  }

  broker.peers.serve(messages.fetchEvents, async ({ topicId, schedule, wakes, partitions }) => {
    const results: Fetched[] = []
    let room = BYTES.response
    for (const asked of partitions) {
      const led = broker.led(broker.clusterView.image.topicById(topicId), asked.partition)
      if ('refused' in led) {
        results.push(UNKNOWN)
        continue
      }
      const fetched = await fetchFrom(led.held, asked, room > 0)
      const end = led.held.lastStableOffset
      if (wakes >= 0 && fetched.result === 'read' && fetched.next >= end)
        wakeAtMore(led.held, schedule, wakes)
      results.push({ ...fetched, end })
      for (const { length } of fetched.batches) room -= length
    }
    countBytes(BYTES.response - room)
    return { partitions: results }
  })
}

async function fetchFrom(held: LocalPartition, asked: Asked, hasRoom: boolean): Promise<Fetched> {
  const { offset, readTo, leaderEpoch, lastEpoch } = asked
  // A deposed leader would take the records of its successor for a cut.
  const leads = (): boolean => held.isLeader && held.leaderEpoch === leaderEpoch && leaderEpoch >= lastEpoch
  if (!leads() || !held.knowsCommitted) return UNKNOWN
  const at = (result: Fetched['result'], next: number): Fetched => ({
    ...UNKNOWN,
    result,
    next,
    epoch: (next > held.start ? held.epochAt(next - 1) : null) ?? NO_EPOCH,
  })
  const commonEnd = Math.min(
    held.end,
    (lastEpoch === NO_EPOCH ? null : held.endOfEpoch(lastEpoch)?.end) ?? held.end,
  )
  const isOfOlderEpoch = lastEpoch !== NO_EPOCH && held.endOfEpoch(lastEpoch) === null
  const cutAt = Math.max(held.start, isOfOlderEpoch ? 0 : commonEnd)
  if (cutAt < readTo) return at('cut', cutAt)
  if (offset < held.start) return at('deleted', held.start)
  const end = held.lastStableOffset
  if (offset >= end || !hasRoom)
    return { ...at('read', offset), ...(lastEpoch !== NO_EPOCH && { epoch: lastEpoch }) }

  const found = await held
    .readNow({ offset, bytesMax: BYTES.partition, upTo: 'lastStableOffset' })
    .catch(() => null)
  if (found?.kind !== 'records' || !leads()) return UNKNOWN
  const last = found.batches.at(-1)
  // Compaction has left nothing up to the end.
  if (last === undefined) return at('read', end)
  const batches = found.batches.filter(batch => isVisible(batch, found.aborted) && recordCountOf(batch) > 0)
  return { ...UNKNOWN, result: 'read', batches, next: lastOffsetOf(last) + 1, epoch: leaderEpochOf(last) }
}
