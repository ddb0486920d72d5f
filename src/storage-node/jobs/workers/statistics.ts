// What those who watch a queue are told of it.

import type { DispatchFacts } from '../../../shared/protocol/peers/leader-messages.ts'
import type { JobTimes } from '../../attempts/job-times.ts'
import { limitOf, NO_DISPATCH_STATE } from '../rules/limits.ts'
import type { Store } from '../store/store.ts'
import type { Written } from '../store/transaction.ts'
import type { Dispatch } from './dispatch.ts'
import { WORKERS_MAX } from './idle-workers.ts'
import { countRunnable } from './next-jobs.ts'

/** Counts the attempts that a transaction has ended, for the metrics. */
export function countOutcomes(timesOf: () => JobTimes, { effects, now }: Written): void {
  const directEnds = effects.of('directEnd')
  const postponed = effects.of('postponed')
  if (directEnds.length + postponed.length === 0) return
  const times = timesOf()
  const { directOutcomes } = times
  directOutcomes.postponed += postponed.length
  for (const { outcome, hasDied, before } of directEnds) {
    if (outcome !== 'postponed') directOutcomes[outcome === 'dropped' ? 'removed' : outcome] += 1
    if (outcome === 'accepted' || outcome === 'released' || outcome === 'rejected')
      times.countRun(before.startedAt!, now)
    directOutcomes.died += Number(hasDied)
  }
}

/** For those who watch a queue. */
export async function dispatchFactsOf(
  store: Store,
  { locks, letters, idleWorkers }: Dispatch,
): Promise<DispatchFacts> {
  const { rules, table, queueLog, diskFault } = store
  const state = (await store.counters()).direct ?? NO_DISPATCH_STATE
  await locks.loaded()
  const { now } = queueLog
  const running = new Map(idleWorkers.map(name => [name, 0]))
  for (const { worker } of locks.all) running.set(worker, (running.get(worker) ?? 0) + 1)
  const { lanes } = store.keys
  lanes?.wake()
  const load = {
    running: table.count('active') + locks.droppedCount,
    available: lanes?.sums.available ?? countRunnable(table),
  }
  return {
    counts: {
      running: locks.size,
      oldestRunningMs: now - locks.all.reduce((first, { startedAt }) => Math.min(first, startedAt), now),
      dying: letters.count,
      letterFault: letters.error,
      ...(diskFault !== null && { diskFault }),
      isolated: locks.isolatedCount,
      limitedBy: limitOf(rules, state, load, now),
      heldUntil: state.heldUntil > now ? state.heldUntil : null,
      finished: state.finished,
      failed: state.failed,
    },
    workers: [...running].sort((a, b) => b[1] - a[1]).slice(0, WORKERS_MAX),
  }
}
