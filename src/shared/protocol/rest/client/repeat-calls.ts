/** What the library, the command line and the console do alike with repeating jobs. */

import { commandLine } from 'dmq-wire/base/command-line'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { RepeatView } from 'dmq-wire/rest/schedule-schemas'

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
