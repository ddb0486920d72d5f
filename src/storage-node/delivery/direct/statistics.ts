// What those who watch a direct queue are told of it.

import type { DirectFacts } from '../../../shared/protocol/peers/tracked-messages.ts'
import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import type { JobTimes } from '../../queues/job-times.ts'
import { sequenceOf } from '../../queues/table/turn.ts'
import { limitOf, NO_DIRECT_STATE } from '../../queues/tracked/direct-limits.ts'
import type { Store } from '../job-store/store.ts'
import type { Written } from '../job-store/transaction.ts'
import { LETTERS_AT_ONCE } from '../shares/dead-letters.ts'
import { WORKERS_MAX } from '../shares/idle-workers.ts'
import type { DirectQueue } from './direct-queue.ts'
import { countRunnable } from './next-jobs.ts'

/** Several batches of dead letters may be written before whoever asks has counted those. */
const DYING_TOLD_MAX = 20 * LETTERS_AT_ONCE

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

/** For those who watch a queue. Undefined: it has never been direct. */
export async function directFactsOf(
  store: Store,
  { locks, letters, idleWorkers }: DirectQueue,
): Promise<DirectFacts | undefined> {
  const { rules, table, schedule } = store
  const state = (await store.counters()).direct ?? (rules.isDirect ? NO_DIRECT_STATE : undefined)
  if (state === undefined) return undefined
  await locks.loaded()
  const { now } = schedule
  const running = new Map(idleWorkers.map(name => [name, 0]))
  for (const { worker } of locks.all) running.set(worker, (running.get(worker) ?? 0) + 1)
  const { lanes } = store.keys
  lanes?.wake()
  const load = {
    running: table.count('active') + locks.droppedCount,
    available: lanes?.sums.available ?? countRunnable(table),
  }
  const due = letters.due().slice(0, DYING_TOLD_MAX)
  const offsets = due.map(({ turn }) => sequenceOf(turn)).sort((a, b) => a - b)
  return {
    counts: {
      running: locks.size,
      oldestRunningMs: now - locks.all.reduce((first, { startedAt }) => Math.min(first, startedAt), now),
      dying: letters.count,
      letterFault: letters.error,
      isolated: locks.isolatedCount,
      limitedBy: rules.isDirect ? limitOf(rules, state, load, now) : null,
      heldUntil: rules.isDirect && state.heldUntil > now ? state.heldUntil : null,
      finished: state.finished,
      failed: state.failed,
    },
    workers: [...running].sort((a, b) => b[1] - a[1]).slice(0, WORKERS_MAX),
    dyingJobs: due.slice(0, 1).map(({ sortKey: since }) => ({
      topic: store.queue,
      partition: NO_PARTITION,
      ranges: offsets.map((offset): [number, number] => [offset, offset + 1]),
      since,
    })),
  }
}
