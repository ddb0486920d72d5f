// Reading jobs: their lists, their counts and their events.

import Type, { type Static } from 'typebox'
import { JobSteps } from './durable-schemas.ts'
import { closed, Nullable } from './fields.ts'
import {
  AnyState,
  Fields,
  flag,
  NoteName,
  object,
  optional,
  positive,
  RunId,
  time,
  whole,
} from './job-fields.ts'
import { STATUS_LIMITS as LIMITS } from './status-limits.ts'
import { JobId, JobStatus, Priority, Result, ResultError } from './status-schemas.ts'

const span = {
  from: optional(whole('the number to skip')),
  limit: optional(positive('left out: 100. Large ones end the page early', LIMITS.page)),
  isReversed: flag('true: from the other end, which has the newest'),
}

export const ReadBody = Type.Object(
  {
    ids: optional(Type.Array(JobId, { maxItems: LIMITS.page, description: 'these jobs' })),
    runIds: optional(Type.Array(RunId, { maxItems: LIMITS.page, description: 'and then these' })),
    page: optional(
      object('the jobs of a state, in the order in which they run or have finished', {
        state: AnyState,
        ...span,
      }),
    ),
    withNamesakes: flag(
      'true: an id means an unfinished job that was sent with it, or else the newest. Left out: only the one that has it now',
    ),
    withSuccessors: flag(
      'true, beside withNamesakes: a job that waits to get the id comes before the one that has it',
    ),
    withData: flag('true: with key, value and headers'),
    priorities: optional(
      Type.Array(Priority, { maxItems: LIMITS.page, description: 'counts the jobs that wait with each' }),
    ),
    dueBy: optional(time('counts the delayed jobs that are due by then')),
    log: optional(
      object('the whole log of the job with this id or run id', {
        id: optional(JobId),
        runId: optional(RunId),
      }),
    ),
    steps: optional(
      object('the steps of the job with this id or run id', { id: optional(JobId), runId: optional(RunId) }),
    ),
    notes: optional(Type.Array(NoteName, { maxItems: LIMITS.notesAtOnce, description: 'these notes' })),
    sortedNotes: optional(object('the notes with a sortKey', span)),
    metrics: optional(
      Type.Enum(['completed', 'failed'], { description: 'the counts by the minute of these jobs' }),
    ),
  },
  closed,
)
export type ReadBody = Static<typeof ReadBody>

export const TrackedCounts = Type.Object(
  {
    delayed: whole('until their time, or in a backoff'),
    prioritized: whole('that wait with a priority'),
    waiting: whole('that wait without one'),
    active: whole('that a worker holds'),
    completed: whole('that are still kept'),
    failed: whole('that are still kept'),
    completedTotal: whole('ever'),
    failedTotal: whole('ever'),
    waitingChildren: optional(whole('that wait for their children. Left out: none')),
  },
  { description: 'of jobs' },
)
export type TrackedCounts = Static<typeof TrackedCounts>

export const JobSummary = Type.Object(
  {
    ...TrackedCounts.properties,
    unsent: whole('those that wait, and are not in the topic yet. The queue counts them as available'),
    nextDueAt: Nullable(time('when the first delayed one is due')),
    limitedUntil: Nullable(time("the end of a window of the workers' rate limit, if that is full")),
    windowMax: optional(
      whole(
        "how many jobs may begin in a window of the workers' rate limit. Left out: they do not reach that",
      ),
    ),
    droppedEarly: optional(
      object(
        'completed jobs that were dropped because their node lacked room. Left out: none in the last hour',
        {
          completed: whole('completed jobs'),
          failed: whole('always 0'),
        },
      ),
    ),
  },
  { description: 'left out: the queue has never had a job' },
)
export type JobSummary = Static<typeof JobSummary>

const Note = Type.Object({
  name: NoteName,
  value: Type.String({ description: 'as it was set' }),
  expiresAt: Nullable(time('when it expires')),
  sortKey: Nullable(Type.Number({ description: 'its place among the sorted notes' })),
})
export type Note = Static<typeof Note>

export const ReadAnswer = Type.Object({
  counts: TrackedCounts,
  now: time("the cluster's time"),
  lastId: whole('counts the jobs that were added. One without an id gets its number'),
  sortedNoteCount: whole('of all notes with a sortKey'),
  jobs: Type.Array(Nullable(JobStatus), {
    description: 'those of `ids`, with null for an unknown one, or the page. Large ones end the list early',
  }),
  priorities: optional(Type.Array(Type.Integer(), { description: 'a count for each' })),
  due: optional(whole('for `dueBy`')),
  log: optional(Type.Array(Type.String(), { description: 'the oldest line first' })),
  steps: JobSteps,
  notes: optional(Type.Array(Nullable(Note), { description: 'those of `notes`, or of `sortedNotes`' })),
  metrics: optional(
    Type.Object(
      {
        count: whole('all that were counted'),
        minuteAt: time('when the first of the present minute was counted'),
        countBefore: whole('of the minutes before it'),
        points: Type.Array(Type.Integer(), { description: 'a count for each of those, the newest first' }),
      },
      { description: 'for `metrics`. Left out: no worker has asked for them' },
    ),
  ),
})
export type ReadAnswer = Static<typeof ReadAnswer>

export const EventsBody = Type.Object(
  {
    after: optional(
      Type.String({
        pattern: '^\\d{1,15}(-\\d{1,6})?$',
        description: 'the cursor of an event, or `next`. Left out: from now on. 0: all that are kept',
      }),
    ),
    waitMs: optional(whole('how long to wait for one; left out: 0', 60_000)),
  },
  closed,
)
export type EventsBody = Static<typeof EventsBody>

export const JobEvent = Type.Object({
  cursor: Type.String({ description: 'pass it as `after` to go on behind this event' }),
  at: time('when it has happened'),
  event: Type.String({
    description:
      'added, delayed, waiting-children, waiting, active, progress, stalled, completed, failed, removed, duplicated, drained, or one that a client has published',
  }),
  id: optional(Type.String({ description: 'of the job' })),
  givenId: optional(
    Type.String({ description: 'the id with which it was sent, if another job has that now' }),
  ),
  runId: optional(Type.String({ description: 'of a job that has completed, has failed or is removed' })),
  addedAt: optional(time('when that job was sent. Left out: it was an event, or a child')),
  name: optional(Type.String({ description: 'of a job that is added' })),
  from: optional(AnyState),
  dueAt: optional(time('of a delayed job')),
  attempts: optional(whole('of a job that has failed')),
  attemptsMax: optional(whole('of that job, if it has its own')),
  progress: optional(Type.String({ description: 'as it was told' })),
  result: optional(Result),
  resultError: optional(ResultError),
  reason: optional(Type.String({ description: 'why it has failed' })),
  duplicateOf: optional(Type.String({ description: 'the note that has kept a job from being added' })),
  fields: optional(Fields),
})
export type JobEvent = Static<typeof JobEvent>

export const EventsAnswer = Type.Object({
  events: Type.Array(JobEvent, { description: 'the oldest first' }),
  next: Type.String({ description: 'pass it as `after`' }),
  hasGap: Type.Boolean({
    description: 'true: events before these are no longer kept. Read the statuses that you wait for',
  }),
})
export type EventsAnswer = Static<typeof EventsAnswer>
