import { displayNameOf, isQueueOfBullmq } from '../../shared/base/bullmq-names.ts'
import { scheduleNameOf } from '../../shared/base/schedule-name.ts'
import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { DyingJobs } from '../../shared/protocol/peers/queue-messages.ts'
import type { DirectFacts } from '../../shared/protocol/peers/tracked-messages.ts'
import { olderCountsOf } from '../../shared/protocol/rest/older-words.ts'
import { figuresOf, sumOfCounts } from '../../shared/protocol/rest/queue-counts.ts'
import type { PhaseCounts, QueueView } from '../../shared/protocol/rest/queue-view-schemas.ts'
import type { ScheduleFacts } from '../delivery/operators/schedule-side.ts'
import { sumOf } from '../delivery/subscription/cursor.ts'
import type { Counted } from './source.ts'
import type { LetterFacts } from './sources/letter-source.ts'
import type { TopicFacts } from './sources/topic-source.ts'

type Sources = {
  readonly topic: Counted<TopicFacts>
  readonly schedule: Counted<ScheduleFacts>
  readonly letters: Counted<LetterFacts>
}

/** Adds up the counts of the sources. */
export function queueViewOf(name: string, rules: ShareRules, sources: Sources): QueueView {
  const { dyingJobs = [], ...topic } = sources.topic
  const { direct, cursor, leader: _, ...schedule } = sources.schedule
  const isBullmq = isQueueOfBullmq(name, rules)
  const phases = sumOfCounts(topic.phases, schedule.phases, sources.letters.phases)
  const figures = figuresOf(topic.partitions, schedule)
  const hasNoTopic = figures.topics.includes(scheduleNameOf(name)) && rules.isDirect
  const { deadMs } = schedule.ofStatuses ?? {}
  const readable = cursor?.stoppedBy === null ? (figures.unread ?? 0) : 0
  return {
    name,
    displayName: isBullmq ? displayNameOf(name) : name,
    isBullmq,
    ...topic,
    workers: workersOf(topic.workers, direct?.workers ?? []),
    ...figures,
    isPaused: rules.isPaused,
    letterTopic: rules.letterTopic,
    ...schedule,
    phases,
    ...olderCountsOf(phases, { ...figures, ...sources.letters }),
    ...(cursor && {
      subscription: { replaying: sumOf(cursor.replaying), stoppedBy: cursor.stoppedBy, fault: cursor.fault },
    }),
    ...(rules.usualDead > 0 && { usualDead: rules.usualDead }),
    startable:
      figures.heldUntil === null
        ? startableOf(
            rules,
            { ...phases, available: phases.available + readable },
            topic.partitions.length,
            schedule.tracked?.windowMax,
          )
        : 0,
    dyingWithoutLeader: dyingWithoutLeaderIn(topic.partitions, dyingJobs),
    settings: {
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
      track: rules.tracksAll,
      direct: rules.isDirect,
      ...(hasNoTopic && { topic: false as const }),
      ...(rules.subscription?.where && { where: rules.subscription.where }),
      ...(rules.subscription?.keyBy && { keyBy: rules.subscription.keyBy }),
      historyMax: rules.history.count,
      historyMs: rules.history.ms,
      ...(rules.dead.count > 0 && { deadMax: rules.dead.count }),
      ...(deadMs !== undefined && { deadMs }),
      ...(rules.isOrdered && rules.isDirect && { deadHoldsKey: rules.deadHoldsKey }),
    },
  }
}

/** A rate counts with its burst. What is left of that at a moment would jump with each start. */
function startableOf(
  { isPaused, isDirect, runningMax, locksMax, rate }: ShareRules,
  { available, running }: PhaseCounts,
  partitions: number,
  windowMax = available,
): number {
  const slots = runningMax || locksMax * (isDirect ? 1 : partitions)
  return isPaused ? 0 : Math.max(0, Math.min(available, slots - running, rate?.burst ?? available, windowMax))
}

/** A job whose last lock has ended counts as dying, but dies only when its partition has a leader. `dead`: those that have died. */
function dyingWithoutLeaderIn(partitions: QueueView['partitions'], dead: readonly DyingJobs[]): number {
  let count = 0
  for (const { topic, partition, dying } of partitions.filter(({ end }) => end === null)) {
    const { ranges = [] } = dead.find(one => one.topic === topic && one.partition === partition) ?? {}
    count += ranges.reduce((left, [first, end]) => left - (end - first), dying)
  }
  return count
}

/** A worker may run jobs of both kinds, just after its queue has become direct. */
function workersOf(ofTopic: QueueView['workers'], direct: DirectFacts['workers']): QueueView['workers'] {
  if (direct.length === 0) return ofTopic
  const all = new Map(ofTopic.map(one => [`${one.protocol} ${one.name}`, one]))
  for (const [name, running] of direct)
    all.set(`http ${name}`, {
      name,
      protocol: 'http',
      running: running + (all.get(`http ${name}`)?.running ?? 0),
    })
  return [...all.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
}
