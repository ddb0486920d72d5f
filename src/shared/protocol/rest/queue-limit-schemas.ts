// The rate of a queue, and its limits of running jobs and of keys.

import Type, { type Static } from 'typebox'
import { KEY_LIMITS } from '../../base/queue-ranges.ts'
import { flag, object, text, whole } from './job-fields.ts'
import { RUNNING_MAX } from './job-limits.ts'

export const limits = {
  rate: Type.Optional(text('the most jobs that begin in a time, such as 100/1m. Empty: no limit', 100)),
  burst: Type.Optional(
    whole('jobs of the rate that may begin at once. 0: as many as the rate allows in 100 ms', 1_000_000),
  ),
  maxRunning: Type.Optional(
    whole('the maximum number of running jobs in all workers together. 0: no limit', RUNNING_MAX),
  ),
  maxRunningPerKey: Type.Optional(
    whole('the maximum number of running jobs with one key. 0: no limit', 1_000),
  ),
  ratePerKey: Type.Optional(
    text('of a direct queue: the most jobs with one key that begin in a time. Empty: no limit', 100),
  ),
  maxJobsPerKey: Type.Optional(
    whole(
      'of a direct queue: the maximum number of unfinished jobs with one key. 0: no limit',
      KEY_LIMITS.maxJobs,
    ),
  ),
}

export const LimitsBody = object('limits that are left out stay', {
  ...limits,
  isPinned: flag('true: to create the queue again changes none of its limits. Left out: as it is'),
})
export type LimitsBody = Static<typeof LimitsBody>
