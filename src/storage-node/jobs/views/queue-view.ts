// The counts and figures of a queue: what its leader has, and the events behind its cursor.

import { displayNameOf, isQueueOfBullmq } from 'dmq-wire/base/bullmq-names'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import type { JobSummary } from 'dmq-wire/rest/job-read-schemas'
import { olderCountsOf } from 'dmq-wire/rest/older-words'
import { figuresOf, phasesOf } from 'dmq-wire/rest/queue-counts'
import type { QueuePartition, QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import type { Summary } from '../../../shared/protocol/peers/leader-messages.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { CursorFacts } from '../../../shared/protocol/peers/subscription-messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { logOfQueue } from '../log/log-of-queue.ts'
import { sumOf } from '../subscription/cursor.ts'
import type { QueueJobs } from './queue-jobs.ts'

/** A leader that takes longer is left out. */
const LEADER_MS_MAX = 2_000

const NO_RECORDS = {
  available: 0,
  running: 0,
  waiting: 0,
  blocked: 0,
  dying: 0,
  unfinished: 0,
  longestLine: null,
  isLeaderFull: false,
  letterFault: null,
} as const

type LeaderFacts = Pick<QueueRow, 'schedule'> & { readonly summary: Summary | null }

/** It counts the jobs first, so an event that becomes one meanwhile may be counted twice, and never not at all. */
export async function viewOfQueue(queue: QueueJobs): Promise<QueueView> {
  const { name, rules, topicName, access } = queue
  const { schedule, summary } = await leaderFactsOf(queue)
  const { ofStatuses, workers = [], cursor, ...tracked } = summary ?? {}
  const ofLog = { schedule, ...(summary && { tracked: tracked as JobSummary, ofStatuses: ofStatuses! }) }
  const partitions = await partitionsOf(queue, cursor)
  const phases = phasesOf(ofLog)
  const figures = figuresOf(partitions, ofLog)
  const isBullmq = isQueueOfBullmq(name, rules)
  const readable =
    cursor?.stoppedBy === null ? (figures.unread ?? 0) - sumOf(cursor.parked) + cursor.parkedStartable : 0
  const coordinator = access.peers.coordinatorOf(name)
  return {
    name,
    displayName: isBullmq ? displayNameOf(name) : name,
    isBullmq,
    coordinator: typeof coordinator === 'number' ? coordinator : -1,
    isCoordinatorFull: false,
    partitions,
    workers: workers
      .map(([worker, running]) => ({ name: worker, protocol: 'http' as const, running }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    ...figures,
    isComplete: figures.isComplete && summary !== null,
    isPaused: rules.isPaused,
    letterTopic: rules.letterTopic,
    ...ofLog,
    phases,
    ...olderCountsOf(phases, figures),
    ...(cursor && {
      subscription: {
        replaying: sumOf(cursor.replaying),
        parked: sumOf(cursor.parked),
        parkedBlocked: cursor.parkedBlocked,
        stoppedBy: cursor.stoppedBy,
        fault: cursor.fault,
      },
    }),
    ...(rules.usualDead > 0 && { usualDead: rules.usualDead }),
    startable:
      figures.heldUntil === null && ofStatuses?.direct?.diskFault === undefined
        ? startableOf(rules, phases.available + readable, phases.running, summary?.windowMax)
        : 0,
    settings: settingsOf(rules, topicName === queueLogNameOf(name), ofStatuses?.deadMs),
  }
}

export async function leaderFactsOf({ access: { broker }, name }: QueueJobs): Promise<LeaderFacts> {
  const { image } = broker.clusterView
  const log = image.topic(queueLogNameOf(name))
  if (log === undefined || scheduleTargetOf(log) !== name) return { schedule: null, summary: null }
  const asking = broker.peerClient.ask(image.partition(log.rows[0]!).leader, messages.showSchedule, {
    topicId: log.id,
    id: null,
    limit: 0,
  })
  const shown = (await within(asking, timeoutOf(broker.clock, LEADER_MS_MAX), broker.clock, null))?.schedule
  const summary: Summary | null = logOfQueue(image, name) && JSON.parse(shown?.tracked ?? 'null')
  if (shown == null || summary === null)
    return {
      schedule: {
        topic: log.name,
        count: null,
        nextDueAt: null,
        lateMs: 0,
        fault: shown?.fault ?? null,
        refused: 0,
      },
      summary: null,
    }
  const { count, delayedRecords, nextDueAt, lateMs, fault, repeating, nextRunAt, paused, takenIds, isFull } =
    shown
  const schedule = {
    topic: log.name,
    count: count - delayedRecords,
    ...(delayedRecords > 0 && { delayedRecords }),
    nextDueAt: count === 0 ? null : nextDueAt,
    lateMs,
    fault,
    refused: shown.refused.length,
    repeating,
    nextRunAt: nextRunAt < 0 ? null : nextRunAt,
    paused,
    skipping: [...shown.skipping],
    ...(shown.stopped.length > 0 && { stopped: [...shown.stopped] }),
    takenIds,
    isFull,
  }
  return { schedule, summary }
}

/** Without a cursor nothing is known of them. The log of a queue without a topic stands in for that, and has no events. */
async function partitionsOf(
  { access: { broker }, name, topicName }: QueueJobs,
  cursor: CursorFacts | undefined,
): Promise<QueuePartition[]> {
  const { peerClient, clusterView, clock } = broker
  const topic = clusterView.image.topic(topicName)
  if (topic === undefined) return []
  const hasEvents = topicName !== queueLogNameOf(name)
  const asked = Array.from(topic.rows, (_, partition) => ({
    topicId: topic.id,
    partition,
    next: hasEvents ? (cursor?.next[partition] ?? 0) : -1,
  }))
  const asking = peerClient.askLeaders(hasEvents && cursor === undefined ? [] : asked, {
    message: messages.inspectEvents,
    requestOf: partitions => ({ partitions }),
    resultsOf: ({ partitions }) => partitions.map(one => one ?? UNKNOWN),
    ifDeleted: UNKNOWN,
    timeoutMs: 0,
    isPartial: true,
  })
  const logs = await within(asking, timeoutOf(clock, 2 * LEADER_MS_MAX), clock, [])
  return asked.map(({ partition, next }) => {
    const log = logs[partition] === UNKNOWN ? undefined : logs[partition]
    const parked = cursor?.parked[partition] ?? 0
    // Nothing reads the events of a key that is held. Until then each deleted offset may have been one of them.
    const gone = Math.min(parked, Math.max(0, (log?.start ?? 0) - (cursor?.parkedFrom[partition] ?? 0)))
    const unread = (log?.unread ?? 0) + (cursor?.replaying[partition] ?? 0) + parked - gone
    return {
      topic: topicName,
      partition,
      ...NO_RECORDS,
      unread,
      lag: unread,
      deleted:
        (cursor?.lost[partition] ?? 0) + gone + (hasEvents ? Math.max(0, (log?.start ?? 0) - next) : 0),
      oldestAvailableMs: log?.ageMs ?? 0,
      start: hasEvents && cursor === undefined ? null : Math.max(next, log?.start ?? 0),
      end: log?.end ?? null,
      unfinishedMax: READY_MAX,
      waitsForTransaction: log?.waitsForTransaction ?? false,
    }
  })
}

/** A rate counts with its burst. What is left of that at a moment would jump with each start. */
function startableOf(
  { isPaused, runningMax, locksMax, rate }: ShareRules,
  available: number,
  running: number,
  windowMax = available,
): number {
  return isPaused
    ? 0
    : Math.max(
        0,
        Math.min(available, (runningMax || locksMax) - running, rate?.burst ?? available, windowMax),
      )
}

function settingsOf(
  rules: ShareRules,
  hasNoTopic: boolean,
  deadMs: number | undefined,
): QueueView['settings'] {
  const { where, keyBy } = rules.subscription!
  return {
    attempts: rules.deliveriesMax,
    lockMs: rules.lockMs,
    locksMax: rules.locksMax,
    backoff: rules.backoff.mode,
    backoffMs: rules.backoff.firstMs,
    backoffMaxMs: rules.backoff.maxMs,
    order: rules.isOrdered ? 'key' : 'none',
    rate: rules.rate?.text ?? null,
    burst: rules.rate?.burst ?? null,
    maxRunning: rules.runningMax || null,
    maxRunningPerKey: rules.runningPerKey || null,
    fair: rules.isFair,
    ratePerKey: rules.ratePerKey?.text ?? null,
    maxJobsPerKey: rules.jobsPerKey || null,
    areLimitsPinned: rules.areLimitsPinned,
    track: true,
    direct: true,
    ...(hasNoTopic && { topic: false as const }),
    ...(where && { where }),
    ...(keyBy && { keyBy }),
    historyMax: rules.history.count,
    historyMs: rules.history.ms,
    ...(rules.dead.count > 0 && { deadMax: rules.dead.count }),
    ...(deadMs !== undefined && { deadMs }),
    ...(rules.isOrdered && { deadHoldsKey: rules.deadHoldsKey }),
  }
}
