import { DmqError } from 'dmq-wire/base/errors'
import type { Path, Quantity } from '../schemas/quantities.ts'
import { type Constant, constantOf, orderOfJson, orderOfQuantity, parsedJson } from './comparison.ts'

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

type Comparison = {
  readonly path: Path
  /** Null: the path must only exist. */
  readonly condition: { readonly operator: string; readonly constant: Constant } | null
}

const OPERATORS: Readonly<Record<string, (order: number) => boolean>> = {
  '=': order => order === 0,
  '!=': order => order !== 0,
  '<': order => order < 0,
  '<=': order => order <= 0,
  '>': order => order > 0,
  '>=': order => order >= 0,
}

/** A value that is given as text was decoded with its schema. `quantities`: what it has at the paths of {@link pathsIn}. */
export type Matches = (
  value: Buffer | string | null,
  quantities?: readonly (Quantity | undefined)[],
) => boolean

/**
 * Returns a function that tells whether a value matches. A value without the path, or that is not JSON, matches nothing. With
 * quantities, the function throws INVALID_REQUEST for a constant that the field's type cannot be compared with.
 */
export function matcherOf(where: string): Matches {
  const matches = jsonMatcherOf(where)
  return (value, quantities) =>
    matches(value === null ? undefined : parsedJson(value.toString()), typeof value === 'string', quantities)
}

export type MatchesJson = (
  json: unknown,
  isDecoded: boolean,
  quantities?: readonly (Quantity | undefined)[],
) => boolean

/** The same for a value that {@link parsedJson} has parsed. */
export function jsonMatcherOf(where: string): MatchesJson {
  const comparisons = parseComparisons(where)
  return (json, isDecoded, quantities = []) =>
    comparisons.every(({ path, condition }, i) => {
      const found = fieldAt(json, path)
      if (found === undefined || condition === null) return found !== undefined
      const { operator, constant } = condition
      const quantity = quantities[i]
      return OPERATORS[operator]!(
        quantity === undefined
          ? orderOfJson(found, constant, isDecoded)
          : orderOfQuantity(quantity, constant, path.join('.')),
      )
    })
}

/** Returns the path of each comparison. */
export function pathsIn(where: string): Path[] {
  return parseComparisons(where).map(({ path }) => path)
}

function parseComparisons(where: string): Comparison[] {
  const match = COMPARISON.exec(where)
  if (match === null) throw refusal(`cannot be read from ${JSON.stringify(where.trim())} on`)
  const [all, names, operator, source, and] = match as unknown as [string, string, ...(string | undefined)[]]
  const path = names
    .match(new RegExp(NAME, 'g'))!
    .map(name => (name[0] === '"' ? (parseConstant(name).value as string) : name))
  const condition = operator === undefined ? null : { operator, constant: parseConstant(source!) }
  return [{ path, condition }, ...(and === undefined ? [] : parseComparisons(where.slice(all.length)))]
}

function parseConstant(text: string): Constant {
  const constant = constantOf(text)
  if (constant !== null) return constant
  throw refusal(`has ${text}, which is not a number, "text" in double quotes, true, false or null`)
}

function refusal(fault: string): DmqError {
  return new DmqError(
    'INVALID_REQUEST',
    `where ${fault}; expected is something as total > 100 and customer.id = "c-7", with =, !=, <, <=, >, >= or exists`,
  )
}

/** Reads the path of one field. Null: it is none. */
export function pathIn(text: string): Path | null {
  const isPath = new RegExp(String.raw`^${NAME}(?:\.${NAME})*$`).test(text)
  return isPath ? pathsIn(`${text} exists`)[0]! : null
}

export function fieldAt(json: unknown, path: Path): unknown {
  return path.reduce(fieldOf, json)
}

function fieldOf(value: unknown, name: string): unknown {
  const isObject = typeof value === 'object' && value !== null
  return isObject && Object.hasOwn(value, name) ? (value as Record<string, unknown>)[name] : undefined
}
