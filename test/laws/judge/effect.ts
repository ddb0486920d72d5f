// A call that has resolved has taken effect, in every queue that it concerns. One that cannot finish says so.

import type { Job } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const EFFECT: Law = {
  name: 'A call that has resolved has taken effect',
  clauses: { flowIsChangedAtOnce, incompleteCallHasItsCause, delayedJobIsCancelled },
}

/** What the call is found to have done at the next standstill was done when it resolved. */
function* flowIsChangedAtOnce(facts: Facts): Iterable<true | Breach> {
  for (const glimpse of facts.events.filter(event => event.type === 'glimpse')) {
    const next = facts.standstillAfter(glimpse.at)
    const root = facts.job(glimpse.root)
    if (next === undefined || root === undefined) continue
    for (const job of facts.descendantsOf(root)) {
      const isUnfinished = glimpse.names.includes(job.name)
      yield isUnfinished === facts.isUnfinishedAt(next, job) ||
        // A failure goes up from parent to parent afterwards, which no call waits for.
        isUnfinished !== glimpse.removes ||
        breach(`${glimpse.call} had resolved, and had not reached ${job.name}`, [job, root], glimpse, next)
    }
  }
}

function* incompleteCallHasItsCause({ acts, world }: Facts): Iterable<true | Breach> {
  for (const act of acts.filter(({ takesDescendants, effect }) => takesDescendants || effect === 'retry'))
    yield !act.isIncomplete ||
      world.room !== null ||
      world.has.permissions ||
      breach(`${act.call} is incomplete, though no queue is full or forbidden`, [], act)
}

/** `cancel` reports nothing, so the standstills around it tell. A delayed parent counts while it waits for its children. */
function* delayedJobIsCancelled(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts.filter(({ isForDelayed, effect }) => isForDelayed && effect === 'remove')) {
    const around = facts.around(act)
    const job = facts.targetOf(act)
    if (around === null || job === undefined || act.refusal !== undefined || !hasOwnTime(facts, job)) continue
    const was = facts.listedAt(around[0], job)
    if (was?.state === 'scheduled' || was?.waitsForChildren)
      yield facts.listedAt(around[1], job) === undefined ||
        breach(`${act.call} has left ${job.name}`, [job], ...around, act)
  }
}

/** True if it is delayed, and nothing has run it or given it another time. */
function hasOwnTime(facts: Facts, job: Job): boolean {
  const isMoved = facts.acts.some(act => act.effect === 'move' && facts.mayMatch(act, job))
  const isRetried = [job, ...facts.descendantsOf(job)].some(one => facts.retriesOf(one).length > 0)
  return job.isDelayed && facts.runsOf(job).length === 0 && !isMoved && !isRetried
}
