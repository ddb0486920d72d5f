// The breaches that do not end a seed: faults that are not fixed yet, and exceptions of the manual that no clause knows. Each excuses only
// its own situation. Whoever fixes one deletes it here.

import type { Excuse } from './judge/excuses.ts'
import { staysDirect } from './world.ts'

export const KNOWN: Readonly<Record<string, Excuse>> = {
  'on a topic, a last lock that ends just after the success leaves a dead letter': {
    clauses: ['countsAgree'],
    harmsJobs: true,
    applies: ({ events: [standstill] }, { world, leaps }) => {
      if (standstill?.type !== 'standstill' || staysDirect(world)) return false
      const { jobs } = standstill.views.main!
      const dead = new Set(jobs.filter(({ state }) => state === 'dead').map(({ name }) => name))
      return (
        leaps.some(({ endsLocks }) => endsLocks) &&
        jobs.some(({ name, state }) => state === 'completed' && dead.has(name))
      )
    },
  },
}
