/** What any node asks the leader of a schedule for its clients. The node that asks has checked the rights. */

import { DELAY_MS_MAX } from '../../../shared/base/due-time.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import { movedTo } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { MOVE_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Cancelled, RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { cancelAll, haveArrived } from '../schedule/cancel-all.ts'
import { idHash } from '../schedule/id-hash.ts'
import { NO_VALUE, repeatKeyOf } from '../schedule/own-records.ts'
import type { Named } from '../schedule/repeating-jobs.ts'
import type { PutResult, UniqueJob } from '../schedule/unique-jobs.ts'
import { markerOfRetry } from '../schedule/unique-rules.ts'
import { reschedule } from '../tracked/scheduled-ids.ts'
import { listRepeats } from './list-repeats.ts'
import type { Scheduler } from './scheduler.ts'
import type { Schedules } from './schedules.ts'
import { listScheduled, show } from './show-schedule.ts'

/** To cut the log of a schedule takes no longer. */
const CUT_MS = 10_000

export function serveSchedules(broker: Broker, schedules: Schedules): void {
  const schedulerOf = async (topicId: string): Promise<Scheduler | null> => {
    const led = broker.led(broker.clusterView.image.topicById(topicId), 0)
    return 'refused' in led ? null : schedules.loaded(led.held)
  }
  broker.peers.serve(messages.showSchedule, async request => {
    const scheduler = await schedulerOf(request.topicId)
    return {
      schedule: scheduler && (await show(scheduler, request, schedules.roomOf(scheduler.schedule) === 0)),
    }
  })
  broker.peers.serve(messages.listScheduled, async request => {
    const scheduler = await schedulerOf(request.topicId)
    return scheduler && listScheduled(scheduler.schedule, request)
  })

  broker.peers.serve(messages.moveScheduledJob, async request => {
    const scheduler = broker.writeFault === null ? await schedulerOf(request.topicId) : null
    // The clock of the node that asks may be ahead, and a record whose time is beyond the limit is no job.
    const dueAt = Math.min(request.dueAt, Math.floor(broker.expiryClock.epoch()) + DELAY_MS_MAX)
    const result = scheduler === null ? UNKNOWN : await move(scheduler, { ...request, dueAt })
    return { result, version: scheduler?.schedule.held.highWatermark ?? 0 }
  })
  /** Resolves with a function that tells the room of a schedule, when finished jobs have given theirs back. */
  async function roomFor({ schedule }: Scheduler, keys: readonly Buffer[]): Promise<() => number> {
    if (schedules.roomOf(schedule) < keys.length)
      await schedules.makeRoom(schedule, keys.filter(key => schedule.find(idHash(key)) === undefined).length)
    return () => schedules.roomOf(schedule)
  }
  async function put(topicId: string, jobs: readonly UniqueJob[]): Promise<{ results: PutResult[] }> {
    const scheduler = await schedulerOf(topicId)
    if (scheduler === null) return { results: jobs.map(() => UNKNOWN) }
    const roomOf = await roomFor(
      scheduler,
      jobs.map(({ record }) => record.key),
    )
    return { results: await scheduler.unique.put(jobs, roomOf) }
  }
  broker.peers.serve(messages.putUniqueJobs, ({ topicId, queue, jobs }) => {
    const all = jobs.map(({ id: key, value, headers, sendId, forMs }) => ({
      record: { key, value, headers: headers.map(header => ({ ...header, name: header.name.toString() })) },
      state: { kind: 'unique' as const, sendId, forMs: forMs < 0 ? null : forMs, queue: queue ?? undefined },
    }))
    return put(topicId, all)
  })
  broker.peers.serve(messages.retakeIds, ({ topicId, queue, isReopened, jobs }) => {
    const now = Math.floor(broker.expiryClock.epoch() - broker.clusterView.clockAheadMs)
    const all = jobs.map(({ id: key, sendId, position }) => ({
      record: { key, value: NO_VALUE },
      state: markerOfRetry({ sendId, queue: queue ?? undefined }, position, isReopened, now),
    }))
    return put(topicId, all)
  })
  broker.peers.serve(messages.changeRepeat, async request => {
    const scheduler = await schedulerOf(request.topicId)
    if (scheduler === null) return { result: UNKNOWN, version: 0 } as const
    const roomOf = await roomFor(
      scheduler,
      request.change.action === 'define' ? [repeatKeyOf(request.name)] : [],
    )
    return {
      result: await changeRepeat(scheduler, request, roomOf),
      version: scheduler.schedule.held.highWatermark,
    }
  })
  broker.peers.serve(messages.pauseRepeat, async ({ topicId, change, ...request }) => {
    const scheduler = await schedulerOf(topicId)
    const result = await scheduler?.repeating.pause(namedIn(request), change.action === 'pause')
    return { result: result ?? UNKNOWN, version: scheduler?.schedule.held.highWatermark ?? 0 }
  })
  broker.peers.serve(messages.listRepeats, async request => {
    const scheduler = await schedulerOf(request.topicId)
    return scheduler && listRepeats(scheduler, request)
  })
  broker.peers.serve(messages.cancelAllJobs, async ({ topicId, counts }) => {
    const scheduler = await schedulerOf(topicId)
    const cancelled = scheduler && (await cancelAll(scheduler.schedule, broker.clock))
    return (counts && cancelled) || cancelled?.isDone === true
  })
  broker.peers.serve(messages.clearSchedule, async ({ topicId, counts }) => {
    const scheduler = await schedulerOf(topicId)
    const cleared = scheduler && (await clear(scheduler, broker.clock))
    return (counts && cleared) || cleared?.isDone || null
  })
}

function namedIn({
  name,
  owner,
  version,
}: Omit<RequestIn<typeof messages.changeRepeat>, 'topicId' | 'change'>): Named {
  return { name, queue: owner === undefined ? null : owner || undefined, version }
}

function changeRepeat(
  { repeating }: Scheduler,
  { change, ...request }: RequestIn<typeof messages.changeRepeat>,
  roomOf: () => number,
): Promise<RepeatResult> {
  if (change.action === 'stop') return repeating.stop(namedIn(request))
  if (change.action === 'runNow') return repeating.runNow(namedIn(request), change.requestId)
  const { timing, overlap, queue, value, headers } = change
  const record = {
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
  return repeating.define(request.name, { timing, overlap, queue, record }, request.version, roomOf)
}

async function clear(scheduler: Scheduler, clock: Clock): Promise<Cancelled> {
  const { schedule } = scheduler
  // To cut the log would take the finished jobs too. And it would not tell which jobs have left meanwhile.
  const mayCut =
    scheduler.trackedIfAny == null &&
    (schedule.jobs.first?.due ?? Number.POSITIVE_INFINITY) > schedule.now + CUT_MS
  const { count, isDone } = mayCut ? await cut(scheduler) : await cancelAll(schedule, clock, true)
  return { count, isDone: isDone && (await haveArrived(schedule, clock)) }
}

/** It drops a million jobs as fast as one. */
async function cut({ schedule, repeating }: Scheduler): Promise<Cancelled> {
  const { held } = schedule
  const { end } = held
  const count = schedule.jobs.size
  if (!(await schedule.committed()) || !(await repeating.moveBehind(end))) return { count: 0, isDone: false }
  await held.deleteBefore(end)
  const isDone = await new Promise<boolean>(resolve => held.whenDeleted(end, resolve))
  return { count: isDone ? count : 0, isDone }
}

async function move(
  scheduler: Scheduler,
  { id, dueAt, version = -1 }: RequestIn<typeof messages.moveScheduledJob>,
): Promise<(typeof MOVE_RESULTS)[number]> {
  const { schedule } = scheduler
  const hash = idHash(id)
  const isChanged = (): boolean => version >= 0 && (schedule.jobs.get(hash)?.offset ?? -1) >= version
  if (isChanged()) return (await schedule.committed()) ? 'changed' : UNKNOWN
  // A leader that was replaced must not call a job missing that its successor has taken.
  if ((await schedule.prove()) === null) return UNKNOWN
  const job = schedule.jobs.get(hash)
  if (job === undefined) {
    const store = scheduler.trackedIfAny?.store
    return store === undefined ? 'missing' : reschedule(store, id.toString(), dueAt, version)
  }
  if (isChanged()) return UNKNOWN
  const record = await schedule.recordAt(job.offset)
  if (record === null || schedule.jobs.get(hash)?.offset !== job.offset) return UNKNOWN
  if (record === 'gone' || schedule.pending.hasJob(job.offset)) return 'missing'

  if (!schedule.append([movedTo(record, dueAt)])) return UNKNOWN
  schedule.onJobs()
  return (await schedule.committed()) ? 'moved' : UNKNOWN
}
