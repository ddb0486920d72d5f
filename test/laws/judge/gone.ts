// A job that was reported removed, purged or cancelled never begins again, unless somebody asks for that very job, or retries an
// ancestor that was not cancelled. One that a worker has already been given may still begin.

import type { Act, Job, Tick } from '../history.ts'
import { capacityOf } from '../world.ts'
import { type Facts, mayHaveChanged, NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'
import { undoneJobStaysAway } from './rewinds.ts'

export const GONE: Law = {
  name: 'Gone is gone',
  clauses: { removedJobStaysAway, cancelledFlowStaysDead, vanishedJobStaysAway, undoneJobStaysAway },
}

function* removedJobStaysAway(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) if (act.effect === 'remove') yield* staysAway(facts, act)
}

function* cancelledFlowStaysDead(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) if (act.effect === 'cancel') yield* staysAway(facts, act)
}

function* staysAway(facts: Facts, act: Act): Iterable<true | Breach> {
  const target = facts.targetOf(act)
  const next = facts.standstillAfter(act.heard)
  if (target === undefined || act.isChanged !== true || next === undefined) return
  const given: Job[] = []
  for (const job of [target, ...(act.takesDescendants ? reachedBy(facts, act, target) : [])]) {
    const until = Math.min(
      revivalOf(facts, job, act.heard, act.effect === 'remove' ? target : undefined),
      lateRetryOf(facts, act, target),
    )
    const runs = facts.runsOf(job).filter(({ begun }) => begun > act.heard && begun < until)
    // No worker can have been given a child that a handler has added only afterwards.
    const late = runs.find(({ begun }) => begun > next.at || facts.sendOf(job).asked > act.heard)
    if (runs.length > 0) given.push(job)
    const isThere = (at: typeof next): boolean =>
      job === target && act.effect === 'remove'
        ? facts.listedAt(at, job) !== undefined
        : facts.isUnfinishedAt(at, job)
    const shown = facts.standstills.find(one => one.at > act.heard && one.at < until && isThere(one))
    const retry = facts.retriesOf(job).find(({ asked }) => asked > act.heard)
    yield (late ?? shown) === undefined ||
      breach(`${job.name} is back after ${act.call}`, [job, target], act, retry, shown)
  }
  const held = capacityOf(facts.world, 'main') + capacityOf(facts.world, 'side')
  yield given.length <= held ||
    breach(`${given.length} jobs began after ${act.call}, and the workers held ${held} at most`, given, act)
}

/** On a full node, the retry of an ancestor may still be on its way, also at a standstill. Returns when such a retry was asked. */
function lateRetryOf(facts: Facts, { asked }: Act, target: Job): Tick {
  if (facts.world.room === null) return NEVER
  const since = facts.standstillBefore(facts.standstillBefore(asked)?.at ?? 0)?.at ?? 0
  const parent = facts.ancestorsOf(target)[0]
  const retries = parent === undefined ? [] : facts.retriesOf(parent)
  return retries.find(act => act.asked > since && act.asked < asked && mayHaveChanged(act))?.asked ?? NEVER
}

/** A purge takes a job without its children, which then belong to no flow. So does history that is trimmed. */
function reachedBy(facts: Facts, act: Act, job: Job): Job[] {
  return facts.childrenOf(job).flatMap(child => {
    const mayBeTrimmed =
      !facts.keepsStatus(child) &&
      (facts.mayHaveDied(child, act.asked) || facts.mayHaveSucceeded(child, act.asked))
    return [
      child,
      ...(mayBeTrimmed || facts.mayBeRemoved(child, act.asked) ? [] : reachedBy(facts, act, child)),
    ]
  })
}

/** No job that a list has had, and a later one has not, comes again. That covers each purge, whatever it has reported. */
function* vanishedJobStaysAway(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.listableJobs) {
    const gone = facts.standstills.find(
      one => one.at > facts.seenAt(job.name) && facts.listedAt(one, job) === undefined,
    )
    if (gone === undefined) continue
    const since = facts.standstillBefore(gone.at)?.at ?? 0
    // A retry that has come first may still be adding the job.
    const until = revivalOf(facts, job, facts.standstillBefore(since)?.at ?? 0, job)
    const isBack = ({ at }: { readonly at: Tick }): boolean => at > gone.at && at < until
    const shown = facts.standstills.find(one => isBack(one) && facts.listedAt(one, job) !== undefined)
    const hasRun = facts.runsOf(job).some(({ begun }) => isBack({ at: begun }))
    const retry = facts.retriesOf(job).find(({ asked }) => asked > gone.at)
    yield (shown === undefined && !hasRun) ||
      breach(`${job.name} had vanished, and is back`, [job], ...facts.removalsOf(job), gone, retry, shown)
  }
}

/** Returns when somebody first asks for a job again. `removed`: the job or its ancestor, which no retry can find any more. */
function revivalOf(facts: Facts, job: Job, after: Tick, removed: Job | undefined): Tick {
  const family = [job, ...facts.ancestorsOf(job)]
  const left = family.slice(removed === undefined ? 0 : family.indexOf(removed) + 1)
  const revives = (act: Act, one: Job): boolean =>
    facts.mayMatch(act, one) && (act.scope.id !== undefined || facts.cancelOf(one, act.asked) === undefined)
  return (
    facts.retriesOf(job).find(act => act.asked > after && left.some(one => revives(act, one)))?.asked ?? NEVER
  )
}
