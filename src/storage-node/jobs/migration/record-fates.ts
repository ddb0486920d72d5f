// What has become of single records that a queue of an older release has had in its topic.

import { DmqError } from 'dmq-wire/base/errors'
import type { ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { recordOf } from '../../share-groups/acquisition.ts'
import { inShares } from '../../share-groups/in-shares.ts'
import type { ShareLeaders } from '../../share-groups/share-leaders.ts'
import type { SharePartitionLeader } from '../../share-groups/share-partition-leader.ts'
import type { Position } from '../rules/attempt.ts'
import { runAt, runHeaderAmong } from '../store/job-record.ts'
import type { Store } from '../store/store.ts'
import type { Cursor } from '../subscription/cursor.ts'

/** `lockedUntil`: when the lock of a running one ends; else 0. */
export type Fate = ResponseIn<typeof messages.inspectRecords>['results'][number]
type RecordFate = Fate['fate']
/** `run` empty: whichever record lies there. */
type Asked = Position & { readonly run: string }

const WAITING: Fate = { fate: 'waiting', lockedUntil: 0 }
const NOT_KNOWN: Fate = { fate: UNKNOWN, lockedUntil: 0 }
const LOST: Fate = { fate: 'lost', lockedUntil: 0 }

/** Asks the leaders of the topic. Throws a `DmqError` if one does not say. `cursor` null: the queue has had none of those records. */
export async function fatesOf(
  { broker, source, queue: group }: Store,
  cursor: Cursor | null,
  all: readonly Asked[],
): Promise<Fate[]> {
  if (source === undefined || cursor === null) return all.map(() => LOST)
  const asked = all.map(one => ({ ...one, topicId: source.id }))
  const there = asked.filter(({ partition }) => partition < source.rows.length)
  const answers = await broker.peerClient.askLeaders(there, {
    message: messages.inspectRecords,
    requestOf: records => ({ group, records }),
    resultsOf: ({ results }) => results.map(one => (one.fate === UNKNOWN ? UNKNOWN : one)),
    ifDeleted: UNKNOWN,
  })
  if (answers.includes(UNKNOWN))
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `a leader of ${source.name}, or the coordinator of ${group}, does not say what has become of its records`,
    )
  const fates = new Map(there.map((one, i) => [one, answers[i] as Fate]))
  return asked.map(one => fates.get(one) ?? LOST)
}

export function serveRecordFates(delivery: ShareLeaders): void {
  delivery.broker.peers.serve(messages.inspectRecords, async ({ group, records: items }) => {
    const results = await inShares<(typeof items)[number], Fate>(
      delivery,
      { group, items, ifGone: WAITING },
      (share, own) =>
        Array.fromAsync(own, async ({ offset, run }) => {
          const job = share.partition.state.jobs.get(offset)
          const lockedUntil = job?.state === 'acquired' ? Math.ceil(job.lockExpiresAt) : 0
          return { fate: await checked(share, offset, run, fateOf(share, offset)), lockedUntil }
        }),
    )
    return { results: results.map(one => (one === UNKNOWN ? NOT_KNOWN : one)) }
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
