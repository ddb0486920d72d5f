import { FatalError } from 'dmq-wire/base/errors'
import { measureOf, parseAmount, unitsText } from 'dmq-wire/base/units'
import type { OptionSpec } from './options.ts'

/** A value as it was given. `line`: in a file. `source`: how it is written there, where YAML has made a number or a boolean of it. */
export type Given = {
  readonly value: unknown
  readonly from: string
  readonly line?: number
  readonly source?: string | null
}

const BOOLEANS: Readonly<Record<string, string>> = {
  yes: 'true',
  on: 'true',
  1: 'true',
  no: 'false',
  off: 'false',
  0: 'false',
}

/** Returns the value of an option in its one form. Throws if it is none that the option takes. */
export function checkedOption(spec: OptionSpec, given: Given, warn: (text: string) => void): string | number {
  const { key, type, min = 0, max = Number.MAX_SAFE_INTEGER, secret, list } = spec
  const { value, from, line, source } = given
  const placed = (text: string): string => `${from}: ${text}${line === undefined ? '' : ` (line ${line})`}`
  const shown =
    value === null
      ? 'nothing'
      : secret
        ? typeof value === 'object'
          ? 'a list or a map; quote it'
          : 'blank space'
        : JSON.stringify(value)
  const wrong = (expected: string): FatalError => new FatalError(placed(`expected ${expected}, got ${shown}`))

  if (type === 'integer') {
    const measure = measureOf(key)
    const number = typeof value === 'string' ? Number(parseAmount(value, measure) ?? Number.NaN) : value
    if (typeof number === 'number' && Number.isInteger(number) && number >= min && number <= max)
      return number
    const units =
      measure === null || (typeof number === 'number' && !Number.isNaN(number))
        ? ''
        : ` (${unitsText(measure)})`
    throw wrong(`a whole number from ${min} to ${max}${units}`)
  }

  const isList = list === true && Array.isArray(value) && value.every(one => typeof one === 'string')
  const written = isList ? value.join() : typeof value === 'string' ? value : source
  if (written == null || written.trim() === '') throw wrong(list ? 'a text, or a list of texts' : 'a text')
  if (type !== 'text') {
    const word = written.trim().toLowerCase()
    const choice = type.oneOf.find(one => one === word || one === BOOLEANS[word] || `${one}ing` === word)
    if (choice === undefined) throw wrong(`one of ${type.oneOf.join(', ')}`)
    return choice
  }

  // The text stays as it is: a folder or a password may really be like this, and earlier releases took it.
  const slip = slipIn(written, secret !== undefined)
  if (slip !== null) warn(placed(slip))
  if (spec.verbatim && written !== written.trim())
    warn(placed('begins or ends with blank space, which is taken as a part of it'))
  return spec.verbatim ? written : written.trim()
}

function slipIn(text: string, isSecret: boolean): string | null {
  if (text.includes('\ufffd')) return 'has bytes that are not UTF-8; save it as UTF-8'
  if (/^["'“„‘].*["'”“’]\s*$/s.test(text)) return 'stands in quotes, which are taken as a part of it'
  if (!isSecret && /\p{Cc}/u.test(text.trim()))
    return 'has a control character; in double quotes, a backslash begins an escape'
  if (!isSecret && /^~\w/.test(text)) return 'begins with ~ and a name, which stands for no home folder here'
  return !isSecret && /\$\{?[A-Z_]{2}|%[A-Z_]+%/.test(text) ? 'names a variable, and DMQ expands none' : null
}
