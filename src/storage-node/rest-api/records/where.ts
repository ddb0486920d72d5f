import { DmqError } from '../../../shared/base/errors.ts'

/**
 * Comparisons on the value of a record, which must be JSON:
 *
 * ```
 * where       comparison, or comparison "and" where
 * comparison  path operator constant, or path "exists"
 * path        names of fields, or positions in a list, with dots: items.0.price; names may be quoted: "unit price".net
 * operator    = != < <= > >=
 * constant    a number, "text", true, false or null
 * ```
 */
const QUOTED = String.raw`"(?:[^"\\]|\\.)*"`
const NAME = String.raw`(?:${QUOTED}|[^\s."=!<>]+)`
const COMPARISON = new RegExp(
  String.raw`^\s*(${NAME}(?:\.${NAME})*)(?:\s+exists|\s*([!<>]?=|[<>])\s*(${QUOTED}|[^\s"=]+))\s*(?:$|\s(and)\s)`,
)

type Constant = string | number | bigint | boolean | null
/** Checks a value that a record has at a path. */
type Check = (found: unknown) => boolean
type Comparison = { readonly path: readonly string[]; readonly check: Check; readonly isOfNumber: boolean }

/**
 * Returns a function that tells whether a value matches. A value without the path, or that is no JSON, matches nothing. A value
 * that is given as text was decoded with its schema: there longs and decimals are strings, and are compared as the numbers that they are.
 */
export function matcherOf(where: string): (value: Buffer | string | null) => boolean {
  const comparisons = comparisonsIn(where)
  return value => {
    const json = value === null ? undefined : parsed(value.toString())
    return comparisons.every(({ path, check, isOfNumber }) => {
      const found = path.reduce(fieldOf, json)
      const isDigits =
        isOfNumber && typeof value === 'string' && typeof found === 'string' && /^-?\d+(\.\d+)?$/.test(found)
      return found !== undefined && check(isDigits ? parsed(found) : found)
    })
  }
}

function comparisonsIn(where: string): Comparison[] {
  const match = COMPARISON.exec(where)
  if (match === null) throw refusal(`cannot be read from ${JSON.stringify(where.trim())} on`)
  const [all, names, operator, constant, and] = match as unknown as [
    string,
    string,
    ...(string | undefined)[],
  ]
  const path = names.match(new RegExp(NAME, 'g'))!.map(name => (name[0] === '"' ? JSON.parse(name) : name))
  const check = operator === undefined ? () => true : checkOf(operator, constantOf(constant!))
  const isOfNumber = constant !== undefined && kindOf(constantOf(constant)) === 'number'
  return [{ path, check, isOfNumber }, ...(and === undefined ? [] : comparisonsIn(where.slice(all.length)))]
}

function constantOf(text: string): Constant {
  const constant = parsed(text)
  if (constant === undefined || (typeof constant === 'object' && constant !== null))
    throw refusal(`has ${text}, which is not a number, "text" in double quotes, true, false or null`)
  return constant as Constant
}

function refusal(fault: string): DmqError {
  return new DmqError(
    'INVALID_REQUEST',
    `where ${fault}; expected is something as total > 100 and customer.id = "c-7", with =, !=, <, <=, >, >= or exists`,
  )
}

function checkOf(operator: string, constant: Constant): Check {
  if (operator === '=') return found => found === constant
  if (operator === '!=') return found => found !== constant
  return found => {
    if (kindOf(found) !== kindOf(constant)) return false
    const [a, b] = [found as number, constant as number]
    if (a === b) return operator.endsWith('=')
    return operator.startsWith('<') ? a < b : a > b
  }
}

function kindOf(value: unknown): string {
  return typeof value === 'bigint' ? 'number' : typeof value
}

function fieldOf(value: unknown, name: string): unknown {
  const isObject = typeof value === 'object' && value !== null
  return isObject && Object.hasOwn(value, name) ? (value as Record<string, unknown>)[name] : undefined
}

/** Parses JSON; undefined: it is none. Whole numbers of up to 64 bits keep all of their digits. */
function parsed(text: string): unknown {
  try {
    return /\d{16}/.test(text) ? JSON.parse(text, exact) : JSON.parse(text)
  } catch {
    return undefined
  }
}

function exact(this: unknown, _: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source ?? ''
  const isInexact = typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d{16,20}$/.test(source)
  return isInexact ? BigInt(source) : value
}
