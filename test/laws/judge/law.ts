import type { Event, Job } from '../history.ts'
import type { Facts } from './facts.ts'

export type Breach = {
  readonly text: string
  /** The jobs that it concerns, the most telling first. */
  readonly jobs: readonly Job[]
  /** What shows it, beside the sends and runs of those jobs. */
  readonly events: readonly Event[]
}

/** A pure function of a history. For each thing that it has judged it yields true, or the breach. */
export type Clause = (facts: Facts) => Iterable<true | Breach>

export type Law = { readonly name: string; readonly clauses: Readonly<Record<string, Clause>> }

export function breach(text: string, jobs: readonly Job[], ...events: (Event | undefined)[]): Breach {
  return { text, jobs, events: events.filter(event => event !== undefined) }
}
