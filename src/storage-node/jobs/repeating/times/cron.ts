// The patterns of cron, as Debian's reads them. Times here are *wall times*: what a clock on the wall shows, written as if it were UTC.

import { failure, ok, type Result, unwrap } from 'dmq-wire/base/result'

const SECOND_MS = 1_000
const DAY_MS = 86_400_000
/** The year 2100 has no 29 February, so that day may be eight years away. */
export const SEARCH_MS = 9 * 366 * DAY_MS

const ALIASES: Readonly<Record<string, string>> = {
  '@yearly': '0 0 1 1 *',
  '@annually': '0 0 1 1 *',
  '@monthly': '0 0 1 * *',
  '@weekly': '0 0 * * 0',
  '@daily': '0 0 * * *',
  '@midnight': '0 0 * * *',
  '@hourly': '0 * * * *',
}

type Field = {
  readonly name: string
  readonly min: number
  readonly max: number
  readonly words?: readonly string[]
}

const FIELDS: readonly Field[] = [
  { name: 'second', min: 0, max: 59 },
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day', min: 1, max: 31 },
  { name: 'month', min: 1, max: 12, words: 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ') },
  { name: 'weekday', min: 0, max: 7, words: 'sun mon tue wed thu fri sat'.split(' ') },
]

/** Stands for the last day of a month among the days. Added to a weekday, it stands for the last such day of a month. */
const LAST = 100
/** Added n times to a weekday, it stands for the nth such day of a month. */
const NTH = 10

export type Cron = {
  readonly seconds: ReadonlySet<number>
  readonly minutes: ReadonlySet<number>
  readonly hours: ReadonlySet<number>
  readonly days: ReadonlySet<number>
  readonly months: ReadonlySet<number>
  /** 0 is Sunday. */
  readonly weekdays: ReadonlySet<number>
  /** True: both the day and the weekday are given, and either is enough. */
  readonly takesEitherDay: boolean
  /** False: its minute or its hour begins with `*`, and so it follows real time when clocks change. */
  readonly isFixedTime: boolean
}

export function parseCron(given: string): Result<Cron> {
  const wrong = (why: string): Result<never> =>
    failure(
      `the cron pattern ${JSON.stringify(given.slice(0, 100))} ${why}. Expected minute, hour, day, month and weekday, such as "30 2 * * mon-fri", or @daily. A field for seconds may come first`,
    )
  const parts = partsOf(given)
  if (parts.length !== FIELDS.length)
    return wrong(`has ${parts.length} ${parts.length === 1 ? 'field' : 'fields'}`)

  const sets = parts.map((part, i) => parseField(part, FIELDS[i]!))
  for (const set of sets) if (!set.ok) return wrong(set.error)
  const [, minute, hour, day, , weekday] = parts as [string, string, string, string, string, string]
  if (day !== '*' && weekday !== '*' && (day.startsWith('*') || weekday.startsWith('*')))
    return wrong(
      'has a day and a weekday, one of them with a step after *. Crons differ in what that means, so list the days',
    )

  const [seconds, minutes, hours, days, months, weekdays] = sets.map(set => unwrap(set))
  for (const sunday of [7, LAST + 7]) if (weekdays!.delete(sunday)) weekdays!.add(sunday - 7)
  return ok({
    seconds: seconds!,
    minutes: minutes!,
    hours: hours!,
    days: days!,
    months: months!,
    weekdays: weekdays!,
    takesEitherDay: day !== '*' && weekday !== '*',
    isFixedTime: !minute.startsWith('*') && !hour.startsWith('*'),
  })
}

export function hasSeconds(pattern: string): boolean {
  return pattern.trim().split(/\s+/).length === FIELDS.length
}

/** Five fields get a second of 0 before them. Quartz and BullMQ write `?` for any day or weekday. */
function partsOf(pattern: string): string[] {
  const text = pattern.trim().toLowerCase()
  const given = (Object.hasOwn(ALIASES, text) ? ALIASES[text]! : text).split(/\s+/)
  const parts = given.length === 5 ? ['0', ...given] : given
  return parts.map((part, i) => (part === '?' && /day/.test(FIELDS[i]?.name ?? '') ? '*' : part))
}

const INTERVALS: Readonly<Record<string, string>> = { second: '90s', minute: '90m', hour: '36h' }

/** Says why a valid pattern would run more often than it seems to: a step begins again where its field does. Null: it would not. */
export function longStepIn(pattern: string): string | null {
  for (const [i, part] of partsOf(pattern).entries()) {
    if (FIELDS[i] === undefined) break
    const { name, min, max, words } = FIELDS[i]
    const count = words?.length ?? max - min + 1
    const step = Math.max(...part.split(',').map(item => Number(item.split('/')[1] ?? 1)))
    if (step > count)
      return `the cron pattern ${JSON.stringify(pattern.slice(0, 100))} has a step of ${step} for the ${name}, which has only ${count} values, so it would run more often than that. Give an interval, such as every "${INTERVALS[name] ?? '90d'}"`
  }
  return null
}

function parseField(text: string, field: Field): Result<Set<number>> {
  const values = new Set<number>()
  for (const item of text.split(',')) {
    const some = parseItem(item, field)
    if (some === null)
      return failure(
        `has ${JSON.stringify(item.slice(0, 20))} for the ${field.name}, which takes *, numbers from ${field.min} to ${field.max}, rising ranges and steps`,
      )
    for (const value of some) values.add(value)
  }
  return ok(values)
}

function parseItem(item: string, { name, min, max, words = [] }: Field): number[] | null {
  const numberOf = (word: string): number => {
    const value = /^\d{1,2}$/.test(word)
      ? Number(word)
      : words.includes(word)
        ? min + words.indexOf(word)
        : -1
    return value >= min && value <= max ? value : Number.NaN
  }
  if (name === 'day' && item === 'l') return [LAST]
  if (name === 'weekday' && /^[0-7]l$/.test(item)) return [LAST + Number(item[0])]
  const [, weekday, nth] = (name === 'weekday' && /^(\w+)#([1-5])$/.exec(item)) || []
  if (weekday !== undefined)
    return numberOf(weekday) >= 0 ? [NTH * Number(nth) + (numberOf(weekday) % 7)] : null

  const [, from, to, stepText] = /^(\*|\w+)(?:(?<!\*)-(\w+))?(?:\/([1-9]\d?))?$/.exec(item) ?? []
  if (from === undefined) return null
  const first = from === '*' ? min : numberOf(from)
  const isOpen = from === '*' || (to === undefined && stepText !== undefined)
  // Sunday ends a week as well as it begins one.
  const last = isOpen || (to === 'sun' && first > 0) ? max : numberOf(to ?? from)
  const step = Number(stepText ?? 1)
  if (!(first <= last)) return null
  return Array.from({ length: Math.floor((last - first) / step) + 1 }, (_, i) => first + i * step)
}

/** Returns the first wall time after this one that a pattern matches. Null: there is none up to `end`. */
export function nextWallTime(cron: Cron, after: number, end: number): number | null {
  const first = (Math.floor(after / SECOND_MS) + 1) * SECOND_MS
  for (let day = Math.floor(first / DAY_MS) * DAY_MS; day <= end; day += DAY_MS) {
    if (!matchesDay(cron, new Date(day))) continue
    for (let second = Math.max(0, (first - day) / SECOND_MS); second < DAY_MS / SECOND_MS; second++)
      if (!cron.hours.has(Math.floor(second / 3_600))) second += 3_599 - (second % 3_600)
      else if (!cron.minutes.has(Math.floor(second / 60) % 60)) second += 59 - (second % 60)
      else if (cron.seconds.has(second % 60)) return day + second * SECOND_MS
  }
  return null
}

function matchesDay({ days, months, weekdays, takesEitherDay }: Cron, date: Date): boolean {
  const month = date.getUTCMonth()
  if (!months.has(month + 1)) return false
  const endsWithin = (count: number): boolean =>
    new Date(date.getTime() + count * DAY_MS).getUTCMonth() !== month
  const isDay = days.has(date.getUTCDate()) || (days.has(LAST) && endsWithin(1))
  const weekday = date.getUTCDay()
  const isWeekday =
    weekdays.has(weekday) ||
    weekdays.has(NTH * Math.ceil(date.getUTCDate() / 7) + weekday) ||
    (weekdays.has(LAST + weekday) && endsWithin(7))
  return takesEitherDay ? isDay || isWeekday : isDay && isWeekday
}
