import type { Phase } from './job-phases.ts'
import type { Standing } from './older-words.ts'
import type { FoundJob } from './one-job-schemas.ts'
import type { JobStatus } from './status-schemas.ts'

/** A job of any kind, as a node has it. Its response gets `state` only at the edge. */
export type AnyJob = Omit<FoundJob, 'state' | 'phase'> & Standing

/** The fields of a job that not every place knows. */
export const NOTHING_KNOWN = {
  partition: null,
  offset: null,
  attempts: 0,
  worker: null,
  runningSince: null,
  dueAt: null,
  diedAt: null,
  reason: null,
}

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

/** Tells of a tracked job in the words that fit all jobs. */
export function foundJobOf({ data, ...status }: JobStatus, now: number): AnyJob & { readonly phase: Phase } {
  const isInBackoff = status.starts > 0 && (status.state === 'delayed' || (status.dueAt ?? 0) > now)
  const isBlocked = status.children?.isWaiting || status.waitsForKey
  const phase = isBlocked ? 'blocked' : isInBackoff ? 'retrying' : PHASE_OF[status.state]
  return {
    id: status.givenId ?? status.id,
    ...(status.runId !== undefined && { runId: status.runId }),
    phase,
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
