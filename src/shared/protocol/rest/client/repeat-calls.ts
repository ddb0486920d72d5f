/** What the library, the command line and the console do alike with repeating jobs. */

import { commandLine } from '../../../base/command-line.ts'
import type { Outcomes } from '../one-job-schemas.ts'
import type { RepeatView } from '../schedule-schemas.ts'
import { RequestFailed } from './request-failed.ts'

/** Queues on one topic share a schedule. A repeating job that 0.5 has stored belongs to all of them. */
export function isOfQueue(queue: string, repeat: Pick<RepeatView, 'queue'>): boolean {
  return (repeat.queue ?? queue) === queue
}

export function unknownRepeat(queue: string, name: string): RequestFailed {
  return new RequestFailed(
    'UNKNOWN_JOB',
    `${queue} has no repeating job ${JSON.stringify(name)}. List them with: ${commandLine('cron list', [queue])}`,
  )
}

/** Returns the query that asks how these runs have ended. */
export function outcomesQueryOf(runs: readonly NonNullable<RepeatView['lastRun']>[]): {
  jobs: string
  since: number
} {
  return {
    jobs: runs.map(({ partition, offset }) => `${partition}:${offset}`).join(','),
    since: Math.min(...runs.map(({ dueAt }) => dueAt)),
  }
}

/** A run whose dead letter may have expired is not called done. */
export function outcomeOfRun(
  { dueAt }: NonNullable<RepeatView['lastRun']>,
  { outcome }: Outcomes['jobs'][number],
  { knownSince }: Outcomes,
): Outcomes['jobs'][number]['outcome'] {
  return outcome === 'done' && dueAt < (knownSince ?? 0) ? 'unknown' : outcome
}
