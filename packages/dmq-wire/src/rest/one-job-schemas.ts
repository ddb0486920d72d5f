import Type, { type Static } from 'typebox'
import { closed, described, Nullable } from './fields.ts'
import { flag, nonEmpty, oneOf, positive, RunId, time, whole } from './job-fields.ts'
import { OUTCOMES_MAX } from './job-limits.ts'
import { PHASES, STATE_FILTERS } from './job-phases.ts'
import { Before, DeadFilter, LISTED_MAX, ShownRecord } from './letter-schemas.ts'
import { NameQuery } from './named-path.ts'
import { Pending } from './pending-schemas.ts'
import { JOB_STATES } from './queue-view-schemas.ts'
import { JobStatus } from './status-schemas.ts'

/** Finding, retrying and removing a single job. */

const Time = (description: string) =>
  Nullable(Type.Integer({ description: `${description}, in epoch milliseconds` }))

const which = {
  id: Type.Optional(nonEmpty('what its send has returned', 10_000)),
  runId: Type.Optional(RunId),
  partition: Type.Optional(
    Type.Integer({
      minimum: -1,
      description: 'with offset, in the place of id: that of its event, or the -1 that a worker has got',
    }),
  ),
  offset: Type.Optional(whole('with partition')),
  before: Before,
  first: flag(
    'true: of several jobs with the id it takes the first, which is an unfinished one if there is any',
  ),
}

export const WhichJob = Type.Object(which, closed)
export type WhichJob = Static<typeof WhichJob>
export const ChangeJobBody = Type.Object(
  {
    ...which,
    ifState: Type.Optional(oneOf(PHASES, 'in another state the job is left as it is')),
    resetsSteps: flag('true: a retry deletes its stored steps'),
  },
  closed,
)
export const FindJobQuery = Type.Object({ ...NameQuery.properties, ...which }, closed)
export type FindJobQuery = Static<typeof FindJobQuery>

export const FoundJob = Type.Object({
  id: Nullable(Type.String({ description: 'null: the caller may not read it' })),
  runId: Type.Optional(Type.String({ description: 'names this very job. Left out if its id is not shown' })),
  name: Nullable(Type.String({ description: 'as it was sent; null: it has none, or is not shown' })),
  phase: Type.Enum([...PHASES], { description: 'its state' }),
  state: Type.Enum(['scheduled', ...JOB_STATES, 'dead', 'done'], {
    description: 'the same in older words: waiting is retrying, and done is completed',
  }),
  sentAt: time('when it was sent'),
  partition: Nullable(
    Type.Integer({ description: 'with offset, the position that names it; null: it has none yet' }),
  ),
  offset: Nullable(Type.Integer({ description: 'see partition' })),
  attempts: Type.Integer({ description: 'those that have counted, and the one that runs' }),
  worker: Nullable(Type.String({ description: 'the name of the worker that holds it, if it is running' })),
  runningSince: Time('when its attempt began'),
  dueAt: Time('when it is due, or its backoff ends'),
  diedAt: Time('when its last attempt has failed'),
  reason: Nullable(Type.String({ description: 'how its last attempt ended' })),
  status: Type.Object(JobStatus.properties, { description: 'all that its queue has stored of it' }),
  record: Nullable(
    Type.Object(ShownRecord.properties, {
      description: 'with up to 1 MiB of its value. It needs READ on the topic that has it',
    }),
  ),
})
export type FoundJob = Static<typeof FoundJob>

export const FoundJobs = Type.Object({
  jobs: Type.Array(FoundJob, {
    description:
      'an id may have several. Of those that have completed, only the newest is told, and only if there is no other',
  }),
  isIdTaken: Type.Boolean({
    description:
      'true: a unique job with this id would be a duplicate, unless that waits for a job which is finished',
  }),
  takenUntil: Time('when the id is free again'),
})
export type FoundJobs = Static<typeof FoundJobs>

export const ChangedJob = Type.Object({
  job: Type.Object(FoundJob.properties, { description: 'as it was before' }),
  isChanged: Type.Boolean({ description: 'false: there was nothing to do in that state' }),
  pending: Type.Optional(Pending),
})
export type ChangedJob = Static<typeof ChangedJob>

export const Cursor = nonEmpty('the `next` of the last response', 300_000)
export const StateWord = oneOf(
  STATE_FILTERS,
  'delayed: scheduled and retrying. active: running. failed: dead',
)

export const SearchJobsQuery = Type.Object(
  {
    ...NameQuery.properties,
    state: Type.Optional(StateWord),
    ...DeadFilter.properties,
    needsContent: flag(
      'true: a caller who may not read these jobs is refused, as with a filter. Left out: it gets them without their contents',
    ),
    after: Type.Optional(Cursor),
    limit: Type.Optional(positive('the maximum number of jobs. Left out: 100', LISTED_MAX)),
  },
  closed,
)
export type SearchJobsQuery = Static<typeof SearchJobsQuery>

const next = Nullable(
  Type.String({
    description:
      'pass it as `after`; null: there are no more. A search ends after 5 s, so a page may be short or empty',
  }),
)

export const JobPage = Type.Object({
  jobs: Type.Array(FoundJob, {
    description:
      'in the order in which they run; completed and dead ones newest first. Each has up to 1 KiB of its value',
  }),
  next,
  isComplete: Type.Boolean({
    description: 'false: the queue is being migrated, and some of its jobs are missing',
  }),
  hiddenStates: Type.Optional(
    Type.Array(Type.Enum([...PHASES]), {
      description: "the jobs in these states are left out: the caller lacks DESCRIBE on the queue's schedule",
    }),
  ),
})
export type JobPage = Static<typeof JobPage>

export const OldestJobs = Type.Object({
  oldest: Nullable(described(FoundJob, 'the oldest unfinished job that is due; null: there is none')),
  isSure: Type.Boolean({
    description: 'false: the queue has too many jobs to look at all, and another may be older',
  }),
})
export type OldestJobs = Static<typeof OldestJobs>

export const OutcomesQuery = Type.Object(
  {
    ...NameQuery.properties,
    jobs: Type.String({
      pattern: `^(-1|\\d{1,7}):\\d{1,15}(,(-1|\\d{1,7}):\\d{1,15}){0,${OUTCOMES_MAX - 1}}$`,
      description: `up to ${OUTCOMES_MAX} positions, such as 0:250,0:251`,
    }),
    since: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'epoch milliseconds before which none of them was sent. It shortens the search',
      }),
    ),
  },
  closed,
)

export const Outcomes = Type.Object({
  jobs: Type.Array(
    Type.Object({
      partition: Type.Integer({ description: 'the partition of the job' }),
      offset: Type.Integer({ description: 'the offset of the job' }),
      runId: Type.Optional(
        Type.String({ description: 'of the run of a repeating job. Left out: it is gone' }),
      ),
      outcome: Type.Enum(['unfinished', 'dead', 'done', 'unknown'], {
        description:
          'done: it was accepted, removed or purged. unknown: it is no longer kept, and may have died',
      }),
      reason: Nullable(
        Type.String({ description: 'why it is dead. It needs READ on the dead-letter queue' }),
      ),
    }),
    { description: 'in the order of the request' },
  ),
})
export type Outcomes = Static<typeof Outcomes>
