// The times of a job scheduler of BullMQ, for when no worker of BullMQ computes them.

import { type JobScheduler, nextByInterval } from 'dmq-wire/rest/bullmq-schedulers'
import { nextRunAfter } from './times/run-times.ts'

/**
 * Returns the time after that of its present job. `ended`: it has reached its limit or its end. `unknown`: only the application can
 * read its pattern. `count`: of its runs, with the present one.
 */
export function nextTimeOf(
  scheduler: JobScheduler,
  now: number,
  count = Number(scheduler.fields.ic),
): number | 'ended' | 'unknown' {
  const { pattern = '', tz = scheduler.zone ?? 'UTC', limit, endDate } = scheduler.fields
  if (count >= Number(limit) || now > Number(endDate)) return 'ended'
  const byInterval = nextByInterval(scheduler, now)
  // On Redis, the last run of an interval may lie behind the end.
  if (byInterval !== undefined)
    return Number.isSafeInteger(byInterval) && byInterval > scheduler.next ? byInterval : 'unknown'
  const next = nextRunAfter({ cron: pattern, zone: tz }, Math.max(now, scheduler.next))
  return typeof next === 'string' ? 'unknown' : next > Number(endDate) ? 'ended' : next
}
