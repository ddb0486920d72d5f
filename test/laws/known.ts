// The breaches that do not end a seed: faults that are not fixed yet, and exceptions of the manual that no clause knows. Each excuses only
// its own situation. Whoever fixes one deletes it here.

import type { State } from './history.ts'
import type { Excuse } from './judge/excuses.ts'
import { staysDirect } from './world.ts'

export const KNOWN: Readonly<Record<string, Excuse>> = {
  'on a topic, a last lock that ends just after the success leaves a dead letter': {
    clauses: ['countsAgree'],
    harmsJobs: true,
    applies: ({ events: [standstill], jobs, text }, { world, leaps }) => {
      const queue = /\b(main|side)\b/.exec(text)?.[0]
      if (standstill?.type !== 'standstill' || staysDirect(world) || queue === undefined) return false
      const namesIn = (state: State): Set<string> =>
        new Set(standstill.views[queue]!.jobs.filter(one => one.state === state).map(({ name }) => name))
      const both = namesIn('dead').intersection(namesIn('completed'))
      return (
        leaps.some(({ endsLocks }) => endsLocks) && both.size > 0 && jobs.every(({ name }) => both.has(name))
      )
    },
  },
}
