// Which jobs a purge, a bulk retry or a bulk removal takes. Its leader selects them once, and judges each when it comes to it.

import type { Boundary, Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { NEXT_RUN } from '../../../shared/protocol/rest/status-limits.ts'
import { isCancelled, isFinished, type Status } from '../rules/status.ts'

/** `waitsForKey`: for a job that could run otherwise. */
export function phaseOfStatus(status: Status, waitsForKey: boolean): Phase {
  switch (status.list) {
    case 'delayed':
      return status.starts > 0 ? 'retrying' : 'scheduled'
    case 'blocked':
    case 'completed':
      return status.list
    case 'active':
      return 'running'
    case 'failed':
      return 'dead'
    default:
      return waitsForKey ? 'blocked' : 'available'
  }
}

/** New data moves `dataAt` too. So a job without a serial counts as old if it has a revision: to take a new one is allowed, and to leave an old one is not. */
export function wasThereAt({ serial, dataAt, revision }: Status, { offset, sequence }: Boundary): boolean {
  return serial === undefined ? dataAt < offset || revision > 0 : serial <= sequence
}

/** `spared`: a job scheduler of BullMQ would end without this job; in a retry, it is cancelled. */
export type Verdict = 'taken' | 'spared' | 'left'

/** Judges a job by all but the filter of a change. */
export function verdictOn(
  status: Status,
  phase: Phase,
  { action, phases }: Wanted,
  boundary: Boundary,
): Verdict {
  if (!phases.includes(phase) || !wasThereAt(status, boundary)) return 'left'
  if (action === 'retry' && isCancelled(status)) return 'spared'
  // A job that has failed again since its retry would be retried for ever.
  if (action === 'retry') return Math.abs(status.turn) <= boundary.sequence ? 'taken' : 'left'
  return !isFinished(status) && status.fields?.[NEXT_RUN] ? 'spared' : 'taken'
}
