import { inspect, types } from 'node:util'
import { mapSettings } from 'dmq-wire/base/queue-settings'
import { type ValueRule as Rule, ruleOf } from 'dmq-wire/base/setting-rules'
import type {
  AclOptions,
  AdvanceOptions,
  ClusterOptions,
  Failure,
  NewRecord,
  QueueOptions,
  RecordsQuery,
  ResetOptions,
  SecurityOptions,
  TopicOptions,
  UserOptions,
  Within,
} from './types.ts'

type Shape<T> = { readonly [Key in keyof T]-?: Rule }

const isText = (value: unknown): boolean => typeof value === 'string'
const isContent = (value: unknown): boolean => value === null || isText(value) || types.isUint8Array(value)
const isWhole = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0

const TEXT: Rule = { expected: 'a text', fits: isText }
const CONTENT: Rule = { expected: 'a text, bytes or null', fits: isContent }
const WHOLE: Rule = { expected: 'a whole number', fits: isWhole }
const MS: Rule = {
  expected: 'a number of milliseconds',
  fits: value => Number.isFinite(value) && (value as number) >= 0,
}
const NAMES: Rule = {
  expected: 'a list of names',
  fits: value => Array.isArray(value) && value.every(isText),
}
const FLAG: Rule = { expected: 'true or false', fits: value => typeof value === 'boolean' }
const TEXTS = named('texts', isText)
const HOST: Rule = {
  expected: 'a name or an address, without a port',
  fits: value => isText(value) && /^([\w.-]+|[\da-f.]*:[\da-f.]*:[\da-f:.]*)$/i.test(value as string),
}
const HEADERS: Rule = {
  expected: 'texts or bytes by name, or a list of { name, value }',
  fits: value =>
    Array.isArray(value)
      ? value.every(one => isText(one?.name) && isContent(one.value))
      : named('', isContent).fits(value),
}
const DROP = oneOf('before', 'after')

/** Shapes of what a test may give. Programs in JavaScript may give anything, and a wrong name would be as good as none. */
const SHAPES = {
  cluster: {
    brokers: {
      expected: 'a whole number from 1 to 9',
      fits: value => isWhole(value) && inRange(value, 1, 9),
    },
    topics: named('numbers of partitions, or options', value => isWhole(value) || isObject(value)),
    queues: named('options, such as {},', isObject),
    controllers: { expected: '1, 3 or 5', fits: value => [1, 3, 5].includes(value as number) },
    config: TEXTS,
    host: HOST,
    advertisedHost: HOST,
    from: { expected: 'the folder of a backup', fits: value => typeof value === 'string' },
    security: { expected: '{ users }', fits: isObject },
  } satisfies Shape<ClusterOptions>,
  security: { users: named('options', isObject) } satisfies Shape<SecurityOptions>,
  user: {
    password: TEXT,
    produce: NAMES,
    consume: NAMES,
    send: NAMES,
    work: NAMES,
    manage: NAMES,
    watch: NAMES,
    groups: NAMES,
    transactionalIds: NAMES,
    roles: {
      expected: 'a list of admin, operator and viewer',
      fits: value =>
        Array.isArray(value) && value.every(role => ['admin', 'operator', 'viewer'].includes(role)),
    },
    acls: { expected: 'a list of rules', fits: Array.isArray },
  } satisfies Shape<UserOptions>,
  rule: {
    operation: TEXT,
    topic: TEXT,
    group: TEXT,
    transactionalId: TEXT,
    cluster: FLAG,
    deny: FLAG,
  } satisfies Shape<AclOptions>,
  topic: { partitions: WHOLE, replicas: WHOLE, config: TEXTS } satisfies Shape<TopicOptions>,
  queue: {
    topic: { expected: 'a text, or false', fits: value => isText(value) || value === false },
    from: {
      expected: "a text such as 'latest', or { group }",
      fits: value => isText(value) || isObject(value),
    },
    ...mapSettings('about', ruleOf),
    track: FLAG,
    direct: FLAG,
    config: TEXTS,
  } satisfies Shape<QueueOptions>,
  record: {
    key: CONTENT,
    value: CONTENT,
    headers: HEADERS,
    partition: WHOLE,
    timestamp: WHOLE,
  } satisfies Shape<NewRecord>,
  failure: {
    topic: TEXT,
    clientId: TEXT,
    times: WHOLE,
    delayMs: MS,
    error: TEXT,
    drop: DROP,
  } satisfies Shape<Failure>,
  query: { atLeast: WHOLE, withinMs: MS, decode: FLAG } satisfies Shape<RecordsQuery>,
  assignment: { members: WHOLE, withinMs: MS } satisfies Shape<Within & { members?: number }>,
  reset: { keepTopics: FLAG } satisfies Shape<ResetOptions>,
  wait: { withinMs: MS } satisfies Shape<Within>,
  time: { ms: MS },
  leap: { endLocks: FLAG } satisfies Shape<AdvanceOptions>,
  'query of letters': { atLeast: WHOLE, withinMs: MS },
}

/** Returns the value if it has the shape. Otherwise throws an error that says what is wrong, and what there is. */
export function checked<T extends object>(name: keyof typeof SHAPES, value: T): T {
  const shape: Readonly<Record<string, Rule>> = SHAPES[name]
  const keys = Object.keys(shape).join(', ')
  if (!isObject(value)) throw new Error(`a ${name} is { ${keys} }; this is none: ${shown(value)}`)
  for (const [key, given] of Object.entries(value)) {
    if (!Object.hasOwn(shape, key)) throw new Error(`a ${name} has no ${shown(key)}; it has ${keys}`)
    const { fits, expected } = shape[key]!
    if (given !== undefined && !fits(given))
      throw new Error(`${key} is ${shown(given)}; expected ${expected}`)
  }
  return value
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !types.isUint8Array(value)
}

function named(values: string, fits: (value: unknown) => boolean): Rule {
  return { expected: `${values} by name`, fits: value => isObject(value) && Object.values(value).every(fits) }
}

function oneOf(...words: string[]): Rule {
  const expected = words.map(word => `'${word}'`).join(' or ')
  return { expected, fits: value => words.includes(value as string) }
}

function inRange(value: unknown, min: number, max: number): boolean {
  return (value as number) >= min && (value as number) <= max
}

function shown(value: unknown): string {
  return inspect(value, { depth: 1, breakLength: Number.POSITIVE_INFINITY, maxStringLength: 100 })
}
