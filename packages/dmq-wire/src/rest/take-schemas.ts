// How a worker asks for the jobs of a queue, and what it gets.

import Type, { type Static } from 'typebox'
import { LOCK_MS_MAX, LOCK_MS_MIN } from '../base/queue-settings.ts'
import { JobSteps } from './durable-schemas.ts'
import { nonEmpty, object, optional, text, whole } from './job-fields.ts'
import { recordContent } from './record-schemas.ts'
import { STATUS_LIMITS as LIMITS, WINDOW_NOTES } from './status-limits.ts'
import { JobStatus } from './status-schemas.ts'

export const RateWindow = object(
  `with track: the maximum number of jobs that begin in a window of time, among the workers that give this. The note ${WINDOW_NOTES.rule} goes before it, as the same JSON. The note ${WINDOW_NOTES.count} has the count of the open window`,
  {
    max: optional(Type.Integer({ minimum: 1, description: 'left out: no limit' })),
    ms: optional(whole('the window opens with its first job')),
  },
)
export type RateWindow = Static<typeof RateWindow>

export const Take = object(
  'locks the next jobs of a queue, when the other changes are made. It does not wait. One in each request',
  {
    worker: nonEmpty('a name that no other worker has', 100),
    request: text('a repeat with this id gets the same jobs', 64),
    max: whole('the maximum number of jobs', LIMITS.page),
    lockMs: Type.Union([Type.Literal(0), Type.Integer({ minimum: LOCK_MS_MIN, maximum: LOCK_MS_MAX })], {
      description: "0: the queue's lock duration",
    }),
    window: optional(RateWindow),
  },
)
export type Take = Static<typeof Take>

export const Taken = Type.Object(
  {
    jobs: Type.Array(
      Type.Object({
        receipt: Type.String({ description: 'for renewals and acknowledgements' }),
        lockMs: whole('the lock ends after this time, unless it is renewed'),
        ...recordContent,
        status: Type.Object(JobStatus.properties, { description: 'with the lock of this attempt' }),
        steps: JobSteps,
      }),
      { description: 'in the order in which they are to run' },
    ),
    heldMs: whole('jobs wait, and the window is full for this long'),
    resultBytesMax: whole('with a larger result a job fails'),
  },
  { description: 'for `take`' },
)
export type Taken = Static<typeof Taken>
