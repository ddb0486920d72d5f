// Releases before 0.7 had other words for the states of jobs, and programs still read those in `state` and in the counts of a queue.
// Only this file knows them. Inside a node there are just the seven phases.

import type { Phase } from './job-phases.ts'
import type { JobCounts, JobState, PhaseCounts, QueueRow } from './queue-view-schemas.ts'

export type OlderState = JobState | 'scheduled' | 'dead' | 'done'

/** `done`: nobody remembers how a job without a status has ended. `isDying`: it is dead, and its dead letter is not written yet. */
export type Standing = { readonly phase: Phase | 'done'; readonly isDying?: boolean | undefined }

export function olderStateOf({ phase, isDying }: Standing): OlderState {
  if (phase === 'dead' && isDying === true) return 'dying'
  return phase === 'retrying' ? 'waiting' : phase === 'completed' ? 'done' : phase
}

/** Returns the word with which a share group is asked for the records of a phase. Null: it has none of those. */
export function recordStateOf(phase: Phase): JobState | null {
  if (phase === 'scheduled' || phase === 'completed') return null
  return olderStateOf({ phase, isDying: true }) as JobState
}

export function phaseOf({
  state,
  status,
}: {
  readonly state: OlderState
  readonly status?: unknown
}): Phase | 'done' {
  if (state === 'done') return status === undefined ? 'done' : 'completed'
  return state === 'waiting' ? 'retrying' : state === 'dying' ? 'dead' : state
}

/** A share group counts its records in the older words. The dead ones among them still wait for their dead letters. */
export function phasesOfRecords(partitions: readonly JobCounts[]): PhaseCounts {
  const sum = (state: JobState): number => partitions.reduce((all, one) => all + one[state], 0)
  return {
    scheduled: 0,
    available: sum('available'),
    running: sum('running'),
    retrying: sum('waiting'),
    blocked: sum('blocked'),
    completed: 0,
    dead: sum('dying'),
  }
}

/** `dying`: the dead jobs that wait for their dead letters. `lettersOfDying`: those of them whose dead letters have just been written. */
export function olderCountsOf(
  phases: PhaseCounts,
  { dying, lettersOfDying = 0, unread = 0 }: Pick<QueueRow, 'dying' | 'lettersOfDying' | 'unread'>,
): Pick<QueueRow, JobState | 'lag' | 'dead' | 'lettersOfDying'> {
  const { available, running, retrying, blocked, dead } = phases
  return {
    available,
    running,
    waiting: retrying,
    blocked,
    dying,
    lag: available + running + retrying + blocked + dying + unread,
    dead: dead === null ? null : dead - dying + lettersOfDying,
    lettersOfDying,
  }
}
