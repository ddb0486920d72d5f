// Nothing that is done to one queue changes the jobs of another, except along the links of a flow.

import type { Job, Received, Standstill } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const INDEPENDENCE: Law = {
  name: 'Queues are independent',
  clauses: { othersChangeNothing, eventRunsOncePerReading, sentJobStaysInItsQueue },
}

function* othersChangeNothing(facts: Facts): Iterable<true | Breach> {
  for (const act of facts.acts.filter(({ by }) => by !== undefined)) {
    const [before, after] = facts.around(act) ?? []
    if (before === undefined || after === undefined) continue
    const stateAt = (standstill: Standstill, job: Job) => facts.listedAt(standstill, job)?.state
    const changed = facts.listableJobs.filter(
      job => stateAt(before, job) !== undefined && stateAt(before, job) !== stateAt(after, job),
    )
    yield changed.length === 0 || breach(`${act.call} has changed another queue`, changed, before, act, after)
  }
}

const isEvent = ({ way, queue }: Job): boolean => queue === 'main' && (way === 'record' || way === 'replay')

function auditOf({ events }: Facts): Map<string, Received[]> {
  const all = events.filter(one => one.type === 'received').filter(({ queue }) => queue === 'audit')
  return Map.groupBy(all, ({ data }) => JSON.parse(data.value).job)
}

/** Whatever has become of an event in `main`, it has one run id in `audit`, and one more for each replay. */
function* eventRunsOncePerReading(facts: Facts): Iterable<true | Breach> {
  if (!facts.world.has.teams || !facts.standstills.some(({ isEnd }) => isEnd)) return
  const replays = facts.acts.filter(({ by, refusal }) => by === 'replay' && refusal === undefined)
  const audit = auditOf(facts)
  for (const job of facts.jobs.filter(one => isEvent(one) && facts.sendOf(one).outcome === 'stored')) {
    const runs = audit.get(job.name) ?? []
    const sure = replays.filter(({ asked }) => !facts.outlastsHistory && asked > (runs[0]?.at ?? asked))
    const possible = replays.filter(({ heard }) => heard > facts.sendOf(job).asked)
    const { size } = new Set(runs.map(({ runId }) => runId))
    yield (size > sure.length && size <= possible.length + 1) ||
      breach(`${job.name} has ${size} run ids in audit`, [job], ...possible, ...runs)
  }
}

function* sentJobStaysInItsQueue(facts: Facts): Iterable<true | Breach> {
  // An event outlasts the deletion of `main`.
  const events = new Set(
    facts.allEvents.flatMap(one => (one.type === 'sent' && isEvent(one.job) ? one.job.name : [])),
  )
  for (const [name, runs] of auditOf(facts)) {
    const job = facts.job(name)
    yield events.has(name) ||
      breach(`audit has run ${name}, which is no event`, job === undefined ? [] : [job], ...runs)
  }
}
