// Dead jobs can be retried, until their time is over or an operator drops them. What the alert counts is what a redrive would run.

import { type Act, type Job, type Listed, type Tick, UNFINISHED } from '../history.ts'
import { HOUR_MS } from '../world.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const DEAD: Law = {
  name: 'Dead jobs can be retried',
  clauses: { deadJobStays, redriveRunsAll },
}

/** `historyMax`, `keepFailed` and `removeOnFail` still apply. So does an id that another job has taken. */
function mayBeDropped({ world, outlastsHistory }: Facts, job: Job): boolean {
  return outlastsHistory || job.keepsNothing || job.isIdShared || world.settings.historyMax !== undefined
}

/** True if the node may have been full without any completed flow that could give way. A child takes a row, and its link another. */
function mayLackRoom(facts: Facts, from: number, to: number): boolean {
  const { room } = facts.world
  if (room === null) return false
  // Dead jobs may give way for a flow that is refused all the same, unless it could never fit.
  const mayFit = (job: Job): boolean => facts.descendantsOf(job).length < room
  const tried = new Set(
    facts.jobs
      .filter(job => job.parent === null && mayFit(job))
      .flatMap(root => [root, ...facts.descendantsOf(root)]),
  )
  const kept = facts.jobs.filter(job => {
    const { asked, heard, outcome } = facts.sendOf(job)
    return asked < to && (outcome !== 'refused' || (heard > from && tried.has(job)))
  })
  // A completed job gives way only after a minute, and each leap is longer than that.
  const leaptAt = facts.leaps.findLast(({ at }) => at < from)?.at ?? 0
  const isOpen = (job: Job | undefined): number =>
    Number(job !== undefined && !facts.mayHaveSucceeded(job, leaptAt))
  // The events of each write take a row for an hour, and an attempt can take two writes.
  const hourAgo = facts.leaps.findLast(({ at, ms }) => at < from && ms >= HOUR_MS)?.at ?? 0
  const events = 2 * facts.runs.filter(({ begun }) => begun > hourAgo && begun < to).length
  return kept.reduce((rows, job) => rows + isOpen(job) + isOpen(facts.job(job.parent ?? '')), events) >= room
}

function* deadJobStays(facts: Facts): Iterable<true | Breach> {
  for (const [i, after] of facts.standstills.entries()) {
    const before = facts.standstills[i - 1]
    if (before === undefined) continue
    const isFull = mayLackRoom(facts, before.at, after.at)
    for (const job of facts.listableJobs.filter(one => facts.listedAt(before, one)?.state === 'dead')) {
      const isTouched =
        facts.mayBeRemoved(job, after.at, job.parent === null ? before.at : 0) ||
        facts.mayBeRetried(job, before.at, after.at)
      if (!isTouched && !mayBeDropped(facts, job) && !(isFull && job.queue === 'main'))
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

function* redriveRunsAll(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts) {
    const around = facts.around(act)
    const { states, key, lot, id } = act.scope
    if (
      around === null ||
      act.effect !== 'retry' ||
      !states?.includes('dead') ||
      id !== undefined ||
      act.refusal ||
      act.isPartial
    )
      continue
    const [before, after] = around
    const left = facts.listableJobs.filter(
      job =>
        facts.isInScope(job, act.queue, act.scope) &&
        [before, after].every(standstill => facts.listedAt(standstill, job)?.state === 'dead') &&
        !mayBeDropped(facts, job) &&
        !mayBeCancelled(facts, job, act.asked),
    )
    const isWhole = (key ?? lot) === undefined && facts.world.settings.historyMax === undefined
    const { jobs } = after.views[act.queue]!
    // The runs of a cron share an id, so a redrive revives one at a time.
    const isTaken = ({ id }: Listed): boolean =>
      jobs.some(one => one.id === id && UNFINISHED.some(state => state === one.state))
    const runsOfCron = isWhole
      ? jobs.filter(one => one.state === 'dead' && facts.job(one.name) === undefined && !isTaken(one))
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
