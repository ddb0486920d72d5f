/** What any node asks the leader of a schedule for its clients. The node that asks has checked the rights. */
import { DELAY_MS_MAX } from '../../../shared/base/due-time.ts'
import { messages } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  bytes,
  i8,
  i32,
  i64,
  list,
  optional,
  struct,
  text,
  uuid,
} from '../../../shared/protocol/kafka/fields.ts'
import { contentBytes, detached } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf, movedTo } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Broker } from '../../broker/broker.ts'
import { LeaderRequest, type RequestIn, type ResponseIn } from '../workers/messages.ts'
import { idHash } from './led-schedule.ts'
import type { Scheduler } from './scheduler.ts'
import type { Schedules } from './schedules.ts'

/** A list ends when its jobs have so many bytes. */
const LISTED_BYTES = 4 * 1024 * 1024
const content = bytes.nullable()

/** Asks for the state of a schedule, with the job of an id, or else with the `limit` next ones. `schedule` null: not now. */
export const SHOW_SCHEDULE = new LeaderRequest(
  'schedule-show',
  messages({
    flexible: 0,
    request: { topicId: uuid, id: content, limit: i32 },
    response: {
      schedule: optional(
        struct({
          count: i32,
          /** -1: there is no job. */
          nextDueAt: i64,
          lateMs: i64,
          fault: text.nullable(),
          refused: list(struct({ key: bytes, reason: text })),
          jobs: list(
            struct({
              id: bytes,
              dueAt: i64,
              scheduledAt: i64,
              key: content,
              value: content,
              headers: list(struct({ name: bytes, value: content })),
            }),
          ),
        }),
      ),
    },
  }),
)

/** `missing`: no job waits with this id, or it is on its way. After `unknown` the request can be repeated. */
export const MOVED = { done: 0, missing: 1, unknown: 2 } as const

export const MOVE_JOB = new LeaderRequest(
  'schedule-move',
  messages({ flexible: 0, request: { topicId: uuid, id: bytes, dueAt: i64 }, response: { result: i8 } }),
)

export type ShownSchedule = NonNullable<ResponseIn<typeof SHOW_SCHEDULE>['schedule']>

export function serveSchedules(broker: Broker, schedules: Schedules): void {
  const schedulerOf = async (topicId: string): Promise<Scheduler | null> => {
    const led = broker.led(broker.place.image.topicById(topicId), 0)
    return 'refused' in led ? null : schedules.loaded(led.held)
  }
  SHOW_SCHEDULE.serve(broker, async request => {
    const scheduler = await schedulerOf(request.topicId)
    return { schedule: scheduler && (await show(scheduler, request)) }
  })
  MOVE_JOB.serve(broker, async request => {
    const scheduler = broker.writeFault === null ? await schedulerOf(request.topicId) : null
    // The clock of the node that asks may be ahead, and a record whose time is beyond the limit is no job.
    const dueAt = Math.min(request.dueAt, Math.floor(broker.ages.epoch()) + DELAY_MS_MAX)
    return { result: scheduler === null ? MOVED.unknown : await move(scheduler, { ...request, dueAt }) }
  })
}

async function show(
  scheduler: Scheduler,
  { id, limit }: RequestIn<typeof SHOW_SCHEDULE>,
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

async function move(scheduler: Scheduler, { id, dueAt }: RequestIn<typeof MOVE_JOB>): Promise<number> {
  const { schedule } = scheduler
  const hash = idHash(id)
  // A leader that was replaced must not call a job missing that its successor has taken.
  if ((await schedule.prove()) === null) return MOVED.unknown
  const job = schedule.jobs.get(hash)
  if (job === undefined) return MOVED.missing
  const record = await schedule.recordAt(job.offset)
  if (record === null || schedule.jobs.get(hash)?.offset !== job.offset) return MOVED.unknown
  if (record === 'gone' || scheduler.sending.has(job.offset)) return MOVED.missing

  if (!schedule.append([movedTo(record, dueAt)])) return MOVED.unknown
  schedule.onJobs()
  return (await schedule.committed()) ? MOVED.done : MOVED.unknown
}
