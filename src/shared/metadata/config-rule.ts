import { CONFIGS_STAY_AS_GIVEN, TOPICS_TAKE_KAFKAS_VALUES } from './features.ts'
import { javaDouble, javaLong } from './java-numbers.ts'

/** Rule for the values of a config. Values are kept as strings. */
type Rule = {
  readonly default: string
  /** First level of `metadata.version` that has the config. Left out: level 1. */
  readonly since?: number
  /** Set if the config exists for single topics only, and not as a default for all brokers. */
  readonly isTopicOnly?: true
}
export type IntegerRule = Rule & {
  readonly type: 'integer'
  readonly min: number | bigint
  readonly max: number | bigint
}
type ShareRule = Rule & { readonly type: 'share' }
type ChoiceRule = Rule & {
  readonly type: 'choice'
  readonly choices: readonly string[]
  readonly list?: boolean
  /** Choices that only later levels of `metadata.version` take, each with the first of these. */
  readonly choicesSince?: Readonly<Record<string, number>>
}
/** Pairs of partition and broker, such as `0:101,1:102`, or `*` for all. */
type ReplicasRule = Rule & { readonly type: 'replicas'; readonly list: true }
type WordRule = Rule & { readonly type: 'word' }
/** `expected` says in words what the pattern takes. */
type PatternRule = Rule & {
  readonly type: 'pattern'
  readonly pattern: RegExp
  readonly expected: string
  /** Values that only later levels of `metadata.version` take. */
  readonly laterForm?: { readonly pattern: RegExp; readonly since: number }
}
export type ConfigRule = IntegerRule | ShareRule | ChoiceRule | ReplicasRule | WordRule | PatternRule

export const INT32_MAX = 2 ** 31 - 1
export const INT64_MAX = 2n ** 63n - 1n

/** Names a topic to which the cluster itself writes. Empty: none. */
export const OTHER_TOPIC = {
  type: 'pattern',
  pattern: /^(?!__)[\w.-]{0,249}$/,
  expected: 'the name of a topic that does not begin with __',
  default: '',
} as const satisfies ConfigRule

/** A value as it is stored, or what is wrong with it. */
export type Checked = { readonly value: string } | { readonly fault: string }

/** `level`: that of `metadata.version`. Older levels take fewer spellings, and their logs must replay as they did. */
export function checkedValue(key: string, value: string, rule: ConfigRule, level: number): Checked {
  const text = level >= TOPICS_TAKE_KAFKAS_VALUES ? value.trim() : value
  const written = writtenForm(text, rule, level)
  if (written === null) return { fault: `${key} is ${JSON.stringify(value)}; expected ${expectedBy(rule)}` }
  const since = firstLevelOf(written, rule)
  return level < since
    ? { fault: `${key} can be ${written} from metadata.version ${since} on (dmq features upgrade)` }
    : { value: written }
}

function firstLevelOf(value: string, rule: ConfigRule): number {
  if (rule.type === 'choice') return rule.choicesSince?.[value] ?? 1
  return rule.type === 'pattern' && rule.laterForm?.pattern.test(value) ? rule.laterForm.since : 1
}

/** Null: the rule does not take the text. */
function writtenForm(text: string, rule: ConfigRule, level: number): string | null {
  const takesJava = level >= TOPICS_TAKE_KAFKAS_VALUES
  switch (rule.type) {
    case 'integer': {
      const number = takesJava ? javaLong(text) : /^-?\d+$/.test(text.trim()) ? BigInt(text.trim()) : null
      return number !== null && number >= rule.min && number <= rule.max ? `${number}` : null
    }
    case 'share': {
      const number = takesJava ? javaDouble(text) : /^\d*\.?\d+$/.test(text.trim()) ? Number(text) : null
      // NaN passes, as it does in Kafka.
      if (number === null || number < 0 || number > 1) return null
      // Programs compare texts: one that gave `1.0` must not read `1`. Spellings that only Java reads are still rewritten.
      return level >= CONFIGS_STAY_AS_GIVEN && Number(text) === number ? text : `${number}`
    }
    case 'word':
      return /^[!-~]{0,200}$/.test(text) ? text : null
    case 'pattern':
      return rule.pattern.test(text) ? text : null
    case 'choice':
      return parseChoice(text, rule, level)
    case 'replicas': {
      const pairs = text
        .split(',')
        .map(pair => pair.trim())
        .filter(pair => pair !== '')
      return text === '*' || pairs.every(pair => /^\d+:\d+$/.test(pair)) ? pairs.join(',') : null
    }
  }
}

function parseChoice(text: string, { choices, list }: ChoiceRule, level: number): string | null {
  const takesJava = level >= TOPICS_TAKE_KAFKAS_VALUES
  if (takesJava && list === true && text === '') return ''
  const value = takesJava && choices.includes('true') ? text.toLowerCase() : text
  const parts = list === true ? value.split(',').map(part => part.trim()) : [value]
  if (!parts.every(part => choices.includes(part))) return null
  const distinct = [...new Set(parts)]
  return (level >= CONFIGS_STAY_AS_GIVEN ? distinct : distinct.sort()).join(',')
}

export function expectedBy(rule: ConfigRule): string {
  switch (rule.type) {
    case 'integer':
      return `an integer from ${rule.min} to ${rule.max}`
    case 'share':
      return 'a number from 0 to 1'
    case 'word':
      return 'up to 200 visible characters of ASCII'
    case 'pattern':
      return rule.expected
    case 'choice':
      return `one of ${rule.choices.join(', ')}${rule.list ? ' (several with commas)' : ''}`
    case 'replicas':
      return 'pairs of partition and broker such as 0:101,1:102, or *'
  }
}
