import type { Mutation } from './mutation.ts'
import type { FailedSeed } from './seeds.ts'

export type Verdict = {
  /** The invariant that caught it, or the name of the first test that failed. Null: it escaped. */
  readonly caught: string | null
  /** Null: its file of tests was run, and not the simulator. */
  readonly seeds: number | null
  /** The seed that has failed with the bug fails without it too, so it has caught nothing. */
  readonly unsound?: FailedSeed
}

/** Result of a planted bug. */
export type Outcome = Verdict & { readonly mutation: Mutation; readonly seconds: number }

export function hasEscaped({ caught }: Outcome): boolean {
  return caught === null
}

/** Returns one line, for people who watch. */
export function lineOf(outcome: Outcome): string {
  const { mutation, seconds } = outcome
  return `${mutation.bugClass.padEnd(8)}${mutation.id.padEnd(83)} ${verdictOf(outcome)} (${seconds.toFixed(1)} s)`
}

function unsoundText({ seed, invariant }: FailedSeed): string {
  return `seed ${seed} violates ${invariant} without the bug`
}

function verdictOf({ mutation: { foundBy }, caught, seeds, unsound }: Outcome): string {
  if (unsound !== undefined) return `FALSE CATCH: ${unsoundText(unsound)}`
  if (foundBy !== undefined) return caught === null ? `ESCAPED ${foundBy}` : `test      ${foundBy}: ${caught}`
  return caught === null
    ? `ESCAPED ${seeds} seeds`
    : `${caught.padEnd(9)} after ${String(seeds).padStart(3)} seeds`
}

export function summaryOf(outcomes: readonly Outcome[]): string {
  const caught = outcomes.filter(outcome => !hasEscaped(outcome))
  const byTest = caught.filter(({ mutation }) => mutation.foundBy !== undefined).length
  return `${caught.length} of ${outcomes.length} planted bugs were caught${byTest === 0 ? '' : `, ${byTest} of them by a test`}`
}

/** Returns tables in Markdown. Bugs of the whole system have a table of their own, and so have bugs that clients suffer from, and those of each scenario. */
export function tablesOf(outcomes: readonly Outcome[], seedsMax: number): string {
  const kindOf = ({ mutation: { brokers, clients, scenario } }: Outcome): string =>
    `${brokers !== undefined} ${clients} ${scenario}`
  return [...Map.groupBy(outcomes, kindOf).values()].map(part => table(part, seedsMax)).join('\n')
}

function table(outcomes: readonly Outcome[], seedsMax: number): string {
  const rows = outcomes.map(({ mutation: { id, bugClass, foundBy }, caught, seeds, unsound }) => {
    const missed =
      unsound === undefined ? `not within ${seedsMax} seeds` : `not known: ${unsoundText(unsound)}`
    const bySeeds = caught === null ? `${missed} | |` : `${caught} | ${seeds} |`
    const byTest = `${caught === null ? 'not by ' : ''}\`${foundBy}\` | |`
    return `| ${id} | ${bugClass} | ${foundBy === undefined ? bySeeds : byTest}\n`
  })
  return `| planted | case | caught by | seeds |\n|---|---|---|---|\n${rows.join('')}`
}

export function jsonOf(outcomes: readonly Outcome[], seedsMax: number): string {
  const planted = outcomes.map(({ mutation, caught, seeds, seconds, unsound }) => {
    const { id, bugClass, foundBy = null } = mutation
    return { name: id, case: bugClass, caughtBy: caught, seeds, seconds, foundBy, unsound }
  })
  const escaped = outcomes.filter(hasEscaped).length
  return `${JSON.stringify({ seedsMax, escaped, planted }, null, 2)}\n`
}
