// A job as it is sent, with its descendants.

import Type, { type Static } from 'typebox'
import { DELAY_MS_MAX } from '../base/due-time.ts'
import { IF_FAILED } from './flow-limits.ts'
import {
  Fields,
  flag,
  NoteName,
  object,
  optional,
  positive,
  QueueName,
  text,
  time,
  whole,
} from './job-fields.ts'
import { recordContent } from './record-schemas.ts'
import { STATUS_LIMITS as LIMITS } from './status-limits.ts'
import { BullmqQueue, JobHeaders, JobId, Priority, State } from './status-schemas.ts'

export const lifo = flag('true: it waits ahead of those with its priority')

export const when = {
  delayMs: optional(whole('it is due after this time', DELAY_MS_MAX)),
  deliverAt: optional(time('when it is due')),
}

export const Keep = object('which finished jobs of this state stay when this one has finished', {
  count: optional(
    whole('the maximum number of jobs, from the newest on. 0: not this one, and all others stay'),
  ),
  ms: optional(whole('those that have finished within this time')),
})
export type Keep = Static<typeof Keep>

const ofNewJob = {
  id: optional(Type.String({ ...JobId, description: 'left out: the next number' })),
  name: optional(text('says what kind of job it is', 1_000)),
  value: recordContent.value,
  key: optional(recordContent.key),
  headers: optional(JobHeaders),
  priority: optional(Priority),
  ...when,
  sentAt: optional(
    time("the sender's time. If that is seconds off the cluster's, deliverAt is moved by the difference"),
  ),
  addedAt: optional(time('left out: now')),
  attempts: optional(positive("in the place of the queue's. A crash uses none", LIMITS.attempts)),
  backoff: optional(
    object("in the place of the queue's", {
      mode: Type.Enum(['off', 'fixed', 'exponential'], { description: 'how it grows' }),
      firstMs: whole('after the first attempt', DELAY_MS_MAX),
      maxMs: whole('the longest', DELAY_MS_MAX),
    }),
  ),
  replaces: optional(
    Type.Array(State, {
      description: 'a job with this id in one of these states is removed first. One in a backoff is not',
    }),
  ),
  reserves: optional(
    Type.Union([Type.Integer({ minimum: 0, maximum: DELAY_MS_MAX }), Type.Enum(['untilDone', 'no'])], {
      description:
        'milliseconds: the id is reserved for that long from when the job is due. With that or untilDone, nothing is added while a job has reserved the id. no: the job frees its id, and replaces a delayed record',
    }),
  ),
  keepCompleted: optional(Keep),
  keepFailed: optional(Keep),
  fields: optional(Fields),
  eventFields: optional(
    Type.Record(Type.String(), Type.String(), {
      description: 'texts of the client for the event that tells of it, or of the note that keeps it out',
    }),
  ),
  past: optional(
    object('of a job that is moved here from another system', {
      attempts: whole('that have ended'),
      starts: whole('how often a worker has got it'),
      progress: optional(text('as its handler has last told it', LIMITS.progressLength)),
      runId: optional(text('the idempotency key that its handlers have had', LIMITS.runIdLength)),
      failure: optional(Type.String({ description: 'with this reason it has failed, and does not run' })),
    }),
  ),
  unless: optional(
    object('nothing is added while this note exists. Else the note gets the id of the job', {
      note: NoteName,
      forMs: optional(whole('how long the note stays. Left out: until the job is finished or removed')),
    }),
  ),
  lifo,
  bullmqQueue: BullmqQueue,
}

/** What a job has in the place of its queue's settings. */
export const OwnSettings = Type.Object(
  { priority: ofNewJob.priority, attempts: ofNewJob.attempts, backoff: ofNewJob.backoff },
  { additionalProperties: false },
)
export type OwnSettings = Static<typeof OwnSettings>

export const Descendant = object('a job below another', {
  ...ofNewJob,
  id: JobId,
  queue: QueueName,
  under: optional(
    whole('the index of its parent in this list, which comes before it. Left out: it is a child'),
  ),
  ifFailed: optional(
    Type.Enum([...IF_FAILED], {
      description:
        'what becomes of its parent then. wait: for a retry. runParent: at once. drop: as if it had never had this child. Left out: failParent',
    }),
  ),
  adopts: optional(
    object('a job that has its id becomes the child, unless that has a parent', {
      link: optional(text('the `parent.link` of its status: that parent does not count', 200)),
    }),
  ),
})
export type Descendant = Static<typeof Descendant>

export const Descendants = Type.Array(Descendant, {
  description: 'its children, and theirs. One without a key gets that of its parent',
})

export const Add = object(
  'adds a job, unless one with its id is still known. With children it waits for those, and its delay begins then',
  {
    ...ofNewJob,
    descendants: optional(Descendants),
  },
)
