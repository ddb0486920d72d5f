// Programs in JavaScript may give anything, and an option with a misspelt name would be as good as none.

import { inspect, types } from 'node:util'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { KEY_LIMITS } from 'dmq-wire/base/queue-ranges'
import { mapSettings, QUEUE_SETTINGS } from 'dmq-wire/base/queue-settings'
import { ruleOf, type ValueRule, wholeIn } from 'dmq-wire/base/setting-rules'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import { PHASES, STATE_FILTERS } from 'dmq-wire/rest/job-phases'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { invalid } from './errors.ts'
import type {
  BatchOptions,
  ConnectOptions,
  EventOptions,
  JobFilter,
  JobRetryOptions,
  KeyFilter,
  KeySettings,
  NewChild,
  NewEvent,
  PublishOptions,
  PurgeOptions,
  QueueOptions,
  QueueSettings,
  RepeatOptions,
  ReplayOptions,
  RetryOptions,
  SendOptions,
  SignalOptions,
  SignalWaitOptions,
  StopOptions,
  TlsOptions,
  WaitOptions,
  When,
  WorkOptions,
} from './types.ts'

type Rule = ValueRule & {
  readonly isSecret?: true
  /** Leaving it out takes more jobs, so `undefined`, as from a field that a request lacks, is refused. */
  readonly selects?: true
}
type Shape<T> = { readonly [Key in keyof T]-?: Rule }

/** Node fires a longer timer at once. */
const TIMER_MS_MAX = 2 ** 31 - 1

const isText = (value: unknown): value is string => typeof value === 'string'
const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const ANY: Rule = { expected: 'anything', fits: () => true }
const TEXT: Rule = { expected: 'a text', fits: isText }
const NAME: Rule = { expected: 'a text that is not empty', fits: value => isText(value) && value !== '' }
const FUNCTION: Rule = { expected: 'a function', fits: value => typeof value === 'function' }
const BOOLEAN: Rule = { expected: 'true or false', fits: value => typeof value === 'boolean' }
const SIGNAL: Rule = { expected: 'an AbortSignal', fits: value => isObject(value) && 'aborted' in value }
const PEM: Rule = {
  expected: 'the contents of a PEM file, as readFileSync returns them, and not its path',
  fits: value => (isText(value) ? value.includes('-----BEGIN') : ArrayBuffer.isView(value)),
  isSecret: true,
}
const DELAY = {
  delayMs: { expected: 'a number of milliseconds', fits: Number.isFinite },
  delay: { expected: "a text such as '90s' or '3d'; give a number as delayMs", fits: isText },
}
const WHEN = { ...DELAY, at: ANY }
const HEADERS: Rule = {
  expected: 'texts by name',
  fits: value => isObject(value) && !(Symbol.iterator in value) && Object.values(value).every(isText),
}
const isTime = (value: unknown): boolean => types.isDate(value) && !Number.isNaN(value.getTime())
const FROM: Rule = {
  expected: "'earliest', 'latest', a time ago such as '7d', a Date, or { group: 'name' }",
  fits: value => isText(value) || isTime(value) || (isObject(value) && Object.keys(value).join() === 'group'),
}
const PLACE: Rule = {
  expected: "a Date, a time ago such as '2h', 'earliest', or offsets by partition such as { 0: 17 }",
  fits: value =>
    isText(value) ||
    (types.isDate(value)
      ? isTime(value)
      : isObject(value) && Object.values(value).every(Number.isSafeInteger)),
}
const QUEUE = {
  parse: FUNCTION,
  format: oneOf('json', 'text', 'bytes'),
  topic: {
    expected: `${NAME.expected}, or false`,
    fits: (value: unknown) => value === false || NAME.fits(value),
  },
  lossyJson: BOOLEAN,
  track: BOOLEAN,
} satisfies Shape<QueueOptions<unknown>>

function oneOf(...words: string[]): Rule {
  return { expected: `one of ${words.join(', ')}`, fits: value => words.includes(value as string) }
}

const selector = (rule: Rule): Rule => ({ ...rule, selects: true })

const BACKOFF = ruleOf(QUEUE_SETTINGS.backoff)
const KEEP: Rule = {
  expected: '{ count, ms }, with one or both as whole numbers',
  fits: value =>
    isObject(value) &&
    Object.entries(value).every(
      ([name, one]) =>
        ['count', 'ms'].includes(name) && (one === undefined || (Number.isSafeInteger(one) && one >= 0)),
    ),
}

export const CHILDREN: Rule = {
  expected: 'a list of { queue, value, ... }',
  fits: value => typeof value === 'object' && Symbol.iterator in (value ?? {}),
}

const CONNECT = {
  urls: {
    expected: "one or more addresses, such as 'http://127.0.0.1:9091'",
    fits: value => isText(value) || (Array.isArray(value) && value.every(isText)),
  },
  user: NAME,
  password: { ...TEXT, isSecret: true },
  token: {
    expected: 'a text, or a function that returns one',
    fits: value => isText(value) || FUNCTION.fits(value),
    isSecret: true,
  },
  tls: { expected: '{ ca, cert, key }', fits: isObject, isSecret: true },
  timeoutMs: wholeIn(1, TIMER_MS_MAX),
  stream: BOOLEAN,
  allowCleartextLogin: BOOLEAN,
} satisfies Shape<ConnectOptions>

const OF_JOB = {
  key: TEXT,
  id: NAME,
  unique: { expected: "a time such as '24h', or 'untilDone'", fits: isText },
  headers: HEADERS,
  ...WHEN,
  name: {
    expected: 'a text of up to 1,000 characters',
    fits: value => isText(value) && value.length <= 1_000,
  },
  priority: wholeIn(0, STATUS_LIMITS.priority),
  attempts: wholeIn(1, STATUS_LIMITS.attempts),
  backoff: { ...BACKOFF, expected: `${BACKOFF.expected}; give its time as backoffMs` },
  backoffMs: wholeIn(0, DELAY_MS_MAX),
  backoffMaxMs: wholeIn(0, DELAY_MS_MAX),
  keepCompleted: KEEP,
  keepFailed: KEEP,
  children: CHILDREN,
} satisfies Record<string, Rule>

const WORK = {
  concurrency: wholeIn(1, 100_000),
  prefetch: wholeIn(0, 10_000),
  timeoutMs: wholeIn(1, TIMER_MS_MAX),
  lockMs: wholeIn(1_000, 12 * 3_600_000),
  name: NAME,
  signal: SIGNAL,
  onError: FUNCTION,
} satisfies Shape<WorkOptions>

const SCHEMA: Rule = {
  expected: "'latest', or the id of a schema",
  fits: value => value === 'latest' || wholeIn(0, 2 ** 31 - 1).fits(value),
}

const SHAPES = {
  connect: CONNECT,
  dmqBackend: {
    ...CONNECT,
    newQueues: {
      expected: 'an object such as { fair, replicationFactor, historyMax }',
      fits: isObject,
    },
  },
  newQueues: {
    direct: {
      expected: "true or 'ifNew'",
      fits: (value: unknown) => typeof value === 'boolean' || value === 'ifNew',
    },
    ...mapSettings('isForBullmq', ruleOf),
  },
  moveFromRedis: { from: ANY, to: ANY, dryRun: BOOLEAN },
  tls: { ca: PEM, cert: PEM, key: PEM } satisfies Shape<TlsOptions>,
  queue: QUEUE,
  createQueue: {
    direct: BOOLEAN,
    from: FROM,
    topicConfig: { ...HEADERS, expected: "texts by name, such as { 'retention.ms': '86400000' }" },
    ...mapSettings('about', ruleOf),
    ...QUEUE,
  } satisfies Shape<QueueSettings & QueueOptions<unknown>>,
  repeat: {
    cron: { expected: "a pattern such as '30 2 * * *'", fits: isText },
    zone: { expected: "a name such as 'Europe/Berlin'", fits: isText },
    every: { expected: "a text such as '5m'; give a number as everyMs", fits: isText },
    everyMs: DELAY.delayMs,
    overlap: oneOf('skip', 'allow'),
    key: TEXT,
    headers: HEADERS,
  } satisfies Shape<RepeatOptions>,
  jobs: {
    state: selector(oneOf(...STATE_FILTERS)),
    name: selector(NAME),
    key: selector(TEXT),
    reason: selector(NAME),
    search: selector(NAME),
    where: selector(NAME),
    after: { expected: 'the `next` of a page', fits: value => value === null || NAME.fits(value) },
    limit: wholeIn(1, 1_000),
  } satisfies Shape<JobFilter>,
  purge: {
    state: selector(oneOf(...PHASES, 'delayed', 'active', 'failed')),
    key: selector(TEXT),
  } satisfies Shape<PurgeOptions>,
  keys: {
    by: oneOf('largest', 'oldest', 'failures', 'full', 'settings'),
    search: selector(TEXT),
    limit: wholeIn(1, 1_000),
  } satisfies Shape<KeyFilter>,
  setKey: {
    isPaused: BOOLEAN,
    weight: wholeIn(1, KEY_LIMITS.weight),
    maxRunning: wholeIn(0, KEY_LIMITS.maxRunning),
    rate: ruleOf(QUEUE_SETTINGS.rate),
    maxJobs: wholeIn(0, KEY_LIMITS.maxJobs),
    resets: BOOLEAN,
  } satisfies Shape<KeySettings>,
  result: { signal: SIGNAL } satisfies Shape<WaitOptions>,
  events: {
    after: {
      expected: "the cursor of an event, or '0'",
      fits: value => isText(value) && /^\d{1,15}(-\d{1,6})?$/.test(value),
    },
    signal: SIGNAL,
  } satisfies Shape<EventOptions>,
  send: { ...OF_JOB, onDuplicate: FUNCTION, signal: SIGNAL, track: BOOLEAN } satisfies Shape<SendOptions>,
  'a child': {
    queue: {
      expected: 'a queue, or its name',
      fits: value => NAME.fits(isObject(value) ? (value as { name?: unknown }).name : value),
    },
    value: ANY,
    ifFailed: oneOf('failParent', 'wait', 'ignore', 'runParent'),
    ...OF_JOB,
  } satisfies Shape<NewChild>,
  publish: { key: TEXT, headers: HEADERS, signal: SIGNAL } satisfies Shape<PublishOptions>,
  replay: { from: selector(PLACE), to: selector(PLACE) } satisfies Shape<ReplayOptions>,
  sendMany: { signal: SIGNAL },
  reschedule: WHEN satisfies Shape<When>,
  work: WORK,
  workBatch: { ...WORK, size: wholeIn(1, JOBS_MAX), wait: ANY } satisfies Shape<BatchOptions>,
  waitForSignal: { timeout: ANY, step: ANY } satisfies Shape<SignalWaitOptions>,
  sendSignal: { keep: ANY } satisfies Shape<SignalOptions>,
  'an event': {
    key: ANY,
    value: ANY,
    headers: HEADERS,
    format: QUEUE.format,
    schema: SCHEMA,
    keySchema: SCHEMA,
    message: { expected: 'the name of a message', fits: value => isText(value) && value.length <= 1_000 },
  } satisfies Shape<NewEvent>,
  retry: { resetsSteps: BOOLEAN } satisfies Shape<JobRetryOptions>,
  watch: { signal: SIGNAL } satisfies Shape<WaitOptions>,
  stop: { graceMs: wholeIn(0, TIMER_MS_MAX) } satisfies Shape<StopOptions>,
  Retry: {
    ...DELAY,
    counts: BOOLEAN,
    holdsQueue: BOOLEAN,
    holdsKey: BOOLEAN,
    resetsSteps: BOOLEAN,
    cause: ANY,
  } satisfies Shape<RetryOptions>,
}

/** Returns the options of a call if they have its shape. Otherwise throws an error that says what is wrong. */
export function checked<T extends object>(call: keyof typeof SHAPES, options: T): T {
  const shape: Readonly<Record<string, Rule>> = SHAPES[call]
  if (!isObject(options))
    throw invalid(`the options of ${call} are { ${Object.keys(shape).join(', ')} }; got ${kindOf(options)}`)
  for (const [name, given] of Object.entries(options)) {
    if (!Object.hasOwn(shape, name))
      throw invalid(
        `${call} has no option ${shown(name)}; it has ${Object.keys(shape).join(', ')}${call === 'send' ? sendAdvice(name) : name === 'limiter' ? LIMITER_ADVICE : ''}`,
      )
    const { fits, expected, isSecret, selects } = shape[name]!
    if (given === undefined && selects)
      throw invalid(`${name} is undefined; expected ${expected}. If it is not to select, leave it out`)
    if (given !== undefined && !fits(given))
      throw invalid(`${name} is ${isSecret ? kindOf(given) : shown(given)}; expected ${expected}`)
  }
  return options
}

const LIMITER_ADVICE = '. A rate belongs to the queue: dmq queue create NAME --rate 100/1m'

/** For the habits of BullMQ's users. */
function sendAdvice(option: string): string {
  if (option.startsWith('removeOn'))
    return '. For that there are keepCompleted and keepFailed: { keepCompleted: { count: 100 } }'
  if (['jobId', 'deduplication'].includes(option))
    return ". To drop duplicates: { id: 'receipt-17', unique: 'untilDone' }"
  if (option === 'repeat') return ". For that there is repeat(name, value, { cron: '30 2 * * *' })"
  return ''
}

export function checkedName(what: string, name: string): string {
  if (NAME.fits(name)) return name
  throw invalid(`${what} is ${shown(name)}; expected ${NAME.expected}`)
}

export function checkedKey(key: string): string {
  if (TEXT.fits(key)) return key
  throw invalid(`the key is ${shown(key)}; expected ${TEXT.expected}`)
}

function kindOf(value: unknown): string {
  return value == null ? `${value}` : Array.isArray(value) ? 'a list' : `of type ${typeof value}`
}

export function shown(value: unknown): string {
  return inspect(value, { depth: 1, maxStringLength: 100, maxArrayLength: 5, breakLength: 1_000 })
}
