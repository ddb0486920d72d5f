// What the leader of a partition tells a queue that takes over from its share group. The group hands out nothing any more.

import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { inShares } from '../../share-groups/in-shares.ts'
import type { ShareLeaders } from '../../share-groups/share-leaders.ts'
import type { SharePartitionLeader } from '../../share-groups/share-partition-leader.ts'
import { failureText, isFinal, type Job, NEW_JOB, REDRIVEN_JOB } from '../../shares/job.ts'
import type { ShareState } from '../../shares/share-state.ts'
import type { OldPartition, Unfinished } from './records/old-partition.ts'

type Request = RequestIn<typeof messages.listOldRecords>
type Asked = Request['partitions'][number]

/** The name under which releases 0.7 and 0.8 have locked records for a direct queue. */
const INTAKE_WORKER = '(the intake of the direct queue)'
/** A queue log that has lost everything gets only so many records of a partition again. Those before have begun, and may be the work of weeks. */
const RECENT_MAX = 1_000
const NOT_BEGUN: OldPartition = {
  next: 0,
  end: 0,
  dying: 0,
  removed: [],
  listedEnd: 0,
  records: [],
}
const NOT_KNOWN: OldPartition = { ...NOT_BEGUN, next: -1 }

export function serveOldRecords(delivery: ShareLeaders): void {
  delivery.broker.peers.serve(messages.listOldRecords, async request => {
    const { group, partitions: items } = request
    const results = await inShares<Asked, OldPartition>(
      delivery,
      { group, items, ifGone: NOT_BEGUN, ifNotBegun: 'begins' },
      (share, [asked]) => [answerOf(share, request, asked!)],
    )
    return { partitions: results.map(one => (one === UNKNOWN ? NOT_KNOWN : one)) }
  })
}

function answerOf(
  { partition, log, now }: SharePartitionLeader,
  request: Request,
  asked: Asked,
): OldPartition {
  // Until this node has heard that the group is a queue, it may hand out what it has listed.
  if (partition.rules.subscription === null) return NOT_KNOWN
  partition.giveBack(({ name }) => request.forgets || name === INTAKE_WORKER, now)
  const { state } = partition
  const { nextOffset: next, removed } = state.progress
  if (request.forgets) for (const which of ['waiting', 'available'] as const) partition.drop(which, next, now)

  const from = Math.max(asked.from, log.start)
  const unfinished = state.offsetsIn(from, next).filter(offset => isOpen(state.jobs.get(offset)!))
  const lost = lostIn(state, request, { ...asked, from }).take(request.max + 1)
  const offsets = [...new Set([...unfinished.slice(0, request.max + 1), ...lost])].sort((a, b) => a - b)
  return {
    next,
    end: log.end,
    dying: partition.dead.size,
    removed: [...removed],
    listedEnd: offsets[request.max] ?? Math.max(next, from),
    records: offsets.slice(0, request.max).map(offset => unfinishedOf(offset, state.jobs.get(offset))),
  }
}

/** The group itself writes the dead letter of a dead one. */
function isOpen({ state, cause }: Job): boolean {
  return state !== 'dead' && !isFinal(cause)
}

/**
 * Yields the records whose jobs the queue log has lost by a restore. The intake has stored each round before it told the group, so in a
 * healthy cluster the group is never ahead.
 */
function* lostIn(
  { ends }: ShareState,
  { schedule: queueLog, round }: Request,
  asked: Asked,
): Generator<number> {
  const ofGroup = ends.takenInBy(queueLog)
  if (ofGroup.round <= Math.max(0, round)) return
  const known = round < 0 ? (ofGroup.ranges.at(-1)?.end ?? 0) - RECENT_MAX : asked.takenInEnd
  for (const { first, end } of ofGroup.ranges)
    for (let offset = Math.max(first, known, asked.from); offset < end; offset++) yield offset
}

function unfinishedOf(offset: number, job: Job = NEW_JOB): Unfinished {
  const isRedriven = job.cause === 'none' && job.reason === REDRIVEN_JOB.reason
  return {
    offset,
    state: isRedriven ? 'redriven' : 'waiting',
    // The worker that holds it can no longer tell its outcome. So that attempt does not count, and the next waits for the end of its lock.
    attempts: job.deliveryCount - Number(job.state === 'acquired'),
    dueAt: Math.ceil(
      job.state === 'acquired' ? job.lockExpiresAt : job.state === 'available' ? job.dueAt : 0,
    ),
    reason: job.cause === 'none' ? '' : failureText(job),
  }
}
