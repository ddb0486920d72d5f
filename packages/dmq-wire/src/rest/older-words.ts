// Releases before 0.7 had other words for the states of jobs, and programs still read those in `state` and in the counts of a queue.
// Only this file knows them. Inside a node there are just the seven phases.

import type { Phase } from './job-phases.ts'
import type { JobState, PhaseCounts, QueueRow } from './queue-view-schemas.ts'

export type OlderState = JobState | 'scheduled' | 'dead' | 'done'

export function olderStateOf(phase: Phase): OlderState {
  return phase === 'retrying' ? 'waiting' : phase === 'completed' ? 'done' : phase
}

/** `dying`: the dead jobs that wait for their dead letters. */
export function olderCountsOf(
  phases: PhaseCounts,
  { dying, unread = 0 }: Pick<QueueRow, 'dying' | 'unread'>,
): Pick<QueueRow, JobState | 'lag' | 'dead' | 'lettersOfDying'> {
  const { available, running, retrying, blocked, dead } = phases
  return {
    available,
    running,
    waiting: retrying,
    blocked,
    dying,
    lag: available + running + retrying + blocked + dying + unread,
    dead: dead === null ? null : dead - dying,
    lettersOfDying: 0,
  }
}
