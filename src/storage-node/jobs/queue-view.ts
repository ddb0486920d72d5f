import { displayNameOf, isQueueOfBullmq } from '../../shared/base/bullmq-names.ts'
import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { DyingJobs } from '../../shared/protocol/peers/queue-messages.ts'
import type { DirectFacts } from '../../shared/protocol/peers/tracked-messages.ts'
import { INTAKE_WORKER } from '../../shared/protocol/rest/job-limits.ts'
import { phaseCountsOf, totalsOf } from '../../shared/protocol/rest/queue-counts.ts'
import type { QueueView } from '../../shared/protocol/rest/queue-view-schemas.ts'
import type { ScheduleFacts } from '../delivery/operators/schedule-side.ts'
import type { LetterFacts } from './sources/letter-source.ts'
import type { TopicFacts } from './sources/topic-source.ts'

export type Counted = {
  readonly topic: TopicFacts
  readonly schedule: ScheduleFacts
  /** Null: they are not known now. */
  readonly letters: LetterFacts | null
}

/** Joins the counts of the sources. */
export function queueViewOf(
  name: string,
  rules: ShareRules,
  { topic: { dyingJobs = [], ...topic }, schedule: { direct, ...schedule }, letters }: Counted,
): QueueView {
  const isBullmq = isQueueOfBullmq(name, rules)
  // A failed job of BullMQ has only its status, so without those the dead letters tell nothing.
  const isDeadKnown = letters !== null && !(isBullmq && schedule.schedule?.count === null)
  const view = {
    name,
    displayName: isBullmq ? displayNameOf(name) : name,
    isBullmq,
    ...topic,
    workers: workersOf(topic.workers, direct?.workers ?? []),
    ...totalsOf(topic.partitions, schedule),
    isPaused: rules.isPaused,
    letterTopic: rules.letterTopic,
    ...schedule,
    dead: isDeadKnown ? letters.count + (schedule.ofStatuses?.dead ?? 0) : null,
    lettersOfDying: letters?.ofDying ?? 0,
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
      historyMax: rules.history.count,
      historyMs: rules.history.ms,
    },
  }
  return { ...view, phases: phaseCountsOf(view) }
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
  const others = ofTopic.filter(({ name }) => name !== INTAKE_WORKER)
  if (direct.length === 0) return others
  const all = new Map(others.map(one => [`${one.protocol} ${one.name}`, one]))
  for (const [name, running] of direct)
    all.set(`http ${name}`, {
      name,
      protocol: 'http',
      running: running + (all.get(`http ${name}`)?.running ?? 0),
    })
  return [...all.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
}
