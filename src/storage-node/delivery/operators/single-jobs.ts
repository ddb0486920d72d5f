/** What the leader of a partition does with single jobs, for operators and for the leader of a schedule. */

import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Delivery } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import { reopenRecord } from '../shares/reopen-record.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import { changeJob } from '../workers/change-job.ts'
import type { ChangeResult, FinishedResult, JobPosition, ReopenResult } from '../workers/leaders.ts'

export function serveSingleJobs(delivery: Delivery): void {
  const { peers } = delivery.broker
  peers.serve(messages.reopenJobs, async ({ group, jobs: items }) => {
    const results = await inShares<(typeof items)[number], ReopenResult>(
      delivery,
      { group, items, ifGone: 'deleted' },
      async (share, own) => {
        const each: ReopenResult[] = []
        for (const { offset, leaderEpoch } of own) each.push(await reopen(share, offset, leaderEpoch))
        return each
      },
    )
    return { results }
  })

  peers.serve(messages.changeJobs, async ({ group, action, jobs: items }) => {
    const results = await inShares<JobPosition, ChangeResult>(
      delivery,
      { group, items, ifGone: 'changed', ifNotBegun: 'begins' },
      async (share, own) => {
        const isDying = own.some(({ offset }) => share.partition.dead.has(offset))
        const each = own.map(({ offset }) => changeJob(share, action, offset))
        // So whoever has removed a job finds each letter that it will ever get.
        if (isDying) await share.letterWrite
        return each
      },
    )
    return { results }
  })

  peers.serve(messages.dropJobs, async ({ group, state, ends: items }) => {
    const results = await inShares<JobPosition, ChangeResult>(
      delivery,
      { group, items, ifGone: 'changed', ifNotBegun: 'begins' },
      async (share, own) => {
        for (const { offset } of own)
          if (state === 'dying') await dropDying(share, offset)
          else share.partition.drop(state, Math.min(offset, share.source.end), share.now)
        return own.map(() => 'changed')
      },
    )
    return { results }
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

/** Only the leader knows which jobs still wait for their dead letters. Once that is written, a job may be retried. */
async function dropDying(share: SharePartitionLeader, end: number): Promise<void> {
  for (const offset of [...share.partition.dead]) if (offset < end) share.partition.remove(offset)
  // So the purge of the dead letters, which follows, finds each that these will ever get.
  await share.letterWrite
}

async function reopen(
  share: SharePartitionLeader,
  offset: number,
  leaderEpoch: number,
): Promise<ReopenResult> {
  const { log } = share
  return offset >= log.end || log.epochAt(offset) !== leaderEpoch
    ? 'deleted'
    : reopenRecord(share, offset, true)
}

/** A job whose record is gone will never run: retention has deleted it, or its topic was created again. */
function isFinished({ log, partition }: SharePartitionLeader, offset: number): boolean {
  const isRunning = partition.state.jobs.get(offset)?.state === 'acquired'
  return offset >= log.end || (offset < log.start && !isRunning) || partition.isFinished(offset)
}
