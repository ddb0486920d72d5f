/** What any node asks the leader of a queue log for its clients. The node that asks has checked the rights. */

import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { bytesOf } from 'dmq-wire/rest/record-line'
import { movedTo } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { MOVE_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { cancelAll } from '../../delayed-records/cancel-all.ts'
import { idHash } from '../log/id-hash.ts'
import { unlessNotReady } from '../log/not-ready.ts'
import { repeatKeyOf } from '../log/own-records.ts'
import { handOverRecords } from '../migration/old-own-records.ts'
import { moveReservation } from '../store/changes/reservations.ts'
import { reschedule } from '../store/changes/scheduled-ids.ts'
import type { LedQueueLog } from './led-queue-log.ts'
import { listRepeats } from './list-repeats.ts'
import type { QueueLogs } from './queue-logs.ts'
import { show } from './show-schedule.ts'

export function serveQueueLogs(broker: Broker, queueLogs: QueueLogs): void {
  const ledOf = async (topicId: string): Promise<LedQueueLog | null> => {
    const partition = broker.led(broker.clusterView.image.topicById(topicId), 0)
    return 'refused' in partition ? null : queueLogs.loaded(partition.hosted)
  }
  /** Null too if its queue does not serve. */
  const queueLogOf = async (topicId: string): Promise<LedQueueLog | null> => {
    const led = await ledOf(topicId)
    return (await led?.migrated()) ? led : null
  }

  broker.peers.serve(messages.showSchedule, async request => {
    const led = await ledOf(request.topicId)
    await led?.migrated()
    return { schedule: led && (await show(led, request, queueLogs.capacityOf(led.queueLog) === 0)) }
  })
  broker.peers.serve(messages.moveScheduledJob, async request => {
    const led = broker.writeFault === null ? await ledOf(request.topicId) : null
    // The clock of the node that asks may be ahead, and a record whose time is beyond the limit is no job.
    const dueAt = Math.min(request.dueAt, Math.floor(broker.expiryClock.epoch()) + DELAY_MS_MAX)
    const result = led === null ? UNKNOWN : await move(led, { ...request, dueAt })
    return { result, version: led?.queueLog.hosted.highWatermark ?? 0 }
  })
  /** Resolves with a function that tells the space of a queue log, when finished jobs have given theirs back. */
  async function capacityFor({ queueLog }: LedQueueLog, keys: readonly Buffer[]): Promise<() => number> {
    if (queueLogs.capacityOf(queueLog) < keys.length)
      await queueLogs.freeCapacity(
        queueLog,
        keys.filter(key => queueLog.find(idHash(key)) === undefined).length,
      )
    return () => queueLogs.capacityOf(queueLog)
  }
  broker.peers.serve(messages.changeRepeat, async request => {
    const led = await queueLogOf(request.topicId)
    if (led === null) return { result: UNKNOWN, version: 0 } as const
    const keys = request.change.action === 'define' ? [repeatKeyOf(request.name)] : []
    const result = await changeRepeat(led, request, await capacityFor(led, keys))
    return { result, version: led.queueLog.hosted.highWatermark }
  })
  broker.peers.serve(messages.pauseRepeat, async ({ topicId, change, ...request }) => {
    const led = await queueLogOf(topicId)
    const result = await led?.repeating.pause(
      { name: request.name, version: request.version },
      change.action === 'pause',
    )
    return { result: result ?? UNKNOWN, version: led?.queueLog.hosted.highWatermark ?? 0 }
  })
  broker.peers.serve(messages.listRepeats, async request => {
    const led = await queueLogOf(request.topicId)
    return led && listRepeats(led, request)
  })
  broker.peers.serve(messages.cancelAllJobs, async ({ topicId }) => {
    const led = await ledOf(topicId)
    return (led && (await cancelAll(led.queueLog, broker.clock))) ?? false
  })
  broker.peers.serve(messages.handOverRecords, async request => {
    const led = await ledOf(request.topicId)
    return { page: led && (await handOverRecords(led.queueLog, request)) }
  })
}

function changeRepeat(
  led: LedQueueLog,
  { change, ...request }: RequestIn<typeof messages.changeRepeat>,
  capacityOf: () => number,
): Promise<RepeatResult> {
  const { repeating } = led
  if (change.action === 'stop') return repeating.stop({ name: request.name, version: request.version })
  if (change.action === 'runNow')
    return led.runNow({ name: request.name, version: request.version }, change.requestId)
  const { timing, overlap, value, headers } = change
  const record = {
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
  return repeating.define(request.name, { timing, overlap, record }, request.version, capacityOf)
}

async function move(
  led: LedQueueLog,
  { id, dueAt, version = -1 }: RequestIn<typeof messages.moveScheduledJob>,
): Promise<(typeof MOVE_RESULTS)[number]> {
  const { queueLog } = led
  const hash = idHash(id)
  const isChanged = (): boolean => version >= 0 && (queueLog.jobs.get(hash)?.offset ?? -1) >= version
  if (isChanged()) return (await queueLog.committed()) ? 'changed' : UNKNOWN
  // A leader that was replaced must not call a job missing that its successor has taken.
  if ((await queueLog.prove()) === null) return UNKNOWN
  const job = queueLog.jobs.get(hash)
  if (job === undefined) {
    const store = (await led.migrated())?.store
    if (store === undefined) return queueLog.isOfQueue ? UNKNOWN : 'missing'
    return reschedule(store, id.toString(), dueAt, version)
  }
  if (isChanged()) return UNKNOWN
  const record = await queueLog.recordAt(job.offset)
  if (record === null || queueLog.jobs.get(hash)?.offset !== job.offset) return UNKNOWN
  if (record === 'gone' || queueLog.pending.hasJob(job.offset)) return 'missing'

  if (!queueLog.append([movedTo(record, dueAt)])) return UNKNOWN
  queueLog.onJobs()
  const reserving = led.queue?.store.write(own => moveReservation(own, `${id}`, dueAt - job.due))
  if (reserving !== undefined) await unlessNotReady(reserving, undefined)
  return (await queueLog.committed()) ? 'moved' : UNKNOWN
}
