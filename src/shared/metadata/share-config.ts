import type { ClusterRow } from './cluster-row.ts'
import { type ConfigRule, OTHER_TOPIC } from './config-rule.ts'
import { TOPICS_ARE_QUEUES } from './features.ts'

const since = TOPICS_ARE_QUEUES
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

export const LOCK_MS_MIN = 1_000
export const LOCK_MS_MAX = 12 * HOUR_MS
export const SESSION_MS_MAX = 60_000
export const BACKOFF_MS_MAX = DAY_MS

/** The durations of ISO 8601 that Java's `Duration` reads, without signs. */
const DURATION = String.raw`P(?=\d|T\d)(?:(\d{1,9})D)?(?:T(?=\d)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?`
const OFFSET_RESET = new RegExp(`^(?:earliest|latest|by_duration:${DURATION})$`, 'i')

function integer(min: number, max: number, usual: number): ConfigRule {
  return { type: 'integer', min, max, default: `${usual}`, since }
}

/** The first choice is the default. */
function choice(...choices: string[]): ConfigRule {
  return { type: 'choice', choices, default: choices[0]!, since }
}

/** Configs of a share group: Kafka's, some with wider ranges, and those that begin with `dmq.`. */
export const SHARE_CONFIG = {
  'dmq.share.order': choice('none', 'key'),
  'dmq.share.paused': choice('false', 'true'),
  'errors.deadletterqueue.copy.record.enable': choice('false', 'true'),
  'errors.deadletterqueue.topic.name': { ...OTHER_TOPIC, since },
  'share.assignment.interval.ms': integer(0, 15_000, 1_000),
  'share.auto.offset.reset': {
    type: 'pattern',
    pattern: OFFSET_RESET,
    expected: 'latest, earliest, or by_duration: with a duration such as PT1H',
    default: 'latest',
    since,
  },
  'share.delivery.count.limit': integer(1, 1_000, 5),
  'share.heartbeat.interval.ms': integer(5_000, 15_000, 5_000),
  'share.isolation.level': choice('read_uncommitted', 'read_committed'),
  'share.partition.max.record.locks': integer(1, 10_000, 2_000),
  'share.record.lock.duration.ms': integer(LOCK_MS_MIN, LOCK_MS_MAX, 30_000),
  'share.release.backoff.max.ms': integer(0, BACKOFF_MS_MAX, 60_000),
  'share.release.backoff.mode': choice('off', 'fixed', 'exponential'),
  'share.release.backoff.ms': integer(0, BACKOFF_MS_MAX, 2_000),
  'share.renew.acknowledge.enable': choice('true', 'false'),
  'share.session.timeout.ms': integer(45_000, SESSION_MS_MAX, 45_000),
} as const satisfies Record<string, ConfigRule>

export type Backoff = {
  readonly mode: 'off' | 'fixed' | 'exponential'
  readonly firstMs: number
  readonly maxMs: number
}

/** The configs of a share group, parsed. */
export type ShareRules = {
  /** Where the group begins in a partition that is new to it. A number: with the records of the last so many milliseconds. */
  readonly startsAt: 'earliest' | 'latest' | number
  readonly readsCommitted: boolean
  readonly lockMs: number
  readonly locksMax: number
  readonly mayRenew: boolean
  readonly deliveriesMax: number
  readonly backoff: Backoff
  readonly isOrdered: boolean
  readonly isPaused: boolean
  /** Null: a record that dies is dropped. */
  readonly letterTopic: string | null
  readonly copiesRecords: boolean
  readonly sessionMs: number
  readonly heartbeatMs: number
}

export function shareRulesFrom(config: Readonly<Record<string, string>>): ShareRules {
  const text = (name: keyof typeof SHARE_CONFIG): string => config[name] ?? SHARE_CONFIG[name].default
  return {
    startsAt: startIn(text('share.auto.offset.reset')),
    readsCommitted: text('share.isolation.level') === 'read_committed',
    lockMs: Number(text('share.record.lock.duration.ms')),
    locksMax: Number(text('share.partition.max.record.locks')),
    mayRenew: text('share.renew.acknowledge.enable') === 'true',
    deliveriesMax: Number(text('share.delivery.count.limit')),
    backoff: {
      mode: text('share.release.backoff.mode') as Backoff['mode'],
      firstMs: Number(text('share.release.backoff.ms')),
      maxMs: Number(text('share.release.backoff.max.ms')),
    },
    isOrdered: text('dmq.share.order') === 'key',
    isPaused: text('dmq.share.paused') === 'true',
    letterTopic: text('errors.deadletterqueue.topic.name') || null,
    copiesRecords: text('errors.deadletterqueue.copy.record.enable') === 'true',
    sessionMs: Number(text('share.session.timeout.ms')),
    heartbeatMs: Number(text('share.heartbeat.interval.ms')),
  }
}

function startIn(text: string): ShareRules['startsAt'] {
  const word = text.toLowerCase()
  if (word === 'earliest' || word === 'latest') return word
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = OFFSET_RESET.exec(text)!
  return Math.round(+days * DAY_MS + +hours * HOUR_MS + +minutes * 60_000 + +seconds * 1_000)
}

const DEFAULTS = shareRulesFrom({})
/** The configs of all groups are one list, which each change replaces. Each list is parsed once. */
const PARSED = new WeakMap<object, ReadonlyMap<string, ShareRules>>()

const REDRIVE_PREFIX = '__redrive.'
/** A letter must not get lost however often a redrive is killed, and those that a redrive passes over stay locked until its end. */
const OF_REDRIVES: ShareRules = {
  ...DEFAULTS,
  startsAt: 'earliest',
  deliveriesMax: 2 ** 30,
  locksMax: 2 ** 30,
}

/** Returns the share group that reads the dead letters of a queue. What it has not finished is not redriven yet. */
export function redriveGroupOf(queue: string): string {
  return `${REDRIVE_PREFIX}${queue}`
}

/** Null: the group is none of those. */
export function queueOfRedrive(group: string): string | null {
  return isRedriveGroup(group) ? group.slice(REDRIVE_PREFIX.length) : null
}

export function isRedriveGroup(group: string): boolean {
  return group.startsWith(REDRIVE_PREFIX)
}

export function shareRulesOf({ ownConfigs }: ClusterRow, group: string): ShareRules {
  if (isRedriveGroup(group)) return OF_REDRIVES
  if (ownConfigs === undefined) return DEFAULTS
  let all = PARSED.get(ownConfigs)
  if (all === undefined) {
    const groups = ownConfigs.filter(({ kind }) => kind === 'group')
    all = new Map(groups.map(({ name, config }) => [name, shareRulesFrom(config)]))
    PARSED.set(ownConfigs, all)
  }
  return all.get(group) ?? DEFAULTS
}
