import type { Excuse, Ruling } from './judge/excuses.ts'
import type { Law } from './judge/law.ts'

/** What the seeds of one run have shown together. */
export class Tally {
  #seeds = 0
  #broken = 0
  readonly #judged = new Map<string, number>()
  /** By known fault: the number of seeds that have met it, and how many had run at the first. */
  readonly #excused = new Map<string, { readonly seeds: number; readonly after: number }>()

  /** Returns the known faults that no earlier seed has met. */
  add({ judged, excused, open }: Ruling): string[] {
    this.#seeds += 1
    this.#broken += Number(open.length > 0)
    for (const [clause, count] of Object.entries(judged))
      this.#judged.set(clause, count + (this.#judged.get(clause) ?? 0))
    const fresh = [...excused.keys()].filter(name => !this.#excused.has(name))
    for (const name of excused.keys()) {
      const { seeds = 0, after = this.#seeds } = this.#excused.get(name) ?? {}
      this.#excused.set(name, { seeds: seeds + 1, after })
    }
    return fresh
  }

  get blindClauses(): string[] {
    return [...this.#judged].filter(([, count]) => count === 0).map(([clause]) => clause)
  }

  judgedBy({ clauses }: Law): number {
    return Object.keys(clauses).reduce((sum, clause) => sum + (this.#judged.get(clause) ?? 0), 0)
  }

  text(laws: readonly Law[], known: Readonly<Record<string, Excuse>>): string {
    const ofClause = (clause: string): string => `${clause} ${this.#judged.get(clause)}`
    const met = Array.from(
      this.#excused,
      ([name, { seeds, after }]) => `  ${name}: in ${seeds} seeds, first after ${after}`,
    )
    const unmet = Object.keys(known).length - met.length
    return [
      `${this.#seeds} seeds, of which ${this.#broken} break a law. What each law had to judge:`,
      ...laws.map(
        (law, i) => `  ${i + 1}. ${law.name}: ${Object.keys(law.clauses).map(ofClause).join(', ')}`,
      ),
      ...(met.length + unmet === 0 ? [] : [`Known faults, of which ${unmet} more were in no seed:`, ...met]),
    ].join('\n')
  }
}
