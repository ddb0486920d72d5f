import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ShownSchedule } from '../../../shared/protocol/peers/schedule-messages.ts'
import { bytesOf } from '../../../shared/protocol/rest/record-line.ts'
import { anyStateOf } from '../../../shared/protocol/rest/tracked-limits.ts'
import { MARKS } from '../../queues/table/turn.ts'
import { listStatuses } from '../job-store/reads/phases.ts'
import { LISTED_BYTES } from '../job-store/reads/views.ts'
import { idHash } from '../schedule/id-hash.ts'
import { unlessNotReady } from '../schedule/not-ready.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import { shownRecord } from '../shares/shown-record.ts'
import type { JobLeader } from './job-leader.ts'
import type { LedSchedule } from './led-schedule.ts'
import { summaryOf } from './summary.ts'

export async function show(
  led: LedSchedule,
  { id, limit }: RequestIn<typeof messages.showSchedule>,
  isFull: boolean,
): Promise<ShownSchedule | null> {
  const { schedule } = led
  schedule.followStart()
  const tracked = led.trackedIfAny && (await unlessNotReady(summaryOf(led.trackedIfAny), null))
  // The lookup of one job is not to pay for them.
  const counting = id === null ? led.trackedIfAny?.jobSchedulers.summary() : undefined
  const ofBullmq = counting && (await unlessNotReady(counting, undefined))
  const lateMs = Math.max(
    led.lateMs,
    Math.floor(schedule.now - (tracked?.nextDueAt ?? Number.POSITIVE_INFINITY)),
  )
  const error = led.error ?? led.trackedIfAny?.error ?? null
  const { refused } = led.rounds
  const { size: count, firstDue } = schedule.jobs
  const nextRunAt = Math.min(schedule.repeats.firstDue, ofBullmq?.nextRunAt ?? Number.POSITIVE_INFINITY)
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
  const delayed = tracked === null ? [] : await unlessNotReady(trackedJobs(led.tracked, id, limit), null)
  if (delayed === null) return null
  const [scheduled] = schedule.tracked.table.following('scheduled', null, 1, false)
  const nextDueAt = Math.ceil(Math.min(firstDue, scheduled?.sortKey ?? firstDue))
  return {
    count: count + schedule.tracked.table.count('scheduled'),
    nextDueAt: Number.isFinite(nextDueAt) ? nextDueAt : -1,
    lateMs,
    fault: error,
    refused,
    jobs: [...jobs, ...delayed].sort((a, b) => a.dueAt - b.dueAt).slice(0, id === null ? limit : undefined),
    repeating: schedule.repeats.size + (ofBullmq?.count ?? 0),
    nextRunAt: Number.isFinite(nextRunAt) ? nextRunAt : -1,
    paused:
      id === null
        ? schedule.repeats.all().reduce((sum, { due }) => sum + (Number.isFinite(due) ? 0 : 1), 0)
        : 0,
    skipping: led.repeating.skipping,
    takenIds: schedule.markers + schedule.tracked.table.countMarked('notes', MARKS.reservesId),
    isFull,
    selectsJobs: true,
    end: schedule.held.end,
    tracked: JSON.stringify(tracked),
    takenUntil: id === null ? -1 : await led.unique.takenUntil(id),
  }
}

async function trackedJobs(
  tracked: JobLeader,
  id: Buffer | null,
  limit: number,
): Promise<ShownSchedule['jobs']> {
  if (id === null && limit === 0) return []
  const which =
    id === null ? { phase: 'scheduled' as const, after: null, limit } : { sentAs: id.toString(), max: 2 }
  const { jobs } = await listStatuses(tracked.store, { which, valueBytes: Number.MAX_SAFE_INTEGER })
  return jobs
    .filter(({ status }) => anyStateOf(status) === 'delayed' && status.starts === 0)
    .map(({ status, record: { key, value, headers } }) => ({
      id: Buffer.from(status.givenId ?? status.id),
      dueAt: status.dueAt!,
      scheduledAt: status.addedAt,
      key: bytesOf(key),
      value: bytesOf(value),
      headers: headers.map(header => ({ name: Buffer.from(header.name), value: bytesOf(header.value) })),
    }))
}

export async function listScheduled(
  schedule: ScheduleLeader,
  { after, limit, valueBytes }: RequestIn<typeof messages.listScheduled>,
): Promise<ResponseIn<typeof messages.listScheduled>> {
  schedule.followStart()
  const [due, offset] = after?.split(' ').map(Number) ?? []
  const place = offset === undefined ? undefined : { due: due!, offset }
  const wanted = [...schedule.jobs.inOrder(place).take(limit)]
  if (wanted.some(one => one.offset >= schedule.held.highWatermark) && !(await schedule.committed()))
    return null
  const jobs: NonNullable<ResponseIn<typeof messages.listScheduled>>['jobs'] = []
  let bytes = 0
  let cursor = after
  for (const one of wanted) {
    if (bytes >= LISTED_BYTES) return { jobs, next: cursor }
    const stored = await schedule.recordAt(one.offset)
    if (stored === null) return null
    cursor = `${one.due} ${one.offset}`
    if (stored === 'gone') continue
    const record = shownRecord({ ...deliveredForm(stored), timestamp: stored.timestamp }, valueBytes)
    jobs.push({
      id: stored.key!.toString(),
      dueAt: dueOf(stored, stored.timestamp) as number,
      record,
      cursor,
    })
    bytes += Math.min(valueBytes, contentBytes(stored))
  }
  return { jobs, next: wanted.length === limit ? cursor : null }
}
