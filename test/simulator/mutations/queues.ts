import { foundByTest, type Mutation } from './mutation.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  const edits = [{ file: `src/storage-node/${file}`, find, replace }]
  return { id: `queues: ${id}`, bugClass: 'JOBS', edits, brokers: 4, scenario: 'queues' }
}

const TAKE_OVER = 'test/queues/migration.cluster.test.ts'

/** Bugs of queues, at least one for each group of their invariants. */
export const QUEUES_BUGS: readonly Mutation[] = [
  mutation(
    'the result of a late worker overwrites that of its successor',
    'jobs/rules/status.ts',
    "return isAttempt(name, status.claim) && !isFinished(status) ? 'end' : 'lockLost'",
    "return status.claim !== undefined && !isFinished(status) ? 'end' : 'lockLost'",
  ),
  mutation(
    'a worker hears of a lock before it is committed',
    'jobs/workers/dispatch.ts',
    '(taken.jobs.length > 0 || clusterView.lacksController)',
    'clusterView.lacksController',
  ),
  mutation(
    'a lock ends after half of its time',
    'jobs/rules/lock-steps.ts',
    'until: now + ms,',
    'until: now + ms / 2,',
  ),
  mutation(
    'a backoff ends after half of its time',
    'jobs/rules/attempt-steps.ts',
    'now + (given.delayMs ?? usualMs)',
    'now + (given.delayMs ?? usualMs) / 2',
  ),
  mutation(
    'a job gets one attempt too many',
    'jobs/rules/attempt-steps.ts',
    'attempts >= (before.attemptsMax ?? rules.deliveriesMax)',
    'attempts > (before.attemptsMax ?? rules.deliveriesMax)',
  ),
  mutation(
    'one job too many runs',
    'jobs/rules/limits.ts',
    'Math.max(0, slotsOf(rules) - running)',
    'Math.max(0, slotsOf(rules) + 1 - running)',
  ),
  foundByTest(
    TAKE_OVER,
    mutation(
      'the take-over from a share group passes over the records that the group has not finished',
      'jobs/migration/share-side.ts',
      'listedEnd: offsets[request.max] ?? Math.max(next, from),\n    records',
      'listedEnd: Math.max(next, from),\n    records',
    ),
  ),
  mutation(
    'a dead letter that was refused is given up',
    'jobs/outbox/dead-letters.ts',
    'if (this.error !== null) return RETRY_MS',
    'this.error = null',
  ),
  mutation(
    'a retry gets another run id',
    'jobs/store/job-record.ts',
    'value: runIdOfJob(status)',
    'value: runIdOfJob(status).repeat(status.attempts + 1)',
  ),
  mutation(
    'a new leader counts the events from the beginning',
    'jobs/store/counters.ts',
    'return { ...stored, eras:',
    'return { ...stored, lastEvents: 0, eras:',
  ),
  mutation(
    'a worker that knows no undecided receipts takes them for confirmed',
    'rest-api/queues/acknowledge.ts',
    'throw notConfirmed(group)\n    if (ends === UNKNOWN)',
    'void 0\n    if (ends === UNKNOWN)',
  ),
  mutation(
    'a suspect shares its last attempt with others',
    'attempts/suspects.ts',
    'failed >= rules.deliveriesMax - 1) return 1',
    'failed >= rules.deliveriesMax - 1) return 8',
  ),
  mutation(
    'a run begins while the last one is unfinished',
    'jobs/repeating/repeat-rules.ts',
    "state.overlap === 'allow' ||",
    'true ||',
  ),
  mutation(
    'the window of a unique job ends after half of its time',
    'jobs/store/changes/reservations.ts',
    'transaction.now + reservesMs :',
    'transaction.now + reservesMs / 2 :',
  ),
  mutation(
    'a delivery does not count towards the rate',
    'attempts/rate-limit.ts',
    '1_000 * now) + intervalUs)',
    '1_000 * now) + intervalUs / 4)',
  ),
]
