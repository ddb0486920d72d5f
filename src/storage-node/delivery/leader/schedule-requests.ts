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
import { reschedule } from '../job-store/changes/scheduled-ids.ts'
import { cancelAll, clearAll, haveArrived } from '../schedule/cancel-all.ts'
import { idHash } from '../schedule/id-hash.ts'
import { NO_VALUE, repeatKeyOf } from '../schedule/own-records.ts'
import type { Named } from '../schedule/repeating-jobs.ts'
import type { PutResult, UniqueJob } from '../schedule/unique-jobs.ts'
import { markerOfRetry } from '../schedule/unique-rules.ts'
import type { LedSchedule } from './led-schedule.ts'
import { listRepeats } from './list-repeats.ts'
import type { Schedules } from './schedules.ts'
import { listScheduled, show } from './show-schedule.ts'

/** To cut the log of a schedule takes no longer. */
const CUT_MS = 10_000

export function serveSchedules(broker: Broker, schedules: Schedules): void {
  const ledOf = async (topicId: string): Promise<LedSchedule | null> => {
    const partition = broker.led(broker.clusterView.image.topicById(topicId), 0)
    return 'refused' in partition ? null : schedules.loaded(partition.held)
  }
  broker.peers.serve(messages.showSchedule, async request => {
    const led = await ledOf(request.topicId)
    return { schedule: led && (await show(led, request, schedules.capacityOf(led.schedule) === 0)) }
  })
  broker.peers.serve(messages.listScheduled, async request => {
    const led = await ledOf(request.topicId)
    return led && listScheduled(led.schedule, request)
  })

  broker.peers.serve(messages.moveScheduledJob, async request => {
    const led = broker.writeFault === null ? await ledOf(request.topicId) : null
    // The clock of the node that asks may be ahead, and a record whose time is beyond the limit is no job.
    const dueAt = Math.min(request.dueAt, Math.floor(broker.expiryClock.epoch()) + DELAY_MS_MAX)
    const result = led === null ? UNKNOWN : await move(led, { ...request, dueAt })
    return { result, version: led?.schedule.held.highWatermark ?? 0 }
  })
  /** Resolves with a function that tells the room of a schedule, when finished jobs have given theirs back. */
  async function roomFor({ schedule }: LedSchedule, keys: readonly Buffer[]): Promise<() => number> {
    if (schedules.capacityOf(schedule) < keys.length)
      await schedules.freeCapacity(
        schedule,
        keys.filter(key => schedule.find(idHash(key)) === undefined).length,
      )
    return () => schedules.capacityOf(schedule)
  }
  async function put(topicId: string, jobs: readonly UniqueJob[]): Promise<{ results: PutResult[] }> {
    const led = await ledOf(topicId)
    if (led === null) return { results: jobs.map(() => UNKNOWN) }
    const keys = jobs.map(({ record }) => record.key)
    return { results: await led.unique.put(jobs, await roomFor(led, keys)) }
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
    const led = await ledOf(request.topicId)
    if (led === null) return { result: UNKNOWN, version: 0 } as const
    const keys = request.change.action === 'define' ? [repeatKeyOf(request.name)] : []
    const result = await changeRepeat(led, request, await roomFor(led, keys))
    return { result, version: led.schedule.held.highWatermark }
  })
  broker.peers.serve(messages.pauseRepeat, async ({ topicId, change, ...request }) => {
    const led = await ledOf(topicId)
    const result = await led?.repeating.pause(namedIn(request), change.action === 'pause')
    return { result: result ?? UNKNOWN, version: led?.schedule.held.highWatermark ?? 0 }
  })
  broker.peers.serve(messages.listRepeats, async request => {
    const led = await ledOf(request.topicId)
    return led && listRepeats(led, request)
  })
  broker.peers.serve(messages.cancelAllJobs, async ({ topicId }) => {
    const led = await ledOf(topicId)
    return (led && (await cancelAll(led.schedule, broker.clock))) ?? false
  })
  broker.peers.serve(messages.clearSchedule, async ({ topicId }) => {
    const led = await ledOf(topicId)
    return led && clear(led, broker.clock)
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
  led: LedSchedule,
  { change, ...request }: RequestIn<typeof messages.changeRepeat>,
  capacityOf: () => number,
): Promise<RepeatResult> {
  const { repeating } = led
  if (change.action === 'stop') return repeating.stop(namedIn(request))
  if (change.action === 'runNow') return led.runNow(namedIn(request), change.requestId)
  const { timing, overlap, queue, value, headers } = change
  const record = {
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
  }
  return repeating.define(request.name, { timing, overlap, queue, record }, request.version, capacityOf)
}

async function clear(led: LedSchedule, clock: Clock): Promise<Cancelled> {
  const { schedule } = led
  // To cut the log would take the finished jobs too. And it would not tell which jobs have left meanwhile.
  const mayCut = led.trackedIfAny == null && schedule.jobs.firstDue > schedule.now + CUT_MS
  if (!mayCut) return clearAll(schedule, clock)
  const { count, isDone } = await cut(led)

  return { count, isDone: isDone && (await haveArrived(schedule, clock)) }
}

/** It drops a million jobs as fast as one. */
async function cut({ schedule, repeating }: LedSchedule): Promise<Cancelled> {
  const { held } = schedule
  const { end } = held
  const count = schedule.jobs.size
  if (!(await schedule.committed()) || !(await repeating.moveBehind(end))) return { count: 0, isDone: false }
  await held.deleteBefore(end)
  const isDone = await new Promise<boolean>(resolve => held.whenDeleted(end, resolve))
  return { count: isDone ? count : 0, isDone }
}

async function move(
  led: LedSchedule,
  { id, dueAt, version = -1 }: RequestIn<typeof messages.moveScheduledJob>,
): Promise<(typeof MOVE_RESULTS)[number]> {
  const { schedule } = led
  const hash = idHash(id)
  const isChanged = (): boolean => version >= 0 && (schedule.jobs.get(hash)?.offset ?? -1) >= version
  if (isChanged()) return (await schedule.committed()) ? 'changed' : UNKNOWN
  // A leader that was replaced must not call a job missing that its successor has taken.
  if ((await schedule.prove()) === null) return UNKNOWN
  const job = schedule.jobs.get(hash)
  if (job === undefined) {
    const store = led.trackedIfAny?.store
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
