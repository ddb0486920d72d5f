import type { Mutation } from './mutation.ts'

/** Result of a planted bug. A bug with a `foundBy` is open, and was not run. */
export type Outcome = {
  readonly mutation: Mutation
  /** The invariant that caught it; null: it escaped, or is open. */
  readonly caught: string | null
  readonly seeds: number
  readonly seconds: number
}

export function isOpen({ mutation }: Outcome): boolean {
  return mutation.foundBy !== undefined
}

export function hasEscaped(outcome: Outcome): boolean {
  return outcome.caught === null && !isOpen(outcome)
}

/** Returns one line, for people who watch. */
export function lineOf(outcome: Outcome): string {
  const { mutation, caught, seeds, seconds } = outcome
  const { bugClass, id, foundBy } = mutation
  const name = `${bugClass.padEnd(8)}${id.padEnd(83)} `
  if (isOpen(outcome)) return `${name}open: found by ${foundBy} only`
  const verdict =
    caught === null
      ? `ESCAPED ${seeds} seeds`
      : `${caught.padEnd(9)} after ${String(seeds).padStart(3)} seeds`
  return `${name}${verdict} (${seconds.toFixed(1)} s)`
}

export function summaryOf(outcomes: readonly Outcome[]): string {
  const run = outcomes.filter(outcome => !isOpen(outcome))
  const caught = run.filter(outcome => !hasEscaped(outcome))
  const open = outcomes.length - run.length
  return `${caught.length} of ${run.length} planted bugs were caught${open === 0 ? '' : `, ${open} open`}`
}

/** Returns tables in Markdown. Bugs of the whole system have a table of their own, and so have bugs that clients suffer from, and those of each scenario. */
export function tablesOf(outcomes: readonly Outcome[], seedsMax: number): string {
  const kindOf = ({ mutation: { brokers, clients, scenario } }: Outcome): string =>
    `${brokers !== undefined} ${clients} ${scenario}`
  return [...Map.groupBy(outcomes, kindOf).values()].map(part => table(part, seedsMax)).join('\n')
}

function table(outcomes: readonly Outcome[], seedsMax: number): string {
  const rows = outcomes.map(({ mutation: { id, bugClass, foundBy }, caught, seeds }) => {
    const elsewhere = foundBy === undefined ? '' : `; by \`${foundBy}\``
    const found = caught === null ? `not within ${seedsMax} seeds${elsewhere} | |` : `${caught} | ${seeds} |`
    return `| ${id} | ${bugClass} | ${found}\n`
  })
  return `| planted | case | caught by | seeds |\n|---|---|---|---|\n${rows.join('')}`
}

export function jsonOf(outcomes: readonly Outcome[], seedsMax: number): string {
  const planted = outcomes.map(outcome => {
    const { mutation, caught, seeds, seconds } = outcome
    const { id, bugClass, foundBy = null } = mutation
    const ran = isOpen(outcome) ? { seeds: null, seconds: null } : { seeds, seconds }
    return { name: id, case: bugClass, caughtBy: caught, ...ran, foundBy }
  })
  const escaped = outcomes.filter(hasEscaped).length
  return `${JSON.stringify({ seedsMax, escaped, planted }, null, 2)}\n`
}
