// Which jobs a purge, a bulk retry or a bulk removal takes. Its leader selects them once, and judges each when it comes to it.

import type { Boundary, Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { NEXT_RUN } from '../../../shared/protocol/rest/tracked-limits.ts'
import {
  hasDeadLetter,
  isCancelled,
  isFinished,
  isInBackoff,
  isInQueue,
  type Status,
} from '../../queues/tracked/status.ts'

/** `waitsForKey`: for a job that could run otherwise. */
export function phaseOfStatus(status: Status, now: number, waitsForKey: boolean): Phase {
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
      return isInBackoff(status, now) ? 'retrying' : waitsForKey ? 'blocked' : 'available'
  }
}

/** New data moves `dataAt` too. So a job without a serial counts as old if it has a revision: to take a new one is allowed, and to leave an old one is not. */
export function wasThereAt({ serial, dataAt, revision }: Status, { offset, sequence }: Boundary): boolean {
  return serial === undefined ? dataAt < offset || revision > 0 : serial <= sequence
}

/** `spared`: a job scheduler of BullMQ would end without this job; in a retry, it is cancelled. `uncounted`: the caller counts its record or its dead letter. */
export type Verdict = 'taken' | 'uncounted' | 'spared' | 'left'

export type Circumstances = { readonly boundary: Boundary; readonly hasLetterTopic: boolean }

/** Judges a job by all but the filter of a change. */
export function verdictOn(
  status: Status,
  phase: Phase,
  wanted: Wanted,
  { boundary, hasLetterTopic }: Circumstances,
): Verdict {
  const { action, phases, takesQueued, takesLettered, adoptedSince, droppedBefore } = wanted
  if (!phases.includes(phase) || !wasThereAt(status, boundary)) return 'left'
  if (isInQueue(status) && !takesQueued && adoptedSince === undefined) return 'left'
  if (action === 'retry' && isCancelled(status)) return 'spared'
  // A job that has failed again since its retry would be retried for ever.
  if (action === 'retry') return Math.abs(status.turn) <= boundary.sequence ? 'taken' : 'left'
  const hasLostRecord =
    isInQueue(status) && status.position.offset < (droppedBefore?.[status.position.partition] ?? 0)
  const wasJudged =
    adoptedSince !== undefined && (status.origin === undefined || status.dataAt < adoptedSince)
  if (wasJudged && !hasLostRecord) return 'left'
  if (!isFinished(status) && status.fields?.[NEXT_RUN]) return wasJudged ? 'left' : 'spared'
  return hasLostRecord || (takesLettered && hasLetterTopic && isLettered(status, wanted))
    ? 'uncounted'
    : 'taken'
}

/** True if the dead-letter queue has its letter, or will get that from the topic. */
export function isLettered(status: Status, { lettersSince = 0 }: Wanted): boolean {
  return (
    status.list === 'failed' &&
    hasDeadLetter(status) &&
    !status.isLetterDue &&
    status.finishedAt >= lettersSince
  )
}
