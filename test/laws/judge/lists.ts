// A job that matches throughout a listing is in it once. On a queue that stands still, counts, lists, previews and metrics agree.

import { type Job, type Listing, STATES, UNFINISHED } from '../history.ts'
import type { Facts } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const LISTS: Law = {
  name: 'A list is whole',
  clauses: { listHasEachJobOnce, countsAgree, nothingRunsWithoutAWorker, previewAgrees, cronOutcomeAgrees },
}

function* listHasEachJobOnce(facts: Facts): Iterable<true | Breach> {
  for (const listing of facts.listings) {
    const times = Map.groupBy(listing.names, name => name)
    const meant = facts.listableJobs.filter(job => matchesThroughout(facts, listing, job))
    const wrong = meant.filter(({ name }) => times.get(name)?.length !== 1)
    const missing = wrong.filter(({ name }) => !times.has(name)).length
    if (meant.length > 0)
      yield wrong.length === 0 ||
        breach(
          `of ${meant.length} jobs, ${missing} are missing and ${wrong.length - missing} come twice`,
          wrong,
          listing,
        )
  }
}

/** A listing asks for the unfinished jobs, or for all. */
function matchesThroughout(facts: Facts, { queue, scope, asked, heard }: Listing, job: Job): boolean {
  if (!facts.isInScope(job, queue, scope) || facts.knownAt(job) > asked || facts.mayBeRemoved(job, heard))
    return false
  if (facts.mayBeParked(job, asked)) return false
  if (scope.states === undefined && facts.keepsStatus(job)) return true
  return !facts.mayHaveSucceeded(job, heard) && !facts.mayHaveDied(job, heard)
}

function* countsAgree(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills)
    for (const [queue, { jobs, counts }] of Object.entries(standstill.views)) {
      const lists = Object.groupBy(jobs, ({ state }) => state)
      for (const [way, counted] of Object.entries(counts)) {
        const wrong = STATES.filter(
          state => (counted[state] ?? lists[state]?.length ?? 0) !== (lists[state]?.length ?? 0),
        )
        const told = wrong.map(
          state => `${counted[state]} ${state} jobs, and the list ${lists[state]?.length ?? 0}`,
        )
        yield wrong.length === 0 || breach(`in ${queue}, ${way} has ${told.join('; ')}`, [], standstill)
      }
      const twice = [...Map.groupBy(jobs, ({ name }) => name)].flatMap(
        ([name, all]) => (all.length > 1 && facts.job(name)) || [],
      )
      yield twice.length === 0 ||
        breach(`${twice.length} jobs of ${queue} are listed twice`, twice, standstill)
    }
}

function* nothingRunsWithoutAWorker(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills) {
    const running = Object.values(standstill.views).flatMap(({ jobs }) =>
      jobs.filter(({ state }) => state === 'running'),
    )
    const jobs = running.flatMap(({ name }) => facts.job(name) ?? [])
    yield running.length === 0 ||
      breach(`${running[0]!.name} is listed as running, and no handler runs`, jobs, standstill)
  }
}

function* previewAgrees({ standstills }: Facts): Iterable<true | Breach> {
  for (const standstill of standstills)
    for (const [queue, { jobs, unread, details, schedulers = [] }] of Object.entries(standstill.views)) {
      if (details === undefined) continue
      const unfinished = jobs.filter(({ state }) => UNFINISHED.some(one => one === state))
      // A purge spares the next job of each job scheduler.
      const spared = schedulers.filter(name => unfinished.some(job => job.name === name))
      const count = unread + unfinished.length - spared.length
      yield details.purgePreview === count ||
        breach(
          `a purge of ${queue} would drop ${details.purgePreview} jobs, and the lists and the unread events have ${count}`,
          [],
          standstill,
        )
    }
}

function* cronOutcomeAgrees(facts: Facts): Iterable<true | Breach> {
  for (const standstill of facts.standstills)
    for (const { name, dueAt, outcome } of standstill.views.main?.details?.crons ?? []) {
      const runs = facts.runs.filter(run => run.job.startsWith(`${name}@`) && run.begun < standstill.at)
      // A worker of BullMQ does not tell which run it has.
      if (runs.some(run => run.dueAt === undefined)) continue
      const own = runs.filter(run => run.dueAt === dueAt)
      const mayBeRemoved = facts.acts.some(
        ({ effect, queue, scope: { id = name }, asked }) =>
          effect === 'remove' && queue === 'main' && id.startsWith(name) && asked < standstill.at,
      )
      const job = own[0] && facts.job(own[0].job)
      const hasSucceeded = job !== undefined && facts.mayHaveSucceeded(job, standstill.at)
      yield outcome !== 'done' ||
        hasSucceeded ||
        mayBeRemoved ||
        breach(
          `the last run of ${name} is shown as done, and has not succeeded`,
          job ? [job] : [],
          standstill,
        )
    }
}
