// The settings of a queue. The REST body, the flags, the checks of the libraries, their types and the reference all follow from this table.
// After a change, `npm run reference` writes the types and the pages.

import { KEY_LIMITS } from './queue-ranges.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const KEPT_MS_MAX = 3_650 * DAY_MS

export type Range = readonly [min: number, max: number]

type Form =
  /** A duration is in milliseconds, and a size in bytes. */
  | { readonly kind: 'count' | 'duration' | 'size'; readonly range: Range }
  | { readonly kind: 'choice'; readonly choices: readonly string[] }
  /** `argument`: what the help calls its value. */
  | { readonly kind: 'text'; readonly argument: string; readonly lengthMax: number; readonly example: string }
  /** `ifOff`: what false means. */
  | { readonly kind: 'boolean'; readonly ifOff: string }

export type Setting = Form & {
  /** It begins in lower case, and has no full stop. So does `usual`. */
  readonly about: string
  /** What a new queue has without it. */
  readonly usual: string
  readonly flag: string
  /** The config of the group in which it is stored. Left out: it belongs to the queue's topics. */
  readonly config?: string
  /** True: its flag refuses a number without a unit. Whoever meant days would lose jobs. */
  readonly needsUnit?: true
  /** True: `dmq queue limit` changes it too, and a pin keeps it. */
  readonly isLimit?: true
  /** True: `newQueues` of BullMQ's backend has it. BullMQ has options of its own for most others. */
  readonly isForBullmq?: true
}

const RATE = { kind: 'text', argument: 'jobs/time', lengthMax: 100 } as const

export const QUEUE_SETTINGS = {
  where: {
    about: 'only the events that match become jobs',
    usual: 'empty, which takes all',
    kind: 'text',
    argument: 'comparisons',
    lengthMax: 1_000,
    example: 'type = "uploaded"',
    flag: '--where',
    config: 'dmq.share.where',
  },
  keyBy: {
    about: "the field of an event's or a job's value that is the key of its job",
    usual: "empty, which takes the record's key",
    kind: 'text',
    argument: 'field',
    lengthMax: 1_000,
    example: 'customer.id',
    flag: '--key-by',
    config: 'dmq.share.key.by',
  },
  partitions: {
    about: 'the partitions of a new topic',
    usual: 'num.partitions of the cluster',
    kind: 'count',
    range: [1, 10_000],
    flag: '-p, --partitions',
  },
  replicationFactor: {
    about: 'the replicas of new topics',
    usual: '3, or as many as the cluster has hosts',
    kind: 'count',
    range: [1, 30],
    flag: '-r, --replication-factor',
    isForBullmq: true,
  },
  attempts: {
    about: 'the attempts of a job before it is dead',
    usual: '20',
    kind: 'count',
    range: [1, 1_000],
    flag: '--attempts',
    config: 'share.delivery.count.limit',
  },
  lockMs: {
    about:
      'the lock duration (visibility timeout): a job is redelivered if its worker is silent for this long',
    usual: '30 s',
    kind: 'duration',
    range: [1_000, 12 * HOUR_MS],
    flag: '--lock',
    config: 'share.record.lock.duration.ms',
  },
  backoff: {
    about: 'how the retry delay grows',
    usual: 'exponential',
    kind: 'choice',
    choices: ['off', 'fixed', 'exponential'],
    flag: '--backoff',
    config: 'share.release.backoff.mode',
  },
  backoffMs: {
    about: 'the first retry delay',
    usual: '2 s',
    kind: 'duration',
    range: [0, DAY_MS],
    flag: '--backoff-first',
    config: 'share.release.backoff.ms',
  },
  backoffMaxMs: {
    about: 'the longest retry delay',
    usual: '5 min, and no less than the first',
    kind: 'duration',
    range: [0, DAY_MS],
    flag: '--backoff-max',
    config: 'share.release.backoff.max.ms',
  },
  order: {
    about: 'with key, the jobs of one key run one after the other',
    usual: 'none',
    kind: 'choice',
    choices: ['none', 'key'],
    flag: '--order',
    config: 'dmq.share.order',
  },
  fair: {
    about: "keys share the workers' slots, so that the backlog of one does not hold up the others",
    ifOff: 'jobs begin in their order, whatever their keys',
    usual: 'off',
    kind: 'boolean',
    flag: '--fair',
    config: 'dmq.share.fair',
    isForBullmq: true,
  },
  rate: {
    about: 'the rate limit of all workers together',
    usual: 'empty, which is no limit',
    ...RATE,
    example: '100/1m',
    flag: '--rate',
    config: 'dmq.share.rate',
    isLimit: true,
  },
  burst: {
    about: 'how many jobs of the rate may begin at once after a pause',
    usual: '0, which is as many as the rate allows in 100 ms, and at least one',
    kind: 'count',
    range: [0, 1_000_000],
    flag: '--burst',
    config: 'dmq.share.rate.burst',
    isLimit: true,
  },
  maxRunning: {
    about: 'global concurrency: the most jobs that run at a time, in all workers together',
    usual: '0, which is no limit',
    kind: 'count',
    range: [0, 10_000],
    flag: '--max-running',
    config: 'dmq.share.max.running',
    isLimit: true,
  },
  maxRunningPerKey: {
    about: 'the most jobs with one key that run at a time',
    usual: '0, which is no limit',
    kind: 'count',
    range: [0, KEY_LIMITS.maxRunning],
    flag: '--max-running-per-key',
    config: 'dmq.share.max.running.per.key',
    isLimit: true,
    isForBullmq: true,
  },
  ratePerKey: {
    about: 'the rate limit of each key',
    usual: 'empty, which is no limit',
    ...RATE,
    example: '10/s',
    flag: '--rate-per-key',
    config: 'dmq.share.rate.per.key',
    isLimit: true,
    isForBullmq: true,
  },
  maxJobsPerKey: {
    about: 'the most unfinished jobs with one key. A further one is refused with KEY_IS_FULL',
    usual: '0, which is no limit',
    kind: 'count',
    range: [0, KEY_LIMITS.maxJobs],
    flag: '--max-jobs-per-key',
    config: 'dmq.share.max.jobs.per.key',
    isLimit: true,
    isForBullmq: true,
  },
  historyMax: {
    about: 'how many completed jobs are kept, beside those of BullMQ with a chosen jobId',
    usual: '100,000',
    kind: 'count',
    range: [0, 10_000_000],
    flag: '--history-max',
    config: 'dmq.share.history.max',
    isForBullmq: true,
  },
  historyMs: {
    about: 'how long a completed job is kept. Each stays for a minute at least',
    usual: '7 days',
    kind: 'duration',
    range: [0, KEPT_MS_MAX],
    flag: '--history',
    needsUnit: true,
    config: 'dmq.share.history.ms',
    isForBullmq: true,
  },
  deadMax: {
    about: 'how many dead jobs are kept',
    usual: '0, which keeps all',
    kind: 'count',
    range: [0, 1_000_000_000],
    flag: '--dead-max',
    config: 'dmq.share.dead.max',
    isForBullmq: true,
  },
  deadMs: {
    about: 'how long a dead job is kept',
    usual: '0, which keeps it until it is retried or removed',
    kind: 'duration',
    range: [0, KEPT_MS_MAX],
    flag: '--dead-age',
    needsUnit: true,
    config: 'dmq.share.dead.ms',
    isForBullmq: true,
  },
  deadHoldsKey: {
    about: 'under order by key, no job begins behind a dead one with its key',
    ifOff: 'the later jobs of a key run although one is dead',
    usual: 'on',
    kind: 'boolean',
    flag: '--dead-holds-key',
    config: 'dmq.share.dead.holds.key',
  },
  usualDead: {
    about: 'up to this number of dead jobs raise no alert, and are no finding',
    usual: '0',
    kind: 'count',
    range: [0, 1_000_000_000],
    flag: '--usual-dead',
    config: 'dmq.share.dead.usual',
    isForBullmq: true,
  },
  jobBytesMax: {
    about:
      "the size of the largest job or result, up to 8 MiB. It raises max.message.bytes of the queue's topics, and is never lowered",
    usual: 'about 1 MiB',
    kind: 'size',
    range: [1, 8 * 1024 * 1024],
    flag: '--job-size',
    isForBullmq: true,
  },
} as const satisfies Record<string, Setting>

type Table = typeof QUEUE_SETTINGS
export type SettingName = keyof Table
/** The names of the settings that have this field. */
export type NamesWith<Field extends keyof Setting> = {
  [Name in SettingName]: Field extends keyof Table[Name] ? Name : never
}[SettingName]

export type SettingValue<Name extends SettingName> = Table[Name] extends { readonly range: Range }
  ? number
  : Table[Name] extends { readonly choices: readonly (infer Choice)[] }
    ? Choice
    : Table[Name] extends { readonly kind: 'boolean' }
      ? boolean
      : string

/** Returns a value for each setting that has this field, by its name. Every setting has `about`. */
export function mapSettings<Field extends keyof Setting, Value>(
  field: Field,
  map: (setting: Setting, name: SettingName) => Value,
): Record<NamesWith<Field>, Value> {
  const entries = (Object.entries(QUEUE_SETTINGS) as [SettingName, Setting][])
    .filter(([, setting]) => field in setting)
    .map(([name, setting]) => [name, map(setting, name)])
  return Object.fromEntries(entries)
}

/** Returns what a setting does, with an example if it is a text. */
export function purposeOf(setting: Setting): string {
  return setting.kind === 'text' ? `${setting.about}, such as ${setting.example}` : setting.about
}

export const [LOCK_MS_MIN, LOCK_MS_MAX] = QUEUE_SETTINGS.lockMs.range
export const [, BACKOFF_MS_MAX] = QUEUE_SETTINGS.backoffMaxMs.range
