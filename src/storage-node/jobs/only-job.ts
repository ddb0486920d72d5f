import { DmqError } from '../../shared/base/errors.ts'
import { timeText } from '../../shared/base/time-text.ts'
import { olderStateOf } from '../../shared/protocol/rest/older-words.ts'
import type { WhichJob } from '../../shared/protocol/rest/one-job-schemas.ts'
import { olderRecordsText } from '../../shared/protocol/rest/queue-counts.ts'
import type { Found, FoundWithLookup } from './source.ts'
import { FOUND_MAX } from './source.ts'

/** Returns the one job that a command means, or throws an error that says why there is none. */
export function onlyJobOf(
  { all, searchedBackTo, mayHaveMissed }: FoundWithLookup,
  { id, runId, partition = 0, offset }: WhichJob,
  queue: string,
): Found {
  // An id may be used again, so a job that is done says nothing of an older one.
  const isUndecided = mayHaveMissed && all.every(({ job }) => job.phase === 'done')
  if (all.length === 1 && !isUndecided) return all[0]!
  const name =
    runId !== undefined
      ? `with the run id ${JSON.stringify(runId.slice(0, 200))}`
      : id === undefined
        ? `at ${partition}:${offset}`
        : `with the id ${JSON.stringify(id.slice(0, 200))}`
  if (isUndecided)
    throw new DmqError(
      'SEARCH_INCOMPLETE',
      `the queue ${queue} has no unfinished or dead job ${name} since ${timeText(searchedBackTo!)}. ${olderRecordsText(id)}. Nothing was done`,
    )
  if (all.length === 0)
    throw new DmqError(
      'UNKNOWN_JOB',
      `the queue ${queue} has no ${searchedBackTo === null ? '' : 'unfinished or dead '}job ${name}`,
    )
  const jobs = all.map(({ job }) => ({
    state: olderStateOf(job),
    partition: job.partition,
    offset: job.offset,
    ...(job.runId !== undefined && { runId: job.runId }),
  }))
  const listed = all.map(({ job: { phase, runId, partition, offset } }) =>
    runId !== undefined
      ? `${JSON.stringify(runId)} is ${phase}`
      : offset === null
        ? 'one is scheduled'
        : `${partition}:${offset} is ${phase}`,
  )
  throw new DmqError(
    'AMBIGUOUS_JOB',
    `the queue ${queue} has ${all.length < FOUND_MAX ? all.length : 'many'} jobs ${name}: ${listed.join(', ')}. Name one by its ${all.some(({ job }) => job.runId !== undefined) ? 'run id, with --run or { runId }' : 'partition and offset; a scheduled one can be cancelled or rescheduled'}`,
    { jobs },
  )
}
