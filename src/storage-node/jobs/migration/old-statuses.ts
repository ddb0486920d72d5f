// Older releases could track a job on a topic: its status named a record there, and the share group decided who ran that.
// Each such job becomes one that waits in the queue's log. The cursor then passes over its record (`old-job.ts`).

import type { Soon } from 'dmq-wire/base/soon'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import { isSwitched } from '../../../shared/metadata/subscriptions.ts'
import type { TargetWriter } from '../../delayed-records/target-writer.ts'
import type { BatchState } from '../log/own-records.ts'
import type { Claim, Position } from '../rules/attempt.ts'
import { tokenOf } from '../rules/attempt.ts'
import type { Barrier } from '../rules/barriers.ts'
import { BARRIER_ROWS, barriersFor } from '../rules/barriers.ts'
import { expiredTooOften } from '../rules/lock-steps.ts'
import type { Finished, JobFacts, Runnable } from '../rules/status.ts'
import { finished, withFailure } from '../rules/step.ts'
import type { Row } from '../rules/table/status-table.ts'
import { sequenceOf } from '../rules/table/turn.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'
import type { Cursor } from '../subscription/cursor.ts'
import { putBarrier } from '../subscription/topic-barriers.ts'
import { withKeyHash } from './old-rows.ts'
import type { Fate } from './record-fates.ts'
import { fatesOf } from './record-fates.ts'
import { noteOldRecord, rowsAt } from './records/old-job.ts'

/** `claim`: the last lock that has begun its record. `dueAt`: the end of a backoff. */
type OnTopic = JobFacts & {
  readonly list: 'active' | 'waiting' | 'offered'
  readonly position: Position
  readonly claim?: Claim | undefined
  readonly dueAt?: number | undefined
}

/** Runs that may be in a partition of the topic, or not. `state` null: release 0.6 has sent them without a name. */
type Batch = { readonly partition: number; readonly state: BatchState | null }

const AT_ONCE = 500

/** Sees to it that none of those runs can still arrive. Resolves with why some can; null: none. */
export async function settleOldBatches(store: Store, writer: TargetWriter): Promise<string | null> {
  for (const row of store.table.slice('batches')) {
    const batch = await store.valueAt<Batch>(row)
    if (batch === undefined) continue
    const outcome =
      batch.state && store.source && (await writer.settle(store.source, batch.partition, batch.state))
    if (outcome?.kind === 'inDoubt') return outcome.message
    await store.write(transaction => transaction.deleteRow('batch', batch.partition))
  }
  return null
}

/** `cursor` null: the queue takes over from no share group. */
export async function migrateStatusesOnTopic(store: Store, cursor: Cursor | null): Promise<void> {
  const { table } = store
  const barrier = cursor === null ? 0 : await raiseBarrier(store, cursor)
  // Those that run come first in the order of their keys.
  const lists = ['active', 'waiting', 'offered'] as const
  for (const rows of lists.flatMap(list => inChunks(table.slice(list)))) {
    await store.prefetch(rows.map(({ offset }) => offset))
    const statuses = await Array.fromAsync(rows, row => store.statusAt(row) as Soon<OnTopic | undefined>)
    const jobs = statuses
      .filter(job => job !== undefined)
      .filter(job => job.position.partition !== NO_PARTITION)
    const fates = await fatesOf(
      store,
      cursor,
      jobs.map(({ position, run }) => ({ ...position, run })),
    )
    await store.writeEach([...jobs.entries()], (transaction, [i, job]) =>
      leaveTopic(transaction, job, fates[i]!, barrier > 0),
    )
    await store.caughtUp()
  }
  // Their records were still to be written, behind all others.
  const unsent = barrier === 0 ? [] : table.slice('ready').filter(({ turn }) => sequenceOf(turn) <= barrier)
  for (const rows of inChunks(unsent)) {
    await store.writeEach(rows, (transaction, row) => {
      const job = transaction.statusAt(row)
      if (job !== undefined) transaction.put({ ...job, turn: transaction.count('lastTurn') })
    })
    await store.caughtUp()
  }
}

function inChunks(rows: readonly Row[]): Row[][] {
  return Array.from({ length: Math.ceil(rows.length / AT_ONCE) }, (_, i) =>
    rows.slice(i * AT_ONCE, (i + 1) * AT_ONCE),
  )
}

/**
 * Under order by key, the topic has had the order of the jobs. A barrier keeps a place for each old record. A job with a status waits behind
 * it, until the cursor meets its record and gives it that place. Resolves with the turn of the barrier; 0: none is needed.
 */
async function raiseBarrier(store: Store, { from, next, gates, lineage, takeOver }: Cursor): Promise<number> {
  if (!store.rules.isOrdered || !isSwitched(from) || takeOver === undefined) return 0
  const backlogs = takeOver.ends.map((end, i) => ({ first: Math.min(end, next[i]!), end }))
  const last = await store.valueAt<Barrier>(rowsAt(store, BARRIER_ROWS).at(-1), 'intake')
  return store.write(transaction => {
    const all = barriersFor(lineage, backlogs, gates, last, transaction.counters.lastTurn)
    for (const barrier of all) putBarrier(transaction, barrier)
    return (all.at(-1) ?? last)?.turn ?? 0
  })
}

function leaveTopic(
  transaction: Transaction,
  stored: OnTopic,
  { fate, lockedUntil }: Fate,
  goesBehindBarrier: boolean,
): void {
  const { list, position, claim, dueAt: endOfBackoff = 0, ...job } = withKeyHash(transaction, stored)
  const moment = transaction.nextMoment()
  const waiting: Runnable = {
    ...job,
    list: job.priority > 0 ? 'prioritized' : 'ready',
    turn: goesBehindBarrier ? moment.sequence : list === 'active' ? (claim!.turn ?? job.turn) : job.turn,
    // Its worker must not end a later attempt.
    lostToken: Math.max(tokenOf(claim), job.lostToken ?? 0) || undefined,
    stalls: job.stalls + Number(list === 'active' && fate !== 'running'),
  }
  // Its record has no header by which it would be known as outdated.
  if (job.run === job.origin) noteOldRecord(transaction, position, {})

  const dueAt = Math.max(endOfBackoff, lockedUntil)
  if (fate === 'accepted')
    transaction.put(finished({ ...waiting, attempts: job.attempts + 1 }, 'completed', moment).status)
  else if (fate === 'dead') {
    const reason =
      claim === undefined
        ? 'a share consumer has rejected it, or has used up its attempts'
        : expiredTooOften(moment)
    // The share group writes its dead letter.
    transaction.put({
      ...(finished(withFailure(waiting, reason, moment.now), 'failed', moment).status as Finished),
      position,
    })
  } else if (dueAt > moment.now)
    transaction.put({
      ...waiting,
      list: 'delayed',
      claim: undefined,
      dueAt,
      availableAt: dueAt,
      starts: job.starts || 1,
    })
  else transaction.put(waiting)
}
