// Under order by key, a job begins before each job of its key that was sent after its acknowledgement, or behind it on the same
// connection. A job that is given back keeps its place.

import type { Job, Sent } from '../history.ts'
import { LIFTED } from '../history.ts'
import type { Facts } from './facts.ts'
import { NEVER } from './facts.ts'
import { type Breach, breach, type Law } from './law.ts'

export const ORDER: Law = {
  name: 'Order holds',
  clauses: { keyRunsInOrder, deadJobHoldsItsKey, refusalEndsItsKey, waitingJobsKeepTheirPlaces },
}

/** Returns the jobs of the queue `main` whose places follow from their sends alone, in that order. */
function inOrder(facts: Facts): Job[] {
  const { acts } = facts
  const isMoved = (job: Job): boolean =>
    acts.some(act => (act.effect === 'retry' || act.effect === 'move') && facts.mayMatch(act, job))
  return facts.jobs.filter(job => {
    const { queue, way, isDelayed, isIdShared, parent } = job
    const isInFlow = parent !== null || facts.childrenOf(job).length > 0
    return (
      queue === 'main' &&
      way !== 'cron' &&
      way !== 'replay' &&
      !isDelayed &&
      !isIdShared &&
      !isInFlow &&
      !isMoved(job)
    )
  })
}

function* keyRunsInOrder(facts: Facts): Iterable<true | Breach> {
  const { settings } = facts.world
  if (settings.order === undefined) return
  const keyed = inOrder(facts).filter(({ key }) => key !== null)
  for (const jobs of Map.groupBy(keyed, ({ key }) => key).values()) {
    /** Of the jobs so far, the one with the latest begin. */
    let earlier: { readonly job: Job; readonly begun: number } | undefined
    for (const job of jobs) {
      const runs = facts.runsOf(job)
      if (runs.length === 0) continue
      // A worker whose lock has ended may still begin its job.
      if (earlier !== undefined && !facts.haveLocksEnded(facts.sendOf(earlier.job).asked, earlier.begun))
        yield earlier.begun < runs[0]!.begun ||
          breach(`${job.name} has overtaken ${earlier.job.name}`, [job, earlier.job])
      const { begun } = runs.at(-1)!
      if (begun > (earlier?.begun ?? 0)) earlier = { job, begun }
    }
  }
}

function* deadJobHoldsItsKey(facts: Facts): Iterable<true | Breach> {
  const { world, standstills, acts } = facts
  if (world.settings.order === undefined) return
  const freedAt = acts.find(({ call }) => call === LIFTED)?.asked ?? NEVER
  for (const [i, after] of standstills.entries()) {
    const before = standstills[i - 1]
    if (before === undefined || after.at > freedAt) continue
    for (const job of facts.listableJobs.filter(
      ({ queue, key, parent, way }) =>
        queue === 'main' && key !== null && parent === null && way !== 'bullmq',
    )) {
      const last = facts.runsOf(job).findLast(({ begun }) => begun < before.at)
      const hasUsedUpAttempts =
        last?.isLast && last.library === 'dmq-queue' && last.end?.outcome === 'failed' && !last.end.isAborted
      const staysDead = [before, after].every(one => facts.listedAt(one, job)?.state === 'dead')
      const isTouched =
        facts.childrenOf(job).length > 0 || facts.mayBeRetried(job, last?.begun ?? 0, after.at)
      if (!hasUsedUpAttempts || !staysDead || isTouched) continue
      const passed = facts.runs.find(run => {
        const other = facts.job(run.job)
        return (
          run.begun > before.at && run.begun < after.at && other?.queue === 'main' && other.key === job.key
        )
      })
      yield passed === undefined ||
        breach(
          `${passed.job} has passed the dead job ${job.name}`,
          [facts.job(passed.job)!, job],
          before,
          after,
        )
    }
  }
}

/** No repeat could restore the order if a later job of its key were stored. */
function* refusalEndsItsKey({ world, sends }: Facts): Iterable<true | Breach> {
  if (world.settings.order === undefined) return
  const roots = sends.filter(({ job }) => job.queue === 'main' && job.key !== null && job.parent === null)
  for (const all of Map.groupBy(roots, ({ asked, job }) => `${asked} ${job.key}`).values()) {
    const first = all.findIndex(({ outcome }) => outcome === 'refused')
    if (first < 0) continue
    const stored: Sent | undefined = all.slice(first).find(({ outcome }) => outcome === 'stored')
    yield stored === undefined ||
      breach(`${stored.job.name} is stored behind a refused job of its key`, [stored.job, all[first]!.job])
  }
}

function* waitingJobsKeepTheirPlaces(facts: Facts): Iterable<true | Breach> {
  const jobs = inOrder(facts).filter(({ way }) => way !== 'record')
  const placeOf = new Map(jobs.map((job, i) => [job.name, i]))
  for (const standstill of facts.standstills) {
    const isFresh = (job: Job): boolean => !facts.runsOf(job).some(({ begun }) => begun < standstill.at)
    const waiting = standstill.views.main!.jobs.filter(
      ({ name, state }) =>
        (state === 'available' || state === 'blocked') && placeOf.has(name) && isFresh(facts.job(name)!),
    )
    for (const line of Map.groupBy(
      waiting,
      ({ state, key, priority }) => `${state} ${priority} ${key}`,
    ).values()) {
      const at = line.findIndex((one, i) => i > 0 && placeOf.get(one.name)! < placeOf.get(line[i - 1]!.name)!)
      const pair = at < 0 ? [] : [line[at - 1]!, line[at]!].map(({ name }) => facts.job(name)!)
      if (line.length > 1)
        yield at < 0 || breach(`${pair[0]!.name} waits ahead of ${pair[1]!.name}`, pair, standstill)
    }
  }
}
