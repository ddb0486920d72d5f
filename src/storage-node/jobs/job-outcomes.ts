import { isQueueOfBullmq } from '../../shared/base/bullmq-names.ts'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { configNumber } from '../../shared/metadata/topic-config.ts'
import { listRepeats } from '../../shared/protocol/peers/messages.ts'
import type { Outcomes } from '../../shared/protocol/rest/one-job-schemas.ts'
import type { RepeatList } from '../../shared/protocol/rest/schedule-schemas.ts'
import type { AnyJob } from '../../shared/protocol/rest/tracked-as-found.ts'
import { runIdIn } from '../delivery/job-store/job-id.ts'
import type { ScheduleFacts } from '../delivery/operators/schedule-side.ts'
import { runIdOfRun } from '../delivery/schedule/run-id.ts'
import { isAt, isDirect, type Position } from '../queues/tracked/attempt.ts'
import { rangesFrom } from '../topics/records-from.ts'
import type { TopicRecord } from '../topics/topic-record.ts'
import { SKEW_MS, searchDead } from './dead/dead-jobs.ts'
import { type Letter, type LetterTest, letterIn } from './dead/letter.ts'
import { served } from './faults.ts'
import type { RecordAccess } from './record-access.ts'
import { newLookup, type OpenQueue, onlyTopicOf, type QueueTopics } from './source.ts'

type Outcome = Pick<Outcomes['jobs'][number], 'outcome' | 'reason'>

/** `runIds`: of the jobs that have no status any more. */
type Known = { readonly outcomes: Map<Position, Outcome>; readonly runIds: Map<Position, string> }

const AT_ONCE = 8
const REPEATS_AT_ONCE = 1_000
const UNFINISHED: Outcome = { outcome: 'unfinished', reason: null }
const NOT_KNOWN: Outcome = { outcome: 'unknown', reason: null }

/** Tells how the jobs that began with these records have ended. It looks in the order in which jobs move. */
export async function outcomesOf(
  open: OpenQueue,
  positions: readonly Position[],
  since: number,
): Promise<Outcomes['jobs']> {
  const { access, topics } = open
  if (topics.isDirect) return outcomesAtLeader(open, positions)
  const known: Known = { outcomes: new Map(), runIds: new Map() }
  const { outcomes, runIds } = known
  const { direct } = await lookAtRecords(open, positions, known)
  const left = (): Position[] => positions.filter(one => !outcomes.has(one))

  const { reasons, isWhole } = await deathsOf(access, topics, left(), runIds, since)
  // The job has no status. If it has died, its dead letter may not be written yet, and a worker of BullMQ writes none.
  const rules = shareRulesOf(access.broker.clusterView.image.cluster, topics.queue)
  const mayLackLetter = (direct?.dyingJobs.length ?? 0) > 0 || isQueueOfBullmq(topics.queue, rules)
  for (const position of left()) {
    const reason = reasons.get(position) ?? null
    const outcome = reason !== null ? 'dead' : isWhole && !mayLackLetter ? 'done' : 'unknown'
    outcomes.set(position, { outcome, reason })
  }
  return positions.map(position => ({ ...position, ...outcomes.get(position)! }))
}

async function lookAtRecords(
  { topics, sources: { topic, statuses } }: OpenQueue,
  positions: readonly Position[],
  { outcomes, runIds }: Known,
): Promise<ScheduleFacts> {
  for (const [i, isOpen] of (await topic.areUnfinished(positions)).entries())
    if (isOpen) outcomes.set(positions[i]!, UNFINISHED)
  const facts = await statuses.count()
  const left = facts.tracked === undefined ? [] : positions.filter(one => !outcomes.has(one))
  await inParallel(left, AT_ONCE, async position => {
    const isThere = onlyTopicOf(topics).rows[position.partition] !== undefined
    const [done] = isThere ? await topic.findDone(position, newLookup()) : []
    const found = done && (await statuses.ofRecord(done.job))
    // Without its record, nothing tells which status or dead letter is that of the job.
    if (done === undefined) outcomes.set(position, NOT_KNOWN)
    else if (found === undefined) runIds.set(position, runIdIn(done.job.record!.headers, position))
    else outcomes.set(position, outcomeOf(found.job))
  })
  return facts
}

/** In a queue with a subscription a position is that of an event, or names the run of a repeating job. */
async function outcomesAtLeader(
  { access, topics, sources: { statuses } }: OpenQueue,
  positions: readonly Position[],
): Promise<Outcomes['jobs']> {
  const { cursor, ofStatuses } = await statuses.facts()
  const rules = shareRulesOf(access.node.image.cluster, topics.queue)
  const mayDropDead =
    rules.dead.count > 0 || ofStatuses?.deadMs !== undefined || isQueueOfBullmq(topics.queue, rules)
  const runs =
    topics.schedule !== null && positions.some(isDirect)
      ? await recentRuns(access, topics.schedule)
      : undefined

  async function outcomeAt(position: Position): Promise<Outcome> {
    const { partition, offset } = position
    const runId = runs?.get(offset)
    if (isDirect(position) ? runId === undefined : cursor?.next[partition] === undefined) return NOT_KNOWN
    if (!isDirect(position) && offset >= cursor!.next[partition]!) return UNFINISHED
    const [found] = await (isDirect(position) ? statuses.ofRun(runId!) : statuses.ofEvent(position))
    if (found !== undefined) return outcomeOf(found.job)
    return mayDropDead ? NOT_KNOWN : { outcome: 'done', reason: null }
  }
  const outcomes = new Map<Position, Outcome>()
  await inParallel(
    positions,
    AT_ONCE,
    async position => void outcomes.set(position, await outcomeAt(position)),
  )
  return positions.map(position => ({ ...position, ...outcomes.get(position)! }))
}

/** Resolves with the run ids of the last runs of the repeating jobs, by the offsets of their positions. */
async function recentRuns({ peers }: RecordAccess, schedule: Topic): Promise<Map<number, string>> {
  const runs = new Map<number, string>()
  for (let after: number | null = -1; after !== null;) {
    const page: RepeatList = await served(
      schedule,
      peers.askSchedule(listRepeats, { topicId: schedule.id, after, limit: REPEATS_AT_ONCE }, found => found),
    )
    for (const { name, lastRuns = [] } of page.repeats)
      for (const { offset, dueAt } of lastRuns) runs.set(offset, runIdOfRun(name, dueAt))
    after = page.next
  }
  return runs
}

function outcomeOf({ phase, reason }: AnyJob): Outcome {
  if (phase === 'dead') return { outcome: 'dead', reason }
  return { outcome: phase === 'completed' ? 'done' : 'unfinished', reason: null }
}

/** One search of the dead-letter queue serves all. The dead letter of a tracked job has another position than its first record. */
async function deathsOf(
  records: RecordAccess,
  topics: QueueTopics,
  positions: readonly Position[],
  runIds: ReadonlyMap<Position, string>,
  since: number,
): Promise<{ readonly reasons: ReadonlyMap<Position, string>; readonly isWhole: boolean }> {
  const { queue, letters } = topics
  const reasons = new Map<Position, string>()
  if (letters === null || positions.length === 0) return { reasons, isWhole: true }
  const { name } = onlyTopicOf(topics)
  const jobsOf = (letter: Letter, { headers }: Pick<TopicRecord, 'headers'>): Position[] => {
    const runId = runIdIn(headers, letter)
    return letter.topic === (isDirect(letter) ? queue : name)
      ? positions.filter(one => isAt(one, letter) || runIds.get(one) === runId)
      : []
  }
  const isWanted: LetterTest = (letter, record) => jobsOf(letter, record).length > 0
  const search = await searchDead(records, { queue, letterTopic: letters.name, isWanted })
  for await (const record of search.read(() => since - SKEW_MS)) {
    const letter = letterIn(queue, record.headers)!
    for (const job of jobsOf(letter, record)) if (!reasons.has(job)) reasons.set(job, letter.reason)
  }
  return { reasons, isWhole: search.backTo === null || search.backTo < since - SKEW_MS }
}

/** Resolves with the time before which retention may have deleted dead letters; null: it has deleted none. */
export async function lettersKnownSince(
  { broker, client }: RecordAccess,
  letters: Topic | null,
): Promise<number | null> {
  if (letters === null) return null
  const { image, brokerId } = broker.clusterView
  const retentionMs = configNumber(image.configOf(letters, brokerId), 'retention.ms')
  const ranges = await rangesFrom(client, letters.name, [...letters.rows.keys()], { kind: 'earliest' })
  const hasDeleted = retentionMs >= 0 && ranges.some(({ start }) => start > 0)
  return hasDeleted ? Math.floor(broker.expiryClock.epoch() - retentionMs) : null
}
