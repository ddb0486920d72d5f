// A queue passes its share of a node by no more than a constant. Work goes on, or fails with its reason.

import { QUEUES } from '../world.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const ROOM: Law = {
  name: 'Room is counted ahead',
  clauses: { shareHolds, neighbourHasRoom, handlerIsNotRepeatedForEver, allWorkEnds },
}

/** The jobs and links by which a queue may pass its share. */
const BEYOND_SHARE = 2_000
/** More runs than this, none of which has used an attempt or has come further, will not end. */
const REPEATS_MAX = 20

function* shareHolds({ world: { room }, standstills }: Facts): Iterable<true | Breach> {
  if (room === null) return
  for (const standstill of standstills) {
    const { jobs, links } = standstill.views.main!
    const taken = jobs.length + links
    yield taken <= room + BEYOND_SHARE ||
      breach(`main has ${taken} jobs and links, and had room for ${room}`, [], standstill)
  }
}

function* neighbourHasRoom({ sends }: Facts): Iterable<true | Breach> {
  for (const sent of sends.filter(({ job }) => !QUEUES.some(queue => queue === job.queue)))
    yield sent.outcome === 'stored' || breach('the only job of another team was refused', [sent.job], sent)
}

function* handlerIsNotRepeatedForEver(facts: Facts): Iterable<true | Breach> {
  for (const job of facts.jobs) {
    const stopped = facts.runsOf(job).filter(({ end }) => end?.outcome === 'stopped')
    for (const repeats of Map.groupBy(stopped, ({ attempt }) => attempt).values())
      yield repeats.length <= REPEATS_MAX + facts.retriesOf(job).length ||
        breach(`the handler of ${job.name} has been stopped ${repeats.length} times in one attempt`, [job])
  }
}

/** The law on parents says which of those may wait. */
function* allWorkEnds(facts: Facts): Iterable<true | Breach> {
  for (const end of facts.standstills.filter(({ isEnd }) => isEnd)) {
    const left = facts.listableJobs.filter(
      job => facts.isUnfinishedAt(end, job) && !facts.listedAt(end, job)!.waitsForChildren,
    )
    yield left.length === 0 || breach(`${left.length} jobs neither end nor fail`, left, end)
  }
}
