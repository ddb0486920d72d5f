// A success that reaches the cluster within its lock is confirmed, and the job then neither runs again nor dies. For a result that
// cannot be stored, only a child or a job of BullMQ may fail, once.

import type { Job, Run } from '../history.ts'
import { type Facts, mayHaveChanged, NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const DONE: Law = {
  name: 'Done stays done',
  clauses: { successIsConfirmed, unstorableResultFailsOnce },
}

function* successIsConfirmed(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.jobs) {
    const run = facts.runsOf(job).find(one => isSuccess(job, one) && isWithinLock(facts, job, one))
    if (run === undefined || isRetriedBesideFailedChild(facts, job, run)) continue
    // A child that is added again brings those of its own children with it that are no longer kept.
    const mayBeForgotten = !facts.keepsStatus(job) || facts.mayBeRemoved(job, NEVER)
    if (job.parent !== null && mayBeForgotten && mayBeAddedAgain(facts, job, run)) continue
    const again = facts.runsOf(job).find(({ begun }) => begun > run.begun)
    const shown = facts.standstills.find(
      one => one.at > run.begun && (facts.listedAt(one, job)?.state ?? 'completed') !== 'completed',
    )
    yield (again ?? shown) === undefined || breach(`${job.name} has succeeded, and is not done`, [job], shown)
  }
}

function* unstorableResultFailsOnce(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.jobs) {
    const runs = facts.runsOf(job)
    for (const [i, run] of runs.entries()) {
      if (run.end?.outcome !== 'unstorable' || isSuccess(job, run) || !isWithinLock(facts, job, run)) continue
      const next = runs[i + 1]
      yield next === undefined ||
        facts.mayBeRetried(job, run.begun, next.begun) ||
        breach(`${job.name} has done its work again, for a result that cannot be stored`, [job])
    }
  }
}

/** On a full node, a removed ancestor that a retry has asked for may wait for room, while the children that it has left still run. */
function mayBeAddedAgain(facts: Facts, job: Job, { begun }: Run): boolean {
  const waitsForRoom = (one: Job): boolean =>
    facts.world.room !== null &&
    one.parent !== null &&
    facts.removalsOf(one).some(({ asked }) => facts.mayBeRetried(one, asked, begun))
  return facts.mayBeRetried(job, begun, NEVER) || facts.ancestorsOf(job).some(waitsForRoom)
}

/** BullMQ's own retry runs a parent without its failed children, and BullMQ refuses to complete it while one is failed or runs again. */
function isRetriedBesideFailedChild(facts: Facts, job: Job, { begun }: Run): boolean {
  const rest = facts.standstillBefore(begun)?.at ?? 0
  const hasSetback = (one: Job): boolean =>
    facts.runsOf(one).some(run => run.begun < begun && run.end?.outcome !== 'succeeded') ||
    facts.mayBeRemoved(one, begun)
  // Without a setback below it, a child has only just succeeded for the first time.
  const mayBeOpen = (child: Job): boolean =>
    !facts.mayHaveSucceeded(child, [child, ...facts.descendantsOf(child)].some(hasSetback) ? rest : begun)
  return (
    facts.childrenOf(job).some(child => facts.mayHaveDied(child, begun) && mayBeOpen(child)) &&
    facts.retriesOf(job).some(act => act.isOfBullmq && act.asked < begun && mayHaveChanged(act))
  )
}

function isSuccess({ parent }: Job, { end, library }: Run): boolean {
  return (
    end?.outcome === 'succeeded' || (end?.outcome === 'unstorable' && parent === null && library !== 'bullmq')
  )
}

function isWithinLock(facts: Facts, job: Job, { begun, end }: Run): boolean {
  const from = facts.standstillBefore(begun)?.at ?? 0
  const to = facts.standstillAfter(begun)?.at ?? NEVER
  // A parent that runs beside its children may be failed by one, and in BullMQ cannot complete before all.
  const mayRunEarly = facts
    .childrenOf(job)
    .some(({ ifFailed, isAddedLater }) => ifFailed === 'runParent' || isAddedLater)
  const mayBeFailed =
    mayRunEarly &&
    facts.childrenOf(job).some(child => facts.mayHaveDied(child, to) || facts.mayBeRemoved(child, to))
  return (
    end?.isAborted === false &&
    !facts.haveLocksEnded(from, to) &&
    !facts.removalsOf(job).some(({ asked, heard }) => asked < to && heard > from) &&
    !mayBeFailed
  )
}
