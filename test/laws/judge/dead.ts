// Dead jobs can be retried, until an operator drops them. What the alert counts is what a redrive would run.

import type { Standstill } from '../history.ts'
import { type Act, type Job, type Tick, UNFINISHED } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const DEAD: Law = {
  name: 'Dead jobs can be retried',
  clauses: { deadJobStays, redriveRunsAll, redriveAmidWorkRunsAll },
}

/** `keepFailed` and `removeOnFail` still apply. A cancelled job goes with the history. */
function mayBeDropped(facts: Facts, job: Job): boolean {
  const { world, outlastsHistory } = facts
  const isTrimmed = outlastsHistory || world.settings.historyMax !== undefined
  return job.keepsNothing || (isTrimmed && facts.removalsOf(job).some(({ effect }) => effect === 'cancel'))
}

function* deadJobStays(facts: Facts): Iterable<true | Breach> {
  for (const [i, after] of facts.standstills.entries()) {
    const before = facts.standstills[i - 1]
    if (before === undefined) continue
    for (const job of facts.listableJobs.filter(one => facts.listedAt(before, one)?.state === 'dead')) {
      const isTouched =
        facts.mayBeRemoved(job, after.at, job.parent === null ? before.at : 0) ||
        facts.mayBeRetried(job, before.at, after.at)
      if (!isTouched && !mayBeDropped(facts, job))
        yield facts.listedAt(after, job)?.state === 'dead' ||
          breach(`${job.name} is dead no more, and nobody has asked for that`, [job], before, after)
    }
  }
}

/** The retry of an ancestor that has gone on may only have ended its backoff, which revives nothing below it. */
function mayBeCancelled(facts: Facts, job: Job, by: Tick): boolean {
  const hasGoneOn = (one: Job, at: Tick): boolean => facts.runsOf(one).some(({ begun }) => begun < at)
  const mayLeaveIt = (act: Act): boolean =>
    act.asked < by &&
    facts.ancestorsOf(job).some(one => one === facts.targetOf(act) && hasGoneOn(one, act.heard)) &&
    facts.cancelOf(job, act.asked) !== undefined
  return facts.cancelOf(job, by) !== undefined || facts.retriesOf(job).some(mayLeaveIt)
}

/** A unique job that has an id refuses the retry of the dead ones with it. */
function isTaken({ views }: Standstill, queue: string, id: string | null): boolean {
  return views[queue]!.jobs.some(one => one.id === id && UNFINISHED.some(state => state === one.state))
}

/** A retry adds a child again that is gone. That fails if another unfinished job has its id by then. */
function mayLackItsId(facts: Facts, child: Job, before: Standstill, after: Standstill): boolean {
  return (
    child.isIdShared && facts.listedAt(before, child) === undefined && isTaken(after, child.queue, child.id)
  )
}

function isRedrive({ effect, scope: { states, id }, refusal, isPartial }: Act): boolean {
  return effect === 'retry' && states?.includes('dead') === true && id === undefined && !refusal && !isPartial
}

function* redriveRunsAll(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts.filter(isRedrive)) {
    const around = facts.around(act)
    const { key, lot } = act.scope
    if (around === null) continue
    const [before, after] = around
    const left = facts.listableJobs.filter(
      job =>
        facts.isInScope(job, act.queue, act.scope) &&
        [before, after].every(standstill => facts.listedAt(standstill, job)?.state === 'dead') &&
        !mayBeDropped(facts, job) &&
        !(job.isIdShared && isTaken(after, act.queue, job.id)) &&
        !facts.descendantsOf(job).some(child => mayLackItsId(facts, child, before, after)) &&
        !mayBeCancelled(facts, job, act.asked),
    )
    const isWhole = (key ?? lot) === undefined && facts.world.settings.historyMax === undefined
    const { jobs } = after.views[act.queue]!
    const runsOfCron = isWhole
      ? jobs.filter(one => one.state === 'dead' && facts.job(one.name) === undefined)
      : []
    yield left.length + runsOfCron.length === 0 ||
      breach(
        `${act.call} has left ${left.length} dead jobs, and ${runsOfCron.length} dead runs of cron`,
        left,
        before,
        act,
        after,
      )
  }
}

/** Beside workers and senders a job may be dead again by the next standstill. Without children it must have begun for that. */
function* redriveAmidWorkRunsAll(facts: Facts): Iterable<true | Breach> {
  const mayBeReserved = ({ queue, id }: Job): boolean =>
    facts.jobs.some(one => one.isUnique && one.queue === queue && one.id === id)
  for (const act of facts.acts.filter(one => isRedrive(one) && facts.around(one) === null)) {
    const before = facts.standstillBefore(act.asked)
    const after = facts.standstillAfter(act.heard)
    if (before === undefined || after === undefined || facts.haveLocksEnded(before.at, after.at)) continue
    const mayBeCancelledEver = (job: Job): boolean =>
      facts.removalsOf(job).some(({ effect, asked }) => effect === 'cancel' && asked < after.at)
    for (const job of facts.listableJobs)
      if (
        facts.listedAt(before, job)?.state === 'dead' &&
        facts.isInScope(job, act.queue, act.scope) &&
        facts.childrenOf(job).length === 0 &&
        !mayBeReserved(job) &&
        !mayBeCancelledEver(job)
      )
        yield facts.listedAt(after, job)?.state !== 'dead' ||
          facts.runsOf(job).some(({ begun }) => begun > before.at && begun < after.at) ||
          breach(`${act.call} has left ${job.name} dead`, [job], before, act, after)
  }
}
