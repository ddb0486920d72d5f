/** What any node asks the leader of a schedule for its clients. The node that asks has checked the rights. */

import { DELAY_MS_MAX } from '../../../shared/base/due-time.ts'
import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf, movedTo } from '../../../shared/protocol/kafka/scheduled-record.ts'
import { MOVE_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ShownSchedule } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idHash } from './schedule-leader.ts'
import type { Scheduler } from './scheduler.ts'
import type { Schedules } from './schedules.ts'

/** A list ends when its jobs have so many bytes. */
const LISTED_BYTES = 4 * 1024 * 1024

export function serveSchedules(broker: Broker, schedules: Schedules): void {
  const schedulerOf = async (topicId: string): Promise<Scheduler | null> => {
    const led = broker.led(broker.place.image.topicById(topicId), 0)
    return 'refused' in led ? null : schedules.loaded(led.held)
  }
  broker.peers.serve(messages.showSchedule, async request => {
    const scheduler = await schedulerOf(request.topicId)
    return { schedule: scheduler && (await show(scheduler, request)) }
  })
  broker.peers.serve(messages.moveScheduledJob, async request => {
    const scheduler = broker.writeFault === null ? await schedulerOf(request.topicId) : null
    // The clock of the node that asks may be ahead, and a record whose time is beyond the limit is no job.
    const dueAt = Math.min(request.dueAt, Math.floor(broker.ages.epoch()) + DELAY_MS_MAX)
    const result = scheduler === null ? UNKNOWN : await move(scheduler, { ...request, dueAt })
    return { result: MOVE_RESULTS.indexOf(result), version: scheduler?.schedule.held.highWatermark ?? 0 }
  })
}

async function show(
  scheduler: Scheduler,
  { id, limit }: RequestIn<typeof messages.showSchedule>,
): Promise<ShownSchedule | null> {
  const { schedule } = scheduler
  schedule.followStart()
  const { lateMs, fault, refused } = scheduler
  const { size: count, first } = schedule.jobs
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
  return { count, nextDueAt: Math.ceil(first?.due ?? -1), lateMs, fault, refused, jobs }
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
  if (job === undefined) return 'missing'
  if (isChanged()) return UNKNOWN
  const record = await schedule.recordAt(job.offset)
  if (record === null || schedule.jobs.get(hash)?.offset !== job.offset) return UNKNOWN
  if (record === 'gone' || scheduler.sending.has(job.offset)) return 'missing'

  if (!schedule.append([movedTo(record, dueAt)])) return UNKNOWN
  schedule.onJobs()
  return (await schedule.committed()) ? 'moved' : UNKNOWN
}
