import Type, { type Static } from 'typebox'
import { DURABLE_LIMITS } from '../base/durable-limits.ts'
import { BACKOFF_MS_MAX, LOCK_MS_MAX, LOCK_MS_MIN } from '../base/queue-settings.ts'
import { JobSteps, PublishedEvent, waitFields } from './durable-schemas.ts'
import { closed } from './fields.ts'
import { flag, nonEmpty, positive, text, whole } from './job-fields.ts'
import { JOBS_MAX, QUEUES_MAX } from './job-limits.ts'
import { recordContent } from './record-schemas.ts'
import { JobStatus, Result, ResultError } from './status-schemas.ts'
import { RateWindow } from './take-schemas.ts'

/** What workers and storage nodes say to each other. */

export const WAIT_MS_MAX = 60_000

export const QueueParams = Type.Object({
  groupId: Type.String({
    minLength: 1,
    description: 'the name of the queue',
  }),
})

const Receipt = text('the receipt that came with the job', 200)
const Reason = Type.String({ description: 'what went wrong; the first 1,024 characters are kept' })
const Topic = nonEmpty('it has no effect', 249)
const Worker = nonEmpty('a name that no other worker has. Left out: the address of the client', 100)
const many = { maxItems: JOBS_MAX }

const outcomes = {
  accept: Type.Optional(Type.Array(Receipt, { ...many, description: 'these jobs are done' })),
  complete: Type.Optional(
    Type.Array(
      Type.Object(
        {
          receipt: Receipt,
          result: Type.Optional(Result),
          resultError: Type.Optional(ResultError),
          events: Type.Optional(
            Type.Array(PublishedEvent, {
              maxItems: DURABLE_LIMITS.events.count,
              description: 'if one of them cannot be written, the attempt fails',
            }),
          ),
        },
        closed,
      ),
      {
        ...many,
        description:
          'the same, with results or events. A child whose result cannot be stored fails, and any other job completes without it',
      },
    ),
  ),
  wait: Type.Optional(
    Type.Array(Type.Object({ receipt: Receipt, ...waitFields }, closed), {
      ...many,
      description:
        'these jobs run again after a time or a signal, which is then among their steps. No attempt is used',
    }),
  ),
  renew: Type.Optional(Type.Array(Receipt, { ...many, description: 'their locks begin again' })),
  release: Type.Optional(
    Type.Array(
      Type.Object(
        {
          receipt: Receipt,
          delayMs: Type.Optional(whole('in place of the backoff', BACKOFF_MS_MAX)),
          counts: flag('false: this attempt is not counted'),
          holdsQueue: flag('true: no worker gets a job of the queue for delayMs'),
          holdsKey: flag('true: the same for the jobs with its key'),
          resetsSteps: flag('true: its stored steps are deleted'),
          reason: Type.Optional(Reason),
        },
        closed,
      ),
      { ...many, description: 'these jobs are to be tried again' },
    ),
  ),
  reject: Type.Optional(
    Type.Array(Type.Object({ receipt: Receipt, reason: Type.Optional(Reason) }, closed), {
      ...many,
      description: 'these jobs are dead at once',
    }),
  ),
}

export const AcknowledgeBody = Type.Object(
  {
    ...outcomes,
    leave: Type.Optional(
      Type.Object(
        { worker: Worker, topic: Type.Optional(Topic) },
        { ...closed, description: 'afterwards, gives back all that this worker still holds, uncounted' },
      ),
    ),
  },
  closed,
)
export type AcknowledgeBody = Static<typeof AcknowledgeBody>

const lost = Type.Array(Type.String(), {
  description:
    'receipts that count no more: another worker has the job, or it is dead, or the queue was purged',
})

const undecided = Type.Optional(
  Type.Array(Type.String(), {
    description:
      'only with the header `Prefer: partial`: receipts whose queue has no leader now. Send them again',
  }),
)

const refused = Type.Optional(
  Type.Array(Type.Object({ receipt: Receipt, reason: Reason }), {
    description:
      'jobs that have not completed, since their events cannot be written. Their attempts have failed',
  }),
)

export const AcknowledgeAnswer = Type.Object({ lost, undecided, refused })
export type AcknowledgeAnswer = Static<typeof AcknowledgeAnswer>

const receiving = {
  worker: Type.Optional(Worker),
  max: Type.Optional(positive('the maximum number of jobs to lock. Left out: 1', JOBS_MAX)),
  waitMs: Type.Optional(whole('how long to wait for a job; left out: 0', WAIT_MS_MAX)),
  lockMs: Type.Optional(
    Type.Integer({
      minimum: LOCK_MS_MIN,
      maximum: LOCK_MS_MAX,
      description: 'the lock duration. Left out: that of the queue',
    }),
  ),
  requestId: Type.Optional(
    nonEmpty('a request of this worker with the same id gets the same jobs, while it holds them', 64),
  ),
  track: flag('it has no effect'),
  isRepeat: flag(
    'true: the response to this requestId was lost. The node then waits for leaders that are missing',
  ),
}

export const ReceiveBody = Type.Object(
  { topic: Type.Optional(Topic), ...receiving, window: Type.Optional(RateWindow), ...outcomes },
  closed,
)
export type ReceiveBody = Static<typeof ReceiveBody>

export const ReceiveInOrderBody = Type.Object(
  {
    queues: Type.Array(
      Type.Object({ name: QueueParams.properties.groupId, topic: Type.Optional(Topic) }, closed),
      {
        minItems: 1,
        maxItems: QUEUES_MAX,
        description: 'the most urgent first',
      },
    ),
    ...receiving,
  },
  closed,
)
export type ReceiveInOrderBody = Static<typeof ReceiveInOrderBody>

export const ReceivedJob = Type.Object({
  receipt: Type.String({
    description: 'names this delivery of the job. Pass it to accept, complete, renew, release or reject',
  }),
  partition: Type.Integer({
    description: 'always -1',
  }),
  offset: Type.Integer({ description: 'with that partition, it names the job' }),
  deliveryCount: Type.Integer({ description: '1 at the first attempt' }),
  lockMs: Type.Integer({ description: 'the lock ends after this time, unless it is renewed' }),
  timestamp: Type.Integer({ description: 'of the record, in epoch milliseconds' }),
  ...recordContent,
  attemptsMax: Type.Optional(
    Type.Integer({ description: 'if the attempt with this deliveryCount fails, the job is dead' }),
  ),
  resultBytesMax: Type.Optional(
    Type.Integer({
      description: 'a larger result is not stored',
    }),
  ),
  status: Type.Object(JobStatus.properties, { description: 'all that its queue has stored of it' }),
  steps: JobSteps,
})
export type ReceivedJob = Static<typeof ReceivedJob>

export const ReceiveAnswer = Type.Object({
  records: Type.Array(ReceivedJob, {
    description: 'the jobs that are now locked for the worker; empty: none came within waitMs',
  }),
  lost,
  undecided,
  refused,
  heldMs: Type.Optional(Type.Integer({ description: 'jobs wait, and the `window` is full for this long' })),
})

export const ReceiveInOrderAnswer = Type.Object({
  queues: Type.Array(
    Type.Object({
      records: Type.Array(ReceivedJob, {
        description: 'the jobs of this queue that are now locked for the worker',
      }),
    }),
    {
      description: 'one for each queue of the request',
    },
  ),
})
