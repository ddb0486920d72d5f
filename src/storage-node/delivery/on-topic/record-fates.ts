// What the leader of a partition tells the leader of a schedule about the records of tracked jobs.

import type { RecordFate } from '../../../shared/protocol/peers/job-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { runAt, runHeaderAmong } from '../job-store/job-record.ts'
import { recordOf } from '../shares/acquisition.ts'
import type { Delivery } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import { changeJob } from '../workers/change-job.ts'

export function serveRecordFates(delivery: Delivery): void {
  delivery.broker.peers.serve(messages.inspectRecords, async ({ group, jobs: items, dropsWaiting }) => {
    const results = await inShares<(typeof items)[number], RecordFate>(
      delivery,
      { group, items, ifGone: 'waiting' },
      async (share, own) => {
        const each: RecordFate[] = []
        for (const { offset, run } of own) {
          const fate = fateOf(share, offset)
          if (fate === 'waiting' && dropsWaiting) changeJob(share, 'remove', offset)
          each.push(await checked(share, offset, run, fate))
        }
        return each
      },
    )
    return { results }
  })
}

function fateOf({ log, partition }: SharePartitionLeader, offset: number): RecordFate {
  const { jobs, deaths, ends } = partition.state
  const job = jobs.get(offset)
  if (job?.state === 'acquired') return 'running'
  // A job that was redriven may be among the deaths too.
  if (job === undefined && ends.accepted.has(offset)) return 'accepted'
  if (job?.state === 'dead' || (job === undefined && (deaths.has(offset) || ends.dead.has(offset))))
    return 'dead'
  if (offset >= log.end || offset < log.start) return 'lost'
  return partition.isFinished(offset) ? 'finished' : 'waiting'
}

/**
 * Checks an end against the record itself. After a restore or an unclean election the offset may have another record, and the queue also
 * finishes an offset whose record was given up or compacted away. `run` empty: the status names no run.
 */
async function checked(
  share: SharePartitionLeader,
  offset: number,
  run: string,
  fate: RecordFate,
): Promise<RecordFate> {
  if (fate !== 'accepted' && fate !== 'dead' && fate !== 'finished') return fate
  const known = fate === 'accepted' && run === '' ? 'finished' : fate
  const record = offset < share.log.start ? 'deleted' : await recordOf(share, offset)
  if (record === null) return 'unknown'
  if (typeof record === 'string') return fate === 'finished' ? 'lost' : known
  const header = runHeaderAmong(
    record.headers.map(({ name, value }) => ({ name: `${name}`, value: value?.toString() ?? null })),
  )
  return run === '' || run === runAt(header, { partition: share.key.partition, offset }) ? known : 'lost'
}
