// The rate of a queue, and its limits of running jobs and of keys.

import Type, { type Static } from 'typebox'
import { KEY_LIMITS } from '../../base/queue-ranges.ts'
import { closed } from './fields.ts'
import { RUNNING_MAX } from './job-limits.ts'

export const limits = {
  rate: Type.Optional(
    Type.String({
      maxLength: 100,
      description: 'the most jobs that begin in a time, such as 100/1m. Empty: no limit',
    }),
  ),
  burst: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: 1_000_000,
      description: 'jobs of the rate that may begin at once. 0: as many as the rate allows in 100 ms',
    }),
  ),
  maxRunning: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: RUNNING_MAX,
      description: 'the maximum number of running jobs in all workers together. 0: no limit',
    }),
  ),
  maxRunningPerKey: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: 1_000,
      description: 'the maximum number of running jobs with one key. 0: no limit',
    }),
  ),
  ratePerKey: Type.Optional(
    Type.String({
      maxLength: 100,
      description: 'of a direct queue: the most jobs with one key that begin in a time. Empty: no limit',
    }),
  ),
  maxJobsPerKey: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: KEY_LIMITS.maxJobs,
      description: 'of a direct queue: the maximum number of unfinished jobs with one key. 0: no limit',
    }),
  ),
}

export const LimitsBody = Type.Object(
  {
    ...limits,
    isPinned: Type.Optional(
      Type.Boolean({
        description: 'true: to create the queue again changes none of its limits. Left out: as it is',
      }),
    ),
  },
  { ...closed, description: 'limits that are left out stay' },
)
export type LimitsBody = Static<typeof LimitsBody>
