import { olderStateOf } from './older-words.ts'
import type { FoundJob } from './one-job-schemas.ts'
import type { JobStatus } from './status-schemas.ts'

const PHASE_OF = {
  delayed: 'scheduled',
  prioritized: 'available',
  waiting: 'available',
  active: 'running',
  completed: 'completed',
  failed: 'dead',
} as const

type Setback = { readonly at: number; readonly reason: string }

/** Returns why the last attempt at a job has not succeeded, whether that attempt counts or not. */
export function lastSetbackOf(job: {
  readonly failures?: readonly Setback[] | undefined
  readonly postponed?: Setback | undefined
}): Setback | undefined {
  const failure = job.failures?.at(-1)
  return (job.postponed?.at ?? -1) > (failure?.at ?? -1) ? job.postponed : failure
}

export function foundJobOf({ data, ...status }: JobStatus): FoundJob {
  const isInBackoff = status.starts > 0 && status.state === 'delayed' && status.wait === undefined
  const isBlocked = status.children?.isWaiting || status.waitsForKey
  const phase = isBlocked ? 'blocked' : isInBackoff ? 'retrying' : PHASE_OF[status.state]
  return {
    id: status.givenId ?? status.id,
    ...(status.runId !== undefined && { runId: status.runId }),
    name: status.name,
    phase,
    state: olderStateOf(phase),
    sentAt: status.addedAt,
    partition: status.position?.partition ?? null,
    offset: status.position?.offset ?? null,
    attempts: status.attempts + (phase === 'running' ? 1 : 0),
    worker: phase === 'running' ? status.worker : null,
    runningSince: phase === 'running' ? status.startedAt : null,
    dueAt: phase === 'scheduled' || phase === 'retrying' ? status.dueAt : null,
    diedAt: phase === 'dead' ? status.finishedAt : null,
    reason: lastSetbackOf(status)?.reason ?? null,
    status,
    record: data === undefined ? null : { ...data, timestamp: status.addedAt, isCut: false },
  }
}

/** Returns what names this very job in a request. An operator who may not read jobs is not told their run ids. */
export function nameOfStatus({ id, runId }: JobStatus): { readonly id: string } | { readonly runId: string } {
  return runId === undefined ? { id } : { runId }
}
