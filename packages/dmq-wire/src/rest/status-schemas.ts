// The status of a job.

import Type, { type Static } from 'typebox'
import { Nullable } from './fields.ts'
import { Fields, flag, nonEmpty, optional, QueueName, text, time, whole } from './job-fields.ts'
import { recordContent } from './record-schemas.ts'
import { KEY_STOPS, STATUS_LIMITS as LIMITS, STATUS_STATES } from './status-limits.ts'

export const JobId = nonEmpty('of the job', LIMITS.idLength)

export const State = Type.Enum([...STATUS_STATES], {
  description: 'delayed: also in a backoff. prioritized: it waits, and has a priority',
})

export const BullmqQueue = optional(
  text(
    "its queue's key in BullMQ. With it BullMQ's rules hold: a worker fails the parent, and a child that is removed does not count",
    2_000,
  ),
)

export const JobHeaders = Type.Array(recordContent.headers.items, {
  maxItems: 1_000,
  description: 'as those of a record',
})

export const Priority = whole('1 is the most urgent. 0: none, and such jobs go first', LIMITS.priority)

export const Result = text(
  'what the handler has returned, usually as JSON. It may be as large as a job',
  LIMITS.resultLength,
)

export const ResultError = text(
  'why the result of the handler cannot be stored. The job is completed without one',
  LIMITS.reasonLength,
)

export const Failure = Type.Object({
  at: time('when the attempt has ended'),
  worker: Nullable(Type.String({ description: 'that had the job' })),
  reason: Type.String({ description: 'as its worker has given it' }),
})

export const JobStatus = Type.Object({
  id: Type.String({ description: 'by which this job is read and changed' }),
  givenId: optional(
    Type.String({ description: 'the id with which it was sent, if another job has that now' }),
  ),
  holdsKey: optional(Type.Boolean({ description: 'true: it is dead, and no job with its key begins' })),
  name: Nullable(Type.String({ description: 'as it was sent' })),
  state: State,
  priority: Priority,
  addedAt: time('when it was sent'),
  dueAt: Nullable(time('when it is due, or its backoff ends')),
  startedAt: Nullable(time('when its last attempt has begun; null again when a finished job is retried')),
  finishedAt: Nullable(time('when it has completed or failed')),
  attempts: whole('that have ended, and count'),
  attemptsMax: Nullable(whole('null: those of its queue')),
  starts: whole('how often a worker has got it'),
  stalls: whole('how often its lock has expired'),
  worker: Nullable(Type.String({ description: 'of its last attempt' })),
  position: Nullable(
    Type.Object(
      {
        partition: Type.Integer({ description: 'of the topic; -1: a queue has handed it out' }),
        offset: whole('in that partition'),
      },
      { description: 'of its last record in the queue; null: it has none now' },
    ),
  ),
  lock: Nullable(whole('names its running attempt. Only its worker is told')),
  progress: Nullable(Type.String({ description: 'as its handler has last told it' })),
  result: Nullable(Result),
  resultError: optional(ResultError),
  runId: optional(
    Type.String({ description: 'its key for idempotence. A worker gets it as a header instead' }),
  ),
  failures: Type.Array(Failure, { description: `the last ${LIMITS.failures}, the oldest first` }),
  postponed: optional(
    Type.Object(
      { count: whole('how many'), at: time('when the last has ended'), reason: Failure.properties.reason },
      { description: 'the attempts that have ended with a reason, and do not count' },
    ),
  ),
  logLines: whole('in its log'),
  stepCount: optional(whole('of its stored steps. Left out: it has none')),
  wait: optional(
    Type.Object(
      {
        name: Type.String({ description: 'of the step that its end will be' }),
        signal: optional(Type.String({ description: 'the signal that it waits for. Left out: it sleeps' })),
        since: time('when it has begun'),
      },
      { description: 'its handler has begun a wait, which ends at dueAt at the latest' },
    ),
  ),
  fields: Fields,
  isCancelled: flag('true: it has failed since its flow was cancelled, and no redrive or bulk retry runs it'),
  waitsForKey: flag('true: its key is paused, held or at a limit. Left out: it does not'),
  keyLimitedBy: optional(
    Type.Enum([...KEY_STOPS], {
      description: 'with waitsForKey: what stops its key. Left out: earlier jobs come first',
    }),
  ),
  parent: optional(
    Type.Object(
      {
        queue: QueueName,
        id: JobId,
        link: Type.String({ description: 'names its place among the children of that job' }),
        bullmqQueue: BullmqQueue,
      },
      { description: 'the job that it was added for, which may be gone' },
    ),
  ),
  children: optional(
    Type.Object(
      {
        isWaiting: Type.Boolean({
          description: 'true: it waits for them, and its state is shown as delayed',
        }),
        open: whole('that are unfinished, or have failed and are waited for'),
        completed: whole('that have succeeded'),
        ignored: whole('that have failed, and let it run'),
        failed: whole('that have failed, and fail it'),
        waits: whole('how often its handler has begun to wait for them'),
        failure: optional(
          Type.Object(
            { queue: QueueName, id: JobId, bullmqQueue: BullmqQueue },
            { description: 'the child for which its next attempt is to fail' },
          ),
        ),
      },
      { description: 'left out: it has had none' },
    ),
  ),
  data: optional(
    Type.Object({ ...recordContent, headers: JobHeaders }, { description: 'if that was asked for' }),
  ),
})
export type JobStatus = Static<typeof JobStatus>
