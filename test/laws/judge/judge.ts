import { type History, lineOf, tickOf } from '../history.ts'
import { DATA } from './data.ts'
import { DEAD } from './dead.ts'
import { DONE } from './done.ts'
import { ONCE } from './durable.ts'
import { EFFECT } from './effect.ts'
import { Facts } from './facts.ts'
import { GONE } from './gone.ts'
import { IDENTITY } from './identity.ts'
import { INDEPENDENCE } from './independence.ts'
import type { Breach, Law } from './law.ts'
import { LISTS } from './lists.ts'
import { ORDER } from './order.ts'
import { PARENTS } from './parents.ts'
import { REPORTS } from './reports.ts'
import { ROOM } from './room.ts'
import { SLOTS } from './slots.ts'
import { WAITS } from './waits.ts'

/** In the order of their numbers, from 1 on. */
export const LAWS: readonly Law[] = [
  GONE,
  REPORTS,
  LISTS,
  DONE,
  IDENTITY,
  ORDER,
  PARENTS,
  DEAD,
  ROOM,
  WAITS,
  SLOTS,
  INDEPENDENCE,
  DATA,
  EFFECT,
  ONCE,
]

export type Found = Breach & { readonly law: Law; readonly clause: string }

export type Verdict = {
  readonly facts: Facts
  readonly breaches: readonly Found[]
  /** By clause: how many things it had to judge. */
  readonly judged: Readonly<Record<string, number>>
}

const JOBS_SHOWN = 2
const RUNS_SHOWN = 4

export function judge(history: History): Verdict {
  const facts = new Facts(history)
  const breaches: Found[] = []
  const judged: Record<string, number> = {}
  for (const law of LAWS)
    for (const [clause, verdictsOf] of Object.entries(law.clauses)) {
      judged[clause] = 0
      for (const verdict of verdictsOf(facts)) {
        judged[clause] += 1
        if (verdict !== true) breaches.push({ ...verdict, law, clause })
      }
    }
  return { facts, breaches, judged }
}

/** Returns the law, and the few lines of the history that break it. */
export function breachText({ law, clause, text, jobs, events }: Found, facts: Facts): string {
  const shown = [...new Set(jobs)].slice(0, JOBS_SHOWN)
  const ofJobs = shown.flatMap(job => [facts.sendOf(job), ...facts.runsOf(job).slice(-RUNS_SHOWN)])
  const lines = [...new Set([...events.slice(-8), ...ofJobs])].sort((a, b) => tickOf(a) - tickOf(b))
  const names = shown.map(({ name }) => name)
  return [
    `law ${LAWS.indexOf(law) + 1}, ${law.name} (${clause}): ${text.slice(0, 600)}`,
    ...lines.map(event => lineOf(event, names)),
  ].join('\n')
}
