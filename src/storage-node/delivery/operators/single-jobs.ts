/** What the leader of a partition does with single jobs, for operators and for the leader of a schedule. */

import type { DROPPED_STATES } from '../../../shared/protocol/peers/job-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { Delivery } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import { reopenRecord } from '../shares/reopen-record.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import { changeJob } from '../workers/change-job.ts'
import type {
  ChangeResult,
  FinishedResult,
  JobAction,
  JobPosition,
  ReopenResult,
} from '../workers/leaders.ts'

/** A log is counted up to its end, so two counts fit together only if nothing was written between them. */
const COUNT_TRIES = 3

export function serveSingleJobs(delivery: Delivery): void {
  const { peers } = delivery.broker
  peers.serve(messages.reopenJobs, async ({ group, jobs: items }) => {
    const results = await inShares<(typeof items)[number], ReopenResult>(
      delivery,
      { group, items, ifGone: 'deleted' },
      (share, own) => Array.fromAsync(own, ({ offset, leaderEpoch }) => reopen(share, offset, leaderEpoch)),
    )
    return { results }
  })

  peers.serve(messages.changeJobs, async ({ group, action, jobs: items, counts }) => {
    const results = await inShares<JobPosition, ChangeResult>(
      delivery,
      { group, items, ifGone: 'unchanged', ifNotBegun: 'begins' },
      (share, own) =>
        changeEach(
          share,
          action,
          own.map(({ offset }) => offset),
        ),
    )
    return {
      results: counts
        ? results
        : results.map(one => (one === 'unchanged' || one === 'wasRunning' ? 'changed' : one)),
    }
  })

  peers.serve(messages.dropJobs, async ({ group, state, ends: items }) => {
    const counts = await inShares<JobPosition, number>(
      delivery,
      { group, items, ifGone: 0, ifNotBegun: 'begins' },
      (share, own) => Promise.all(own.map(({ offset }) => drop(share, state, offset))),
    )
    return {
      results: counts.map(count => (count === UNKNOWN ? UNKNOWN : 'changed')),
      counts: counts.map(count => (count === UNKNOWN ? 0 : count)),
    }
  })

  peers.serve(messages.checkFinished, async ({ group, jobs: items }) => {
    const results = await inShares<JobPosition, FinishedResult>(
      delivery,
      { group, items, ifGone: 'finished', ifNotBegun: 'unfinished' },
      (share, own) => own.map(({ offset }) => (isFinished(share, offset) ? 'finished' : 'unfinished')),
    )
    return { results }
  })
}

/** A dead job whose dead letter is on its way is `unchanged`: that letter stands for it. */
async function changeEach(
  share: SharePartitionLeader,
  action: JobAction,
  offsets: readonly number[],
): Promise<ChangeResult[]> {
  const { lettered, letterWrite } = share
  const dying = new Set(offsets.filter(offset => share.partition.dead.has(offset)))
  const results = offsets.map(offset => changeJob(share, action, offset))
  // So whoever has removed a job finds each letter that it will ever get.
  if (dying.size > 0) await letterWrite
  return results.map((result, i) =>
    dying.has(offsets[i]!) && lettered.has(offsets[i]!) ? 'unchanged' : result,
  )
}

/** Drops the jobs of a state that lie before an offset, and resolves with their number. */
async function drop(
  share: SharePartitionLeader,
  state: (typeof DROPPED_STATES)[number],
  before: number,
): Promise<number> {
  const { partition, log } = share
  // Only the leader knows which jobs still wait for their dead letters. Once that is written, a job may be retried.
  if (state === 'dying') {
    const results = await changeEach(
      share,
      'remove',
      [...partition.dead].filter(offset => offset < before),
    )
    return results.filter(result => result === 'changed').length
  }
  const end = Math.min(before, share.source.end)
  const { nextOffset, removed } = partition.state.progress
  const met = partition.drop(state, end, share.now)
  const next = Math.max(nextOffset, log.start)
  if (state === 'waiting' || next >= end) return met
  return (
    met +
    (await recordsBetween(log, next, end)) -
    removed.filter(offset => offset >= next && offset < end).length
  )
}

/** Compaction and the markers of transactions leave offsets without a record. */
async function recordsBetween(log: SharePartitionLeader['log'], first: number, end: number): Promise<number> {
  for (let tries = 0; tries < COUNT_TRIES; tries++) {
    const { highWatermark } = log
    const [all, later] = await Promise.all([
      log.countRecords(first),
      end < highWatermark ? log.countRecords(end) : 0,
    ])
    if (all === null || later === null) break
    if (log.highWatermark === highWatermark) return all - later
  }
  return end - first
}

async function reopen(
  share: SharePartitionLeader,
  offset: number,
  leaderEpoch: number,
): Promise<ReopenResult> {
  const { log } = share
  return offset >= log.end || log.epochAt(offset) !== leaderEpoch ? 'deleted' : reopenRecord(share, offset)
}

/** A job whose record is gone will never run: retention has deleted it, or its topic was created again. */
function isFinished({ log, partition }: SharePartitionLeader, offset: number): boolean {
  const isRunning = partition.state.jobs.get(offset)?.state === 'acquired'
  return offset >= log.end || (offset < log.start && !isRunning) || partition.isFinished(offset)
}
