import type { Job } from '../history.ts'
import type { Facts } from './facts.ts'
import type { Found, Verdict } from './judge.ts'

/** A fault that is known, and not fixed yet. It excuses breaches of its clauses in its own situation, and no others. */
export type Excuse = {
  readonly clauses: readonly string[]
  /** True: the jobs that it has hit break further laws, and so do their flows. Those breaches say nothing new. */
  readonly harmsJobs?: true
  readonly applies: (breach: Found, facts: Facts) => boolean
}

export type Ruling = Verdict & {
  /** The breaches that nothing excuses. */
  readonly open: readonly Found[]
  /** The first breach of each known fault, by its name. */
  readonly excused: ReadonlyMap<string, Found>
}

export function ruled(verdict: Verdict, known: Readonly<Record<string, Excuse>>): Ruling {
  const { breaches, facts } = verdict
  const rootOf = (job: Job): Job => facts.ancestorsOf(job).at(-1) ?? job
  const excused = new Map<string, Found>()
  const hit = new Set<Job>()
  const left = breaches.filter(breach => {
    const name = Object.keys(known).find(
      one => known[one]!.clauses.includes(breach.clause) && known[one]!.applies(breach, facts),
    )
    if (name === undefined) return true
    if (!excused.has(name)) excused.set(name, breach)
    if (known[name]!.harmsJobs) for (const job of breach.jobs) hit.add(rootOf(job))
    return false
  })
  return {
    ...verdict,
    excused,
    open: left.filter(({ jobs }) => jobs.length === 0 || !jobs.every(job => hit.has(rootOf(job)))),
  }
}
