import { unwrap } from 'dmq-wire/base/result'
import { bytesOf } from 'dmq-wire/rest/record-line'
import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ShownSchedule } from '../../../shared/protocol/peers/schedule-messages.ts'
import { idHash } from '../log/id-hash.ts'
import { unlessNotReady } from '../log/not-ready.ts'
import { MARKS } from '../rules/table/turn.ts'
import { listStatuses } from '../store/reads/phases.ts'
import { LISTED_BYTES } from '../store/reads/views.ts'
import type { JobLeader } from './job-leader.ts'
import type { LedQueueLog } from './led-queue-log.ts'
import { summaryOf } from './summary.ts'

export async function show(
  led: LedQueueLog,
  { id, limit, onlyRecords }: RequestIn<typeof messages.showSchedule>,
  isFull: boolean,
): Promise<ShownSchedule | null> {
  const { queueLog } = led
  queueLog.followStart()
  const tracked = led.queue && (await unlessNotReady(summaryOf(led.queue), null))
  // The lookup of one job is not to pay for them.
  const counting = id === null ? led.queue?.jobSchedulers.summary() : undefined
  const ofBullmq = counting && (await unlessNotReady(counting, undefined))
  const lateMs = Math.max(
    led.lateMs,
    Math.floor(queueLog.now - (tracked?.nextDueAt ?? Number.POSITIVE_INFINITY)),
  )
  const error = led.error
  const { refused } = led.rounds
  const { size: count, firstDue } = queueLog.jobs
  const nextRunAt = Math.min(queueLog.repeats.firstDue, ofBullmq?.nextRunAt ?? Number.POSITIVE_INFINITY)
  const wanted =
    id === null ? [...queueLog.jobs.inOrder().take(limit)] : [queueLog.jobs.get(idHash(id)) ?? []].flat()
  if (wanted.some(({ offset }) => offset >= queueLog.hosted.highWatermark) && !(await queueLog.committed()))
    return null

  const jobs: ShownSchedule['jobs'][number][] = []
  let listedBytes = 0
  for (const { offset } of wanted) {
    const record = await queueLog.recordAt(offset)
    if (record === null) return null
    if (record === 'gone') continue
    const own = detached(record)
    const { key, value, headers = [] } = deliveredForm(own)
    jobs.push({
      id: own.key!,
      dueAt: unwrap(dueOf(record, record.timestamp)),
      scheduledAt: record.timestamp,
      key,
      value,
      headers: headers.slice(0, -1).map(header => ({ ...header, name: Buffer.from(header.name) })),
    })
    listedBytes += contentBytes(record)
    if (listedBytes >= LISTED_BYTES) break
  }
  const delayed =
    tracked === null || onlyRecords ? [] : await unlessNotReady(trackedJobs(led.queue!, id, limit), null)
  if (delayed === null) return null
  const [scheduled] = queueLog.statuses.table.following('scheduled', null, 1, false)
  const nextDueAt = Math.ceil(Math.min(firstDue, scheduled?.sortKey ?? firstDue))
  return {
    count: count + queueLog.statuses.table.count('scheduled'),
    nextDueAt: Number.isFinite(nextDueAt) ? nextDueAt : -1,
    lateMs,
    fault: error,
    refused,
    jobs: [...jobs, ...delayed].sort((a, b) => a.dueAt - b.dueAt).slice(0, id === null ? limit : undefined),
    repeating: queueLog.repeats.size + (ofBullmq?.count ?? 0),
    nextRunAt: Number.isFinite(nextRunAt) ? nextRunAt : -1,
    paused:
      id === null
        ? queueLog.repeats.all().reduce((sum, { due }) => sum + (Number.isFinite(due) ? 0 : 1), 0)
        : 0,
    skipping: led.repeating.skipping,
    stopped: ofBullmq?.stopped ?? [],
    takenIds: queueLog.statuses.table.countMarked('notes', MARKS.reservesId),
    isFull,
    delayedRecords: count,
    tracked: JSON.stringify(tracked),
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
    .filter(({ status }) => status.state === 'delayed' && status.starts === 0)
    .map(({ status, record: { key, value, headers } }) => ({
      id: Buffer.from(status.givenId ?? status.id),
      dueAt: status.dueAt!,
      scheduledAt: status.addedAt,
      key: bytesOf(key),
      value: bytesOf(value),
      headers: headers.map(header => ({ name: Buffer.from(header.name), value: bytesOf(header.value) })),
    }))
}
