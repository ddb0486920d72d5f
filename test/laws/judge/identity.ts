// Each acknowledged send or record becomes exactly one job, unless its id makes it a duplicate or a replacement. It keeps its
// `runId`, its key and its own settings.

import type { Job, Standstill } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'
import { restoreBringsAll, runIdOutlastsRestore } from './rewinds.ts'

export const IDENTITY: Law = {
  name: 'A job is one job',
  clauses: {
    noJobIsLost,
    runIdStays,
    runIdsDiffer,
    settingsStay,
    traceIsPassedOn,
    restoreBringsAll,
    runIdOutlastsRestore,
  },
}

function* noJobIsLost(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.listableJobs) {
    const { outcome, heard } = facts.sendOf(job)
    const since = outcome === 'stored' ? heard : facts.seenAt(job.name)
    const lacking = facts.standstills.find(
      one =>
        one.at > since &&
        facts.listedAt(one, job) === undefined &&
        !facts.mayWaitForRoom(job, one) &&
        !facts.mayBeUnread(job, one),
    )
    yield lacking === undefined ||
      mayBeGone(facts, job, lacking) ||
      breach(`${job.name} is in no list`, [job], lacking)
  }
}

function mayBeGone(facts: Facts, job: Job, { at }: Standstill): boolean {
  if (facts.mayBeRemoved(job, at)) return true
  const mayBeCancelled = facts.removalsOf(job).some(({ effect }) => effect === 'cancel')
  const mayDropIfDead = job.keepsNothing || mayBeCancelled
  return (
    !facts.keepsStatus(job) &&
    (facts.mayHaveSucceeded(job, at) || (mayDropIfDead && facts.mayHaveDied(job, at)))
  )
}

function* runIdStays(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.jobs) {
    const runIds = facts.runsOf(job).flatMap(({ runId }) => runId ?? [])
    if (runIds.length > 1)
      yield new Set(runIds).size === 1 ||
        breach(`${job.name} has got another runId`, [job], ...facts.removalsOf(job), ...facts.retriesOf(job))
  }
}

/** The copy of a dead letter is the same work. */
function* runIdsDiffer(facts: Facts): Iterable<true | Breach> {
  const owners = new Map<string, Job>()
  for (const job of facts.jobs.filter(({ way }) => way !== 'replay'))
    for (const runId of new Set(facts.runsOf(job).flatMap(run => run.runId ?? []))) {
      const other = owners.get(`${job.queue} ${runId}`)
      owners.set(`${job.queue} ${runId}`, job)
      yield other === undefined || breach(`${job.name} and ${other.name} have one runId`, [job, other])
    }
}

function* settingsStay(facts: Facts): Iterable<true | Breach> {
  const isMoved = (job: Job): boolean =>
    facts.acts.some(act => act.effect === 'move' && facts.mayMatch(act, job))
  for (const job of facts.listableJobs.filter(({ way }) => way !== 'replay')) {
    for (const run of facts.runsOf(job)) {
      if (run.key !== undefined)
        yield run.key === job.key || breach(`the handler of ${job.name} has got the key ${run.key}`, [job])
      // BullMQ's own retry keeps the attempts that a job has made.
      if (job.attempts !== null)
        yield run.isLast === run.attempt >= job.attempts ||
          breach(`${job.name} has lost its own attempts`, [job], ...facts.retriesOf(job))
    }
    const last = facts.standstills.findLast(one => facts.isUnfinishedAt(one, job))
    const listed = last && facts.listedAt(last, job)
    if (listed !== undefined && !isMoved(job))
      yield (listed.key === job.key && listed.priority === job.priority) ||
        breach(
          `${job.name} is listed with the key ${listed.key} and the priority ${listed.priority}`,
          [job],
          last,
        )
  }
}

/** What a subscriber of the channel `dmq.queue.send` adds to a job reaches its handler. */
function* traceIsPassedOn(facts: Facts): Iterable<true | Breach> {
  if (!facts.world.has.tracing) return
  for (const job of facts.jobs.filter(({ way }) => way === 'dmq-queue'))
    for (const { isTraced } of facts.runsOf(job).slice(0, 1))
      if (isTraced !== undefined)
        yield isTraced || breach(`${job.name} has not passed the channel of sends`, [job])
}
