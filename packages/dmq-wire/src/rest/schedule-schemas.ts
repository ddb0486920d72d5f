import Type, { type Static } from 'typebox'
import { SCHEDULER_ID_LENGTH_MAX } from './bullmq-schedulers.ts'
import { closed, described, Nullable } from './fields.ts'
import { flag, nonEmpty, positive, text, whole } from './job-fields.ts'
import { UNIQUE_JOBS_MAX } from './job-limits.ts'
import { recordContent } from './record-schemas.ts'

/** Unique and repeating jobs. */

const Time = Type.Integer({ description: 'epoch milliseconds' })
const Headers = Type.Array(recordContent.headers.items, {
  maxItems: 1_000,
  description: 'the headers of the job; a name may come twice',
})
const Duration = (description: string) =>
  Type.Union([Type.Number(), Type.String({ maxLength: 100 })], { description })
const Queue = Type.Optional(
  nonEmpty('the queue that has to finish a job. Left out: the one with the name of the target', 200),
)
const job = {
  value: recordContent.value,
  key: Type.Optional(recordContent.key),
  headers: Type.Optional(Headers),
}

export const UniqueJob = Type.Object(
  {
    id: Type.String({ minLength: 1, description: 'the id by which duplicates are recognised' }),
    ...job,
    unique: Duration('how long the id stays taken after the job is due, such as 24h; or untilDone'),
    sendId: Type.Optional(
      nonEmpty(
        'random. With it, a repeat of this request is not told that the job is a duplicate of itself',
        64,
      ),
    ),
    delayMs: Type.Optional(Duration('milliseconds, or such as 90s or 3d')),
    deliverAt: Type.Optional(Duration('epoch milliseconds, or ISO 8601 with a zone')),
  },
  closed,
)
export type UniqueJob = Static<typeof UniqueJob>

export const UniqueJobsBody = Type.Object(
  {
    queue: Queue,
    jobs: Type.Array(UniqueJob, { maxItems: UNIQUE_JOBS_MAX, description: 'the jobs to send' }),
  },
  closed,
)

export const UniqueResult = Type.Union([
  Type.Object({ isDuplicate: Type.Boolean({ description: 'true: its id is taken, and it is not stored' }) }),
  Type.Object({
    error: Type.Object(
      {
        code: Type.String({ description: 'an error code of the REST API' }),
        message: Type.String({ description: 'what is wrong with the job' }),
      },
      { description: 'why this job was refused' },
    ),
  }),
])
export type UniqueResult = Static<typeof UniqueResult>

const named = {
  name: nonEmpty('the id of each of its runs', 200),
  version: Type.Optional(
    Type.Integer({
      minimum: 0,
      description:
        'with it, a request that arrives late changes nothing: send 0, and then the `version` in the details of VERSION_CHANGED',
    }),
  ),
}
const Overlap = Type.Enum(['skip', 'allow'], {
  description: 'skip, the default: a run is left out while the last one is unfinished',
})

export const RepeatBody = Type.Object(
  {
    ...named,
    ...job,
    queue: Queue,
    cron: Type.Optional(text('five fields, such as 30 2 * * mon-fri, or six with the second first', 500)),
    zone: Type.Optional(text('of the pattern, such as Europe/Berlin. Left out: UTC', 100)),
    every: Type.Optional(Duration('in the place of cron: milliseconds, or such as 5m')),
    overlap: Type.Optional(Overlap),
  },
  closed,
)
export type RepeatBody = Static<typeof RepeatBody>

const Owner = Type.Optional(
  nonEmpty('whose job is meant, if several queues on the topic have one with this name', 200),
)

const KnownName = nonEmpty(
  'of a repeating job, or the id of a job scheduler of BullMQ',
  SCHEDULER_ID_LENGTH_MAX,
)
const known = { ...named, name: KnownName, queue: Owner }

export const PauseRepeatBody = Type.Object(known, closed)
export const StopRepeatBody = Type.Object(
  {
    ...known,
    isBullmq: flag('true: the job scheduler of BullMQ with this name is meant'),
  },
  closed,
)
export const RunRepeatBody = Type.Object(
  {
    ...known,
    requestId: Type.Optional(nonEmpty('random. A repeat with it adds no second run', 64)),
  },
  closed,
)

const Run = Type.Object({
  dueAt: described(Time, 'when the run was due, in epoch milliseconds'),
  partition: Type.Integer({ description: 'the partition of its job in the queue' }),
  offset: Type.Integer({ description: 'the offset of its job' }),
})

export const RepeatView = Type.Object({
  name: Type.String({ description: 'the name of the repeating job' }),
  isBullmq: Type.Optional(
    Type.Literal(true, {
      description:
        'it is a job scheduler of BullMQ. That can only be deleted here. Its one next run lies in the past while that job waits for a worker, and after its last run',
    }),
  ),
  cron: Nullable(Type.String({ description: 'its cron pattern; null: it has an interval' })),
  zone: Nullable(
    Type.String({
      description:
        'the time zone of its cron pattern. A job scheduler of BullMQ without one goes by that of its workers',
    }),
  ),
  everyMs: Nullable(Type.Integer({ description: 'its interval; null: it has a cron pattern' })),
  overlap: Overlap,
  queue: Type.Optional(
    Type.String({ description: 'that has defined it. All queues of a topic share its schedule' }),
  ),
  isPaused: flag('true: its runs are skipped until it is resumed'),
  nextRuns: Type.Array(Time, { description: 'the next three. In a pause: those that a resume would bring' }),
  lastRun: Nullable(described(Run, 'its latest run; null: it has not run yet')),
  lastRuns: Type.Optional(Type.Array(Run, { description: 'up to five, the newest first' })),
  skipped: Type.Integer({ description: 'runs that were left out, since the one before was unfinished' }),
  skippedInARow: Type.Integer({ description: 'those of them since the last run' }),
  job: Nullable(
    Type.Object({ ...recordContent, headers: Headers }, { description: 'it needs READ on the schedule' }),
  ),
})
export type RepeatView = Static<typeof RepeatView>

export const RepeatList = Type.Object({
  count: Type.Integer({ description: "of all repeating jobs of the schedule, with BullMQ's job schedulers" }),
  repeats: Type.Array(RepeatView, { description: 'in no order that has a meaning' }),
  next: Nullable(Type.Integer({ description: 'pass as `after` for the next page' })),
  takesQueue: flag('true: all nodes take `queue` in requests about a repeating job'),
})
export type RepeatList = Static<typeof RepeatList>

export const RepeatsQuery = Type.Object(
  {
    name: Type.Optional(KnownName),
    search: Type.Optional(
      Type.String({
        maxLength: 1_000,
        description: 'only those with this text in their names, in any case of letters',
      }),
    ),
    queue: Owner,
    after: Type.Optional(whole('the `next` of the page before')),
    limit: Type.Optional(positive('the maximum number in the response. Left out: 1000', 1_000)),
  },
  closed,
)
