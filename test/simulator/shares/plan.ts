import { RETENTION_WAITS_FOR } from '../../../src/shared/metadata/topic-config.ts'
import type { Chance } from '../../harness/chance.ts'
import { COMPACTED } from '../brokers/operator.ts'
import { limitConfigOf } from '../invariants/limits.ts'

/** Each is a topic, and the share group that reads it. */
export const SHARED = 'shared'
export const THROTTLED = 'throttled'
export const LETTERS = 'dlq.all'

export type GroupRules = {
  readonly isOrdered: boolean
  readonly deliveriesMax: number
  readonly locksMax: number
  readonly lockMs: number
  readonly backoffMs: number
}

/** Plan for the share groups of a run. Its limits are so small that a few consumers reach them. */
export type SharePlan = {
  readonly rules: GroupRules
  readonly partitions: number
  readonly cleanup: Readonly<Record<string, string>>
  /** Set when the cleanup may delete records that are not finished. */
  readonly losesRecords: boolean
  readonly keys: number
  /** Consumers for each partition. */
  readonly members: number
  readonly thinkMs: number
  readonly resets: boolean
  readonly pauses: boolean
  /** The topic for letters is created this long after the work has begun. */
  readonly lettersAfterMs: number
  /** Of the group with limits. With 1 it is ordered by key. */
  readonly runningPerKey: number
}

const WAITING = { 'retention.ms': '1', [RETENTION_WAITS_FOR]: SHARED }

export function drawSharePlan(chance: Chance): SharePlan {
  const losesRecords = chance.happens(0.25)
  return {
    rules: {
      isOrdered: chance.happens(0.4),
      deliveriesMax: chance.pick([1, 2, 3, 3, 5]),
      locksMax: chance.pick([3, 20, 2_000]),
      lockMs: chance.pick([1_000, 4_000]),
      backoffMs: chance.pick([0, 1_500, 5_000]),
    },
    partitions: chance.between(1, 3),
    cleanup: chance.pick<SharePlan['cleanup']>(
      losesRecords ? [{ ...WAITING, 'retention.bytes': '1500' }, COMPACTED] : [{}, WAITING],
    ),
    losesRecords,
    keys: chance.pick([2, 8]),
    members: chance.between(1, 3),
    thinkMs: chance.pick([20, 60]),
    resets: chance.happens(0.3),
    pauses: chance.happens(0.3),
    lettersAfterMs: chance.pick([0, 0, 8_000]),
    runningPerKey: chance.pick([1, 2, 2]),
  }
}

export function groupConfigOf(rules: GroupRules): Record<string, string> {
  return {
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'share.delivery.count.limit': `${rules.deliveriesMax}`,
    'share.partition.max.record.locks': `${rules.locksMax}`,
    'share.record.lock.duration.ms': `${rules.lockMs}`,
    'share.release.backoff.mode': 'fixed',
    'share.release.backoff.ms': `${rules.backoffMs}`,
    'dmq.share.order': rules.isOrdered ? 'key' : 'none',
    'errors.deadletterqueue.topic.name': LETTERS,
    'errors.deadletterqueue.copy.record.enable': 'true',
  }
}

/** The group with limits. None of its records dies. */
export function throttledOf({ runningPerKey }: SharePlan) {
  const isOrdered = runningPerKey === 1
  const rules = { isOrdered, deliveriesMax: 1_000, locksMax: 2_000, lockMs: 4_000, backoffMs: 300 }
  const limits = { perSecond: 10, burst: 3, runningMax: 3, runningPerKey }
  return { rules, limits, config: { ...groupConfigOf(rules), ...limitConfigOf(limits) } }
}
