import { RETENTION_WAITS_FOR } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { COMPACTED } from '../brokers/operator.ts'

/** A topic, and the queue on it. */
export const JOBS = 'jobs'
export const SCHEDULE = 'jobs.scheduled'
export const LETTERS = 'dlq.all'
export const TRACKED = 'tracked'
export const TRACKED_LETTERS = 'dlq.tracked'

/** Plan for the queues of a run. Its limits are so small that a few workers reach them. */
export type QueuePlan = {
  readonly partitions: number
  readonly cleanup: Readonly<Record<string, string>>
  /** Set when the cleanup may delete jobs that are not finished. */
  readonly losesJobs: boolean
  readonly isOrdered: boolean
  readonly keys: number
  readonly deliveriesMax: number
  readonly locksMax: number
  readonly lockMs: number
  readonly backoffMs: number
  readonly workers: number
  /** Share consumers for each partition. */
  readonly members: number
  readonly thinkMs: number
  readonly resets: boolean
  readonly redrives: boolean
  readonly pauses: boolean
  /** The topic for letters is created this long after the work has begun. */
  readonly lettersAfterMs: number
  readonly trackedPartitions: number
  /** Whether the operator also purges and resets the queue of tracked jobs. */
  readonly purgesTracked: boolean
  /** When the queue of tracked jobs is direct. */
  readonly direct: 'never' | 'always' | 'later'
}

const WAITING = { 'retention.ms': '1', [RETENTION_WAITS_FOR]: JOBS }

export function drawQueuePlan(chance: Chance): QueuePlan {
  const losesJobs = chance.happens(0.25)
  return {
    partitions: chance.between(1, 3),
    cleanup: chance.pick<QueuePlan['cleanup']>(
      losesJobs ? [{ ...WAITING, 'retention.bytes': '1500' }, COMPACTED] : [{}, WAITING],
    ),
    losesJobs,
    isOrdered: chance.happens(0.4),
    keys: chance.pick([2, 8]),
    deliveriesMax: chance.pick([1, 2, 3, 3, 5]),
    locksMax: chance.pick([3, 20, 2_000]),
    lockMs: chance.pick([1_000, 4_000]),
    backoffMs: chance.pick([0, 1_500, 5_000]),
    workers: chance.between(3, 8),
    members: chance.between(0, 1),
    thinkMs: chance.pick([20, 60]),
    resets: chance.happens(0.3),
    redrives: chance.happens(0.6),
    pauses: chance.happens(0.3),
    lettersAfterMs: chance.pick([0, 0, 8_000]),
    trackedPartitions: chance.pick([1, 2, 6]),
    purgesTracked: chance.happens(0.5),
    direct: chance.pick(['never', chance.pick(['later', 'later', 'always'] as const)]),
  }
}

export function groupConfigOf(plan: QueuePlan): Record<string, string> {
  return {
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'share.delivery.count.limit': `${plan.deliveriesMax}`,
    'share.partition.max.record.locks': `${plan.locksMax}`,
    'share.record.lock.duration.ms': `${plan.lockMs}`,
    'share.release.backoff.mode': 'fixed',
    'share.release.backoff.ms': `${plan.backoffMs}`,
    'dmq.share.order': plan.isOrdered ? 'key' : 'none',
    'errors.deadletterqueue.topic.name': LETTERS,
    'errors.deadletterqueue.copy.record.enable': 'true',
  }
}
