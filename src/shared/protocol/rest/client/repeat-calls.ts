/** What the library, the command line and the console do alike with repeating jobs. */

import { commandLine } from '../../../base/command-line.ts'
import type { RepeatView } from '../schedule-schemas.ts'
import { RequestFailed } from './request-failed.ts'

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
