import { errorNameOf, KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Circumstance, KNOWN_DIFFERENCES, type KnownDifference } from './differences.ts'
import type { Fields } from './fields.ts'
import type { Transcripts } from './play.ts'
import type { Step } from './stage.ts'

/** A field that the two have answered differently. Undefined: that one does not have it. */
export type Difference = {
  readonly caseName: string
  readonly step: string
  /** The user that lacks a right. */
  readonly by: string | undefined
  readonly path: string
  readonly kafka: Fields[string] | undefined
  readonly dmq: Fields[string] | undefined
  readonly circumstance: Circumstance | null
}

export type Verdict = { readonly unknown: Difference[]; readonly met: Set<KnownDifference> }

const FIELDS_SHOWN = 6

export function compare(kafka: Transcripts, dmq: Transcripts, hasRights = false): Verdict {
  const verdict: Verdict = { unknown: [], met: new Set() }
  for (const caseName of Object.keys(dmq))
    for (const difference of differencesIn(caseName, kafka[caseName] ?? [], dmq[caseName]!)) {
      const known = KNOWN_DIFFERENCES.find(one => (hasRights || !one.needsRights) && isMeant(one, difference))
      if (known === undefined) verdict.unknown.push(difference)
      else verdict.met.add(known)
    }
  return verdict
}

function differencesIn(caseName: string, kafka: readonly Step[], dmq: readonly Step[]): Difference[] {
  const [theirs, ours] = [kafka, dmq].map(
    steps =>
      new Map(steps.map(({ name, by, fields }) => [by === undefined ? name : `${name}\n${by}`, fields])),
  ) as [Map<string, Fields>, Map<string, Fields>]
  return [...new Set([...theirs.keys(), ...ours.keys()])].flatMap(key => {
    const [step, by] = key.split('\n') as [string, string?]
    const [one, other] = [theirs.get(key) ?? {}, ours.get(key) ?? {}]
    // A case that breaks off on both has compared nothing.
    const paths = [...new Set([...Object.keys(one), ...Object.keys(other)])].filter(
      path => path === 'why' || one[path] !== other[path],
    )
    return paths.map(path => ({
      caseName,
      step,
      by,
      path,
      kafka: one[path],
      dmq: other[path],
      circumstance: circumstanceOf(path, one, other),
    }))
  })
}

function circumstanceOf(path: string, kafka: Fields, dmq: Fields): Circumstance | null {
  const codes = Object.keys(kafka).filter(each => each.endsWith('errorCode'))
  if (codes.some(code => kafka[code] === KAFKA_ERRORS.UNKNOWN_SERVER_ERROR && path.startsWith(ownerOf(code))))
    return 'Kafka fails'
  const isShared = (code: string) => kafka[code] !== KAFKA_ERRORS.NONE && kafka[code] === dmq[code]
  if (codes.some(code => isShared(code) && path.startsWith(ownerOf(code)))) return 'same error'
  const isNull = Object.keys(kafka).some(each => kafka[each] === null && `${path}.`.startsWith(`${each}.`))
  return isNull ? 'null at Kafka' : null
}

function ownerOf(code: string): string {
  return code.slice(0, -'errorCode'.length)
}

function isMeant(
  { where }: KnownDifference,
  { caseName, step, by, path, circumstance }: Difference,
): boolean {
  return where.some(
    ({ steps = /./, paths = /./, when = circumstance, isRefused }) =>
      (!isRefused || by !== undefined) &&
      when === circumstance &&
      steps.test(`${caseName} / ${step}`) &&
      paths.test(path),
  )
}

/** Returns differences for people: for each step its first fields, error codes before all others. */
export function differencesText(differences: readonly Difference[]): string {
  const steps = Map.groupBy(
    differences,
    ({ caseName, step, by }) => `${caseName} / ${step}${by === undefined ? '' : `, by ${by}`}`,
  )
  return Array.from(steps, ([step, some]) => {
    const first = some
      .toSorted((a, b) => Number(/errorCode$/.test(b.path)) - Number(/errorCode$/.test(a.path)))
      .slice(0, FIELDS_SHOWN)
    const lines = first.map(
      ({ path, kafka, dmq }) => `  ${path}: Kafka ${valueText(path, kafka)}, DMQ ${valueText(path, dmq)}`,
    )
    return [
      step,
      ...lines,
      ...(some.length > first.length ? [`  and ${some.length - first.length} more`] : []),
    ].join('\n')
  }).join('\n')
}

function valueText(path: string, value: Difference['kafka']): string {
  if (value === undefined) return 'lacks it'
  return path.endsWith('errorCode') ? errorNameOf(value as number) : JSON.stringify(value)
}
