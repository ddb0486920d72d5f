import type { FoundJob } from './one-job-schemas.ts'
import type { JobStatus } from './tracked-schemas.ts'

const STATES = {
  delayed: 'scheduled',
  prioritized: 'available',
  waiting: 'available',
  active: 'running',
  completed: 'done',
  failed: 'dead',
} as const

/** Tells of a tracked job in the words that fit all jobs. */
export function foundJobOf({ data, ...status }: JobStatus, now: number): FoundJob {
  const isInBackoff = status.starts > 0 && (status.state === 'delayed' || (status.dueAt ?? 0) > now)
  const state =
    status.children?.isWaiting || status.waitsForKey
      ? 'blocked'
      : isInBackoff
        ? 'waiting'
        : STATES[status.state]
  return {
    id: status.id,
    state,
    partition: status.position?.partition ?? null,
    offset: status.position?.offset ?? null,
    attempts: status.attempts + (state === 'running' ? 1 : 0),
    worker: state === 'running' ? status.worker : null,
    runningSince: state === 'running' ? status.startedAt : null,
    dueAt: state === 'scheduled' || state === 'waiting' ? status.dueAt : null,
    diedAt: state === 'dead' ? status.finishedAt : null,
    reason: status.failures.at(-1)?.reason ?? null,
    status,
    record: data === undefined ? null : { ...data, timestamp: status.addedAt, isCut: false },
  }
}
