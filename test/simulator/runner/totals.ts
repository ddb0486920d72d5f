import { addCounts, type Counter, type Counts, countersOf, missing, type Parts } from '../coverage.ts'
import { ALL_EXCUSES, type Excuse } from '../excuses.ts'
import { ALL_FEATURES, flagsOf, pairsOf } from '../features.ts'
import type { RunResult } from '../run.ts'
import type { Task } from './task.ts'

/** Coverage is checked from this many runs on: fewer may well miss something rare. */
const SEEDS_FOR_COVERAGE = 200

/** Sum of the results of a batch. */
export class Totals {
  readonly failures: RunResult[] = []
  readonly counts: Counts = {}
  /** In how many runs each pair of features has met. */
  readonly pairs: Record<string, number>
  /** The seeds that have used each excuse. Its uses are in {@link counts}. */
  readonly excused: Partial<Record<Excuse, { seeds: number; firstSeed: number }>> = {}
  seeds = 0
  steps = 0
  virtualMs = 0
  readonly #began = performance.now()
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
    const possible = ALL_FEATURES.filter(name => parts.forced.includes(name) || parts.allowed.includes(name))
    this.pairs = Object.fromEntries(pairsOf(possible).map(pair => [pair, 0]))
  }

  add(result: RunResult): void {
    this.seeds += 1
    this.steps += result.steps
    this.virtualMs += result.virtualMs
    addCounts(this.counts, result.counts)
    for (const excuse of ALL_EXCUSES.filter(name => name in result.counts)) {
      const { seeds = 0, firstSeed = result.seed } = this.excused[excuse] ?? {}
      this.excused[excuse] = { seeds: seeds + 1, firstSeed: Math.min(firstSeed, result.seed) }
    }
    for (const pair of pairsOf(result.features ?? [])) if (pair in this.pairs) this.pairs[pair]! += 1
    if (result.failure !== null) this.failures.push(result)
  }

  get wallMs(): number {
    return performance.now() - this.#began
  }

  /** Events that never happened, and pairs of features that never met, although they must in a batch of this size. */
  get missing(): string[] {
    if (this.seeds < SEEDS_FOR_COVERAGE) return []
    const strangers = Object.keys(this.pairs).filter(pair => this.pairs[pair] === 0)
    return [...missing(this.counts, this.#parts), ...strangers]
  }

  get ok(): boolean {
    return this.failures.length === 0 && this.missing.length === 0
  }

  summary(): string {
    const wall = this.wallMs / 1000
    const virtual = this.virtualMs / 1000
    return (
      `${this.seeds} seeds, ${this.steps} steps, ${virtual.toFixed(0)} s of virtual time in ${wall.toFixed(1)} s: ` +
      `${Math.round(this.steps / wall)} steps/s, ${Math.round(virtual / wall)} times as fast as real time\n`
    )
  }

  coverageTable(): string {
    const names = Object.keys(countersOf(this.#parts)) as Counter[]
    const counts = columnsOf(names.map(name => [name, this.counts[name] ?? 0]))
    const pairs = Object.entries(this.pairs)
    return pairs.length === 0
      ? counts
      : `${counts}\nruns in which two features have met:\n${columnsOf(pairs)}`
  }

  /** The excuses that the most seeds have used come first. */
  excuseTable(): string {
    const row = (name: string, ...figures: (string | number)[]): string =>
      `${name.padEnd(28)}${figures.map(figure => `${figure}`.padStart(12)).join('')}\n`
    const used = ALL_EXCUSES.flatMap(name => {
      const use = this.excused[name]
      return use === undefined ? [] : { name, ...use }
    })
    const rows = used
      .toSorted((a, b) => b.seeds - a.seeds)
      .map(({ name, seeds, firstSeed }) => row(name, this.counts[name]!, seeds, firstSeed))
    const unused = ALL_EXCUSES.filter(name => !(name in this.excused)).join(', ') || 'none'
    return `${row('excuse', 'uses', 'seeds', 'first seed')}${rows.join('')}excuses not used: ${unused}\n`
  }

  toJSON() {
    const { seeds, steps, virtualMs, wallMs, counts, pairs, excused, failures } = this
    return {
      ok: this.ok,
      seeds,
      steps,
      virtualMs,
      wallMs,
      counts,
      pairs,
      excused,
      missing: this.missing,
      failures,
    }
  }
}

function columnsOf(figures: readonly (readonly [string, number])[]): string {
  const cells = figures.map(([name, count]) => `${name.padEnd(26)}${String(count).padStart(9)}`)
  const rows = Math.ceil(cells.length / 3)
  const lines = Array.from({ length: rows }, (_, row) =>
    [0, 1, 2].map(column => cells[row + column * rows] ?? '').join('   '),
  )
  return `${lines.join('\n')}\n`
}

/** Returns what went wrong, and the command that shows it again. */
export function failureText({ seed, failure, features }: RunResult, task: Omit<Task, 'seed'>): string {
  const { nodes, brokers, joins } = task
  // A run whose process has died or hung has not told what it drew. With the same choice it draws that again.
  const choice = features === undefined ? task : { forced: features, allowed: [] }
  const flags = [
    ...(brokers === null ? [] : [`--brokers ${brokers}`, ...flagsOf(choice)]),
    ...(joins ? ['--joins'] : []),
    ...(nodes === null ? [] : [`--nodes ${nodes}`]),
  ]
  return `seed ${seed}: ${failure!.text}\n  replay: npm run simulate -- ${[`--seed ${seed}`, ...flags].join(' ')} --trace\n`
}
