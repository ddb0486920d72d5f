import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ShownSchedule } from '../../../shared/protocol/peers/schedule-messages.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import { idHash } from '../schedule/id-hash.ts'
import { unlessNotNow } from '../schedule/not-now.ts'
import { stateOfKind } from '../schedule/own-records.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import type { Scheduler } from './scheduler.ts'
import type { TrackedJobs } from './tracked-jobs.ts'

/** A list ends when its jobs have so many bytes. */
export const LISTED_BYTES = 4 * 1024 * 1024

export async function show(
  scheduler: Scheduler,
  { id, limit }: RequestIn<typeof messages.showSchedule>,
  isFull: boolean,
): Promise<ShownSchedule | null> {
  const { schedule } = scheduler
  schedule.followStart()
  const tracked = await scheduler.trackedIfAny?.summary()
  const lateMs = Math.max(scheduler.lateMs, tracked?.lateMs ?? 0)
  const fault = scheduler.fault ?? tracked?.fault ?? null
  const { refused } = scheduler.rounds
  const { size: count, first } = schedule.jobs
  const nextRunAt = schedule.repeats.first?.due ?? Number.POSITIVE_INFINITY
  const wanted =
    id === null ? [...schedule.jobs.inOrder().take(limit)] : [schedule.jobs.get(idHash(id)) ?? []].flat()
  if (wanted.some(({ offset }) => offset >= schedule.held.highWatermark) && !(await schedule.committed()))
    return null

  const jobs: ShownSchedule['jobs'][number][] = []
  let listedBytes = 0
  for (const { offset } of wanted) {
    const record = await schedule.recordAt(offset)
    if (record === null) return null
    if (record === 'gone') continue
    const own = detached(record)
    const { key, value, headers = [] } = deliveredForm(own)
    jobs.push({
      id: own.key!,
      dueAt: dueOf(record, record.timestamp) as number,
      scheduledAt: record.timestamp,
      key,
      value,
      headers: headers.slice(0, -1).map(header => ({ ...header, name: Buffer.from(header.name) })),
    })
    listedBytes += contentBytes(record)
    if (listedBytes >= LISTED_BYTES) break
  }
  const delayed =
    tracked === undefined ? [] : await unlessNotNow(trackedJobs(scheduler.tracked, id, limit), null)
  if (delayed === null) return null
  const dueTimes = [first?.due, tracked?.counts.nextDueAt].filter(at => at != null)
  return {
    count: count + (tracked?.counts.delayed ?? 0),
    nextDueAt: dueTimes.length === 0 ? -1 : Math.ceil(Math.min(...dueTimes)),
    lateMs,
    fault,
    refused,
    jobs: [...jobs, ...delayed].sort((a, b) => a.dueAt - b.dueAt).slice(0, id === null ? limit : undefined),
    repeating: schedule.repeats.size,
    nextRunAt: Number.isFinite(nextRunAt) ? nextRunAt : -1,
    paused:
      id === null
        ? schedule.repeats.all().reduce((sum, { due }) => sum + (Number.isFinite(due) ? 0 : 1), 0)
        : 0,
    skipping: scheduler.repeating.skipping,
    takenIds: schedule.markers,
    isFull,
    tracked: JSON.stringify(tracked?.counts ?? null),
    takenUntil: id === null ? -1 : await takenUntil(schedule, id),
  }
}

async function trackedJobs(
  tracked: TrackedJobs,
  id: Buffer | null,
  limit: number,
): Promise<ShownSchedule['jobs']> {
  if (id === null && limit === 0) return []
  const which = id === null ? { page: { state: 'delayed' as const, limit } } : { ids: [id.toString()] }
  const { jobs } = await tracked.read({ ...which, withData: true })
  return jobs
    .filter(job => job?.state === 'delayed')
    .map(job => {
      const { key, value, headers } = job!.data!
      return {
        id: Buffer.from(job!.id),
        dueAt: job!.dueAt!,
        scheduledAt: job!.addedAt,
        key: bytesOf(key),
        value: bytesOf(value),
        headers: headers.map(header => ({ name: Buffer.from(header.name), value: bytesOf(header.value) })),
      }
    })
}

async function takenUntil(schedule: ScheduleLeader, id: Buffer): Promise<number> {
  const [record] = (await schedule.recordsOf([schedule.find(idHash(id)) ?? []].flat())).values()
  const marker = record === undefined ? null : stateOfKind('marker', record)
  if (marker?.forMs === null) return 0
  return marker === null || marker.until <= schedule.now ? -1 : marker.until
}
