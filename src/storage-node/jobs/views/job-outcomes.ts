import { isQueueOfBullmq } from 'dmq-wire/base/bullmq-names'
import { schedulerJobId } from 'dmq-wire/rest/bullmq-schedulers'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import type { FindJobQuery, Outcomes } from 'dmq-wire/rest/one-job-schemas'
import type { RepeatList } from 'dmq-wire/rest/schedule-schemas'
import { inParallel } from '../../../shared/base/in-parallel.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { listRepeats } from '../../../shared/protocol/peers/schedule-messages.ts'
import { runIdOfRun } from '../log/run-id.ts'
import type { Position } from '../rules/attempt.ts'
import { served } from './faults.ts'
import type { QueueJobs } from './queue-jobs.ts'
import { leaderFactsOf } from './queue-view.ts'
import type { RecordAccess } from './record-access.ts'

type Outcome = Pick<Outcomes['jobs'][number], 'outcome' | 'reason' | 'runId'>

const AT_ONCE = 8
const REPEATS_AT_ONCE = 1_000
const UNFINISHED: Outcome = { outcome: 'unfinished', reason: null }
const NOT_KNOWN: Outcome = { outcome: 'unknown', reason: null }

/** Tells how jobs have ended. A position is that of an event, or names the run of a repeating job. */
export async function outcomesOf(
  queue: QueueJobs,
  positions: readonly Position[],
): Promise<Outcomes['jobs']> {
  const { name, rules, access } = queue
  const { cursor, ofStatuses } = (await leaderFactsOf(queue)).summary ?? {}
  const mayDropDead = rules.dead.count > 0 || ofStatuses?.deadMs !== undefined || isQueueOfBullmq(name, rules)
  const isRun = ({ partition }: Position): boolean => partition === NO_PARTITION
  const runs = positions.some(isRun) ? await recentRuns(access, queue.log) : undefined

  async function outcomeAt(position: Position): Promise<Outcome> {
    const { partition, offset } = position
    const run = runs?.get(offset)
    if (isRun(position) ? run === undefined : cursor?.next[partition] === undefined) return NOT_KNOWN
    if (!isRun(position) && offset >= cursor!.next[partition]!) return UNFINISHED
    const [job] = await (isRun(position) ? queue.find(run!) : queue.findAt(position))
    if (job === undefined) return mayDropDead ? NOT_KNOWN : { outcome: 'done', reason: null }
    const named = isRun(position) && job.runId !== undefined && { runId: job.runId }
    if (job.phase === 'dead') return { outcome: 'dead', reason: job.reason, ...named }
    return { outcome: job.phase === 'completed' ? 'done' : 'unfinished', reason: null, ...named }
  }

  const outcomes = new Map<Position, Outcome>()
  await inParallel(
    positions,
    AT_ONCE,
    async position => void outcomes.set(position, await outcomeAt(position)),
  )
  return positions.map(position => ({ ...position, ...outcomes.get(position)! }))
}

/** Resolves with the names of the last runs of the repeating jobs, by the offsets of their positions. */
async function recentRuns({ peers }: RecordAccess, queueLog: Topic): Promise<Map<number, FindJobQuery>> {
  const runs = new Map<number, FindJobQuery>()
  for (let after: number | null = -1; after !== null;) {
    const page: RepeatList = await served(
      queueLog,
      peers.askSchedule(listRepeats, { topicId: queueLog.id, after, limit: REPEATS_AT_ONCE }, found => found),
    )
    for (const { name, isBullmq, lastRuns = [] } of page.repeats)
      for (const { offset, dueAt } of lastRuns)
        runs.set(offset, isBullmq ? { id: schedulerJobId(name, dueAt) } : { runId: runIdOfRun(name, dueAt) })
    after = page.next
  }
  return runs
}
