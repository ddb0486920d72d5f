// Which jobs a purge, a bulk retry or a bulk removal takes. Its leader selects them once, and judges each when it comes to it.

import { lastSetbackOf } from 'dmq-wire/rest/found-job'
import { PHASES_OF, type Phase } from 'dmq-wire/rest/job-phases'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import type { Boundary, Shown, Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import { parseGeneration } from '../log/run-id.ts'
import { isCancelled, isFinished, isRetrying, isRunnable, originOf, type Status } from '../rules/status.ts'

/** `waitsForKey`: for a job that could run otherwise. */
export function phaseOfStatus(status: Status, waitsForKey: boolean): Phase {
  switch (status.list) {
    case 'delayed':
      return isRetrying(status) ? 'retrying' : 'scheduled'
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

/** True for a job that was an unread event when the count was shown. Generations follow the time. */
function wasUnreadAt(status: Status, { at, events }: Shown): boolean {
  const origin = originOf(status)
  if (origin === undefined || parseGeneration(status.runId ?? '') > at) return false
  return origin.offset < (events?.ends[origin.partition] ?? 0)
}

/** Returns when a job has last come into the state that it has, as far as its status tells. */
function changedAt(status: Status): number {
  // A replay makes its jobs available as it reads their events.
  const isFreshEvent = status.origin !== undefined && status.starts === 0 && status.failures === undefined
  const dueAt = isRunnable(status) && !isFreshEvent ? (status.availableAt ?? 0) : 0
  return Math.max(dueAt, lastSetbackOf(status)?.at ?? 0, status.startedAt ?? 0, status.finishedAt ?? 0)
}

/** False: the job may have come to match since the count was shown, by a new state or a new reason. */
function hasMatchedSince(status: Status, { phases, filter = {} }: Wanted, { at }: Shown): boolean {
  const failedAt = lastSetbackOf(status)?.at ?? 0
  if ((filter.reason ?? filter.reasonGroup ?? filter.search) !== undefined && failedAt > at) return false
  if (!PHASES_OF.unfinished.every(one => phases.includes(one))) return changedAt(status) <= at
  // Between the unfinished states jobs move all the time. Who takes all of those means such a job too, but none that was dead.
  if (isFinished(status)) return status.finishedAt <= at || phases.includes('completed')
  return phases.includes('dead') || !mayHaveBeenDead(status, at)
}

/** A retry counts the attempts again, and keeps the failures. It was done by the first failure that counts, at the latest. */
function mayHaveBeenDead({ failures = [], attempts, availableAt = 0 }: Status, at: number): boolean {
  if (failures.length <= attempts) return false
  return (attempts === 0 ? availableAt : failures.at(-attempts)!.at) > at
}

function wasCounted(status: Status, wanted: Wanted, boundary: Boundary): boolean {
  const { shown } = boundary
  if (shown === undefined) return wasThereAt(status, boundary)
  return (
    (wasThereAt(status, boundary) || wasUnreadAt(status, shown)) && hasMatchedSince(status, wanted, shown)
  )
}

/** `spared`: a job scheduler of BullMQ would end without this job; in a retry, it is cancelled. */
export type Verdict = 'taken' | 'spared' | 'left'

/** Judges a job by all but the filter of a change. */
export function verdictOn(status: Status, phase: Phase, wanted: Wanted, boundary: Boundary): Verdict {
  const { action, phases } = wanted
  if (!phases.includes(phase) || !wasCounted(status, wanted, boundary)) return 'left'
  if (action === 'retry' && isCancelled(status)) return 'spared'
  if (action === 'retry' && status.wait?.signal !== undefined) return 'left'
  // A job that has failed again since its retry would be retried for ever.
  if (action === 'retry') return Math.abs(status.turn) <= boundary.sequence ? 'taken' : 'left'
  return !isFinished(status) && status.fields?.[NEXT_RUN] ? 'spared' : 'taken'
}
