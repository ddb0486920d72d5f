// Which jobs a purge, a bulk retry or a bulk removal means, and how it counts them.

import type { BulkAction, Purged } from './bulk-schemas.ts'
import { PHASES_OF, type Phase, type StateFilter } from './job-phases.ts'
import type { PurgedState } from './purge-schemas.ts'
import { cancelledIn } from './queue-counts.ts'
import type { QueueView } from './queue-view-schemas.ts'

type Tally = Partial<Record<Phase, number>>

const RETRIED: readonly Phase[] = ['scheduled', 'retrying', 'dead']

/** Returns the phases whose jobs an action takes for a word of a filter. */
export function phasesToChange(action: BulkAction, state: StateFilter): readonly Phase[] {
  if (action === 'purge' && state === 'available') return ['available', 'blocked']
  if (action !== 'retry') return PHASES_OF[state]
  // A scheduled job has not failed, and may be due next month. It is taken only if it is asked for.
  const takesScheduled = state === 'scheduled' || state === 'delayed'
  return RETRIED.filter(
    phase => PHASES_OF[state].some(one => one === phase) && (takesScheduled || phase !== 'scheduled'),
  )
}

/** A purge without a state means the unfinished jobs. */
export function stateOfPurge(state: PurgedState | undefined): StateFilter {
  return state ?? 'unfinished'
}

/** Counts what a change without a filter would take. */
export function previewOf(
  queue: QueueView,
  action: BulkAction,
  phases: readonly Phase[],
): { readonly tally: Tally; readonly spared: number } {
  const counts = queue.phases
  const leftOut: Tally =
    action === 'retry' ? { dead: cancelledIn(queue) } : (queue.ofStatuses?.nextRuns ?? {})
  const tally: Tally = {}
  let spared = 0
  for (const phase of phases) {
    tally[phase] = Math.max(0, (counts[phase] ?? 0) - (leftOut[phase] ?? 0))
    spared += leftOut[phase] ?? 0
  }
  if (action !== 'retry' && tally.available !== undefined) tally.available += queue.unread ?? 0
  return { tally, spared }
}

export function purgedOf(tally: Tally, phases: readonly Phase[]): Purged {
  const {
    available = 0,
    running = 0,
    retrying = 0,
    blocked = 0,
    scheduled = 0,
    dead = 0,
    completed = 0,
  } = tally
  return {
    jobs: available + running + retrying + blocked,
    scheduled,
    dead,
    ...(phases.includes('completed') && { completed }),
  }
}

export function totalOf({ jobs, scheduled, dead, completed = 0 }: Purged): number {
  return jobs + scheduled + dead + completed
}

export function sumOfPurged(a: Purged, b: Purged): Purged {
  const completed =
    (a.completed ?? b.completed) === undefined ? {} : { completed: (a.completed ?? 0) + (b.completed ?? 0) }
  return { jobs: a.jobs + b.jobs, scheduled: a.scheduled + b.scheduled, dead: a.dead + b.dead, ...completed }
}
