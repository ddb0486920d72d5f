import Type, { type Static } from 'typebox'
import { BACKOFF_MS_MAX, LOCK_MS_MAX, LOCK_MS_MIN } from '../../metadata/share-config.ts'
import { closed } from './fields.ts'
import { JOBS_MAX, QUEUES_MAX } from './job-limits.ts'
import { recordContent } from './record-schemas.ts'
import { JobStatus, Result, ResultError } from './status-schemas.ts'
import { RateWindow } from './take-schemas.ts'

/** What workers and storage nodes say to each other. */

export const WAIT_MS_MAX = 60_000

export const QueueParams = Type.Object({
  groupId: Type.String({
    minLength: 1,
    description: 'the name of the queue, which is that of its share group',
  }),
})

const Receipt = Type.String({ maxLength: 200, description: 'the receipt that came with the job' })
const Reason = Type.String({ description: 'what went wrong; the first 1,024 characters are kept' })
const Topic = Type.String({
  minLength: 1,
  maxLength: 249,
  description: 'the topic that holds the jobs. Left out: the name of the queue',
})
const Worker = Type.String({
  minLength: 1,
  maxLength: 100,
  description: 'a name that no other worker has. Left out: the address of the client',
})
const many = { maxItems: JOBS_MAX }

const outcomes = {
  accept: Type.Optional(Type.Array(Receipt, { ...many, description: 'these jobs are done' })),
  complete: Type.Optional(
    Type.Array(
      Type.Object(
        { receipt: Receipt, result: Type.Optional(Result), resultError: Type.Optional(ResultError) },
        closed,
      ),
      {
        ...many,
        description:
          'the same for tracked jobs, with their results. A child whose result cannot be stored fails, and any other job completes without it',
      },
    ),
  ),
  renew: Type.Optional(Type.Array(Receipt, { ...many, description: 'their locks begin again' })),
  release: Type.Optional(
    Type.Array(
      Type.Object(
        {
          receipt: Receipt,
          delayMs: Type.Optional(
            Type.Integer({ minimum: 0, maximum: BACKOFF_MS_MAX, description: 'in place of the backoff' }),
          ),
          counts: Type.Optional(Type.Boolean({ description: 'false: this attempt is not counted' })),
          holdsQueue: Type.Optional(
            Type.Boolean({ description: 'true: no worker gets a job of the queue for delayMs' }),
          ),
          holdsKey: Type.Optional(
            Type.Boolean({ description: 'true: the same for the jobs with its key, in a direct queue' }),
          ),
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
      description: 'these jobs get a dead letter at once',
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
      'only with the header `Prefer: partial`: receipts whose partitions have no leader now. Send them again',
  }),
)

export const AcknowledgeAnswer = Type.Object({ lost, undecided })
export type AcknowledgeAnswer = Static<typeof AcknowledgeAnswer>

const receiving = {
  worker: Type.Optional(Worker),
  max: Type.Optional(
    Type.Integer({
      minimum: 1,
      maximum: JOBS_MAX,
      description: 'the maximum number of jobs to lock. Left out: 1',
    }),
  ),
  waitMs: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: WAIT_MS_MAX,
      description: 'how long to wait for a job; left out: 0',
    }),
  ),
  lockMs: Type.Optional(
    Type.Integer({
      minimum: LOCK_MS_MIN,
      maximum: LOCK_MS_MAX,
      description: 'the lock duration. Left out: share.record.lock.duration.ms of the group',
    }),
  ),
  requestId: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 64,
      description: 'a request of this worker with the same id gets the same jobs, while it holds them',
    }),
  ),
  track: Type.Optional(Type.Boolean({ description: 'true: a job that is not tracked yet becomes so' })),
  isRepeat: Type.Optional(
    Type.Boolean({
      description:
        'true: the response to this requestId was lost. The node then waits for leaders that are missing',
    }),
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
    description: 'the partition of its record; -1: a direct queue has handed it out',
  }),
  offset: Type.Integer({ description: 'the offset of its record' }),
  deliveryCount: Type.Integer({ description: '1 at the first attempt' }),
  lockMs: Type.Integer({ description: 'the lock ends after this time, unless it is renewed' }),
  timestamp: Type.Integer({ description: 'of the record, in epoch milliseconds' }),
  ...recordContent,
  attemptsMax: Type.Optional(
    Type.Integer({ description: 'if the attempt with this deliveryCount fails, the job is dead' }),
  ),
  resultBytesMax: Type.Optional(
    Type.Integer({
      description: 'a larger result is not stored. Only a tracked job has it, from metadata.version 20 on',
    }),
  ),
  status: Type.Optional(Type.Object(JobStatus.properties, { description: 'only a tracked job has one' })),
})
export type ReceivedJob = Static<typeof ReceivedJob>

export const ReceiveAnswer = Type.Object({
  records: Type.Array(ReceivedJob, {
    description: 'the jobs that are now locked for the worker; empty: none came within waitMs',
  }),
  lost,
  undecided,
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
