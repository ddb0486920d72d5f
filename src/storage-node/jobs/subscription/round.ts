// The transaction that makes jobs of events, and moves the cursor behind them.

import { after, type Soon } from '../../../shared/base/soon.ts'
import type { DeadFilter } from '../../../shared/protocol/rest/letter-schemas.ts'
import { takeOverRecord } from '../migration/records/old-job.ts'
import type { OldRecords } from '../migration/records/old-records.ts'
import type { Position } from '../rules/attempt.ts'
import { withoutLimit } from '../store/capacity.ts'
import { type JobTest, jobTestOf } from '../store/job-filter.ts'
import type { OpenTransaction } from '../store/transaction.ts'
import { addEvent, isMatchOf } from './add-event.ts'
import type { Purge } from './cursor.ts'
import { type Cursor, moved, purgesOf, rangeOf, runIdAt, withMergeEnd } from './cursor.ts'
import type { EventJob } from './event-job.ts'
import { keyedBy } from './event-job.ts'
import type { StoredCursor } from './stored-cursor.ts'
import type { Offer } from './topic-reader.ts'
import type { Event } from './topics.ts'

type Round = Offer & {
  readonly topicId: string
  /** Null: the event does not match. */
  readonly jobs: ReadonlyMap<Event, EventJob | null>
  /** The events for whose jobs the node has room. */
  readonly allowed: ReadonlySet<Event>
  /** Only while the queue takes over from its share group. */
  readonly old: OldRecords | null
  /** Returns the sequence number that a barrier keeps for an event. Null: that cannot be told yet. */
  readonly turnOf: (position: Position) => number | null | undefined
}

/** `isHeldUp`: what is left of the fetched events cannot be taken now, or no longer follows the cursor. */
type Taken = { readonly added: number; readonly isHeldUp: boolean }

const TESTS = new WeakMap<DeadFilter, JobTest>()

function testOf(filter: DeadFilter): JobTest {
  if (!TESTS.has(filter)) TESTS.set(filter, jobTestOf(filter)!)
  return TESTS.get(filter)!
}

export async function takeEvents(
  transaction: OpenTransaction,
  stored: StoredCursor,
  round: Round,
): Promise<Taken> {
  const cursor = stored.latest
  transaction.reserve(JSON.stringify(cursor).length)
  const { sources, events, merge } = round
  const isCurrent = sources.values().every(({ lane, next }) => rangeOf(cursor, lane)?.next === next)
  if (cursor.topicId !== round.topicId || !isCurrent) return { added: 0, isHeldUp: true }

  const counts = new Map(sources.values().map(source => [source, 0]))
  const stopped = new Set<number>()
  let isHeldUp = false
  for (const event of events) {
    if (merge === undefined ? stopped.has(event.partition) : stopped.size > 0) continue
    const taking = takeEvent(transaction, cursor, round, event)
    const result = taking instanceof Promise ? await taking : taking
    const source = sources.get(event.partition)!
    isHeldUp ||= result === 'heldUp'
    if (result === 'taken') counts.set(source, counts.get(source)! + 1)
    else stopped.add(event.partition)
  }

  const moves = Array.from(counts, ([source, count]) => source.moveAfter(count))
  const merged =
    merge?.end !== undefined && stopped.size === 0 ? withMergeEnd(cursor, round.replay, merge.end) : cursor
  if (moves.some(move => move.next !== rangeOf(cursor, move)!.next))
    stored.put(transaction, moved(merged, moves))
  transaction.whenEnded(isStored => {
    for (const [source, count] of isStored ? counts : []) source.took(count)
  })
  return { added: transaction.newRows, isHeldUp }
}

type Result = 'taken' | 'heldUp' | 'noRoomInBatch'

function takeEvent(transaction: OpenTransaction, cursor: Cursor, round: Round, event: Event): Soon<Result> {
  const lane = { partition: event.partition, replay: round.replay }
  const isReplay = lane.replay !== null
  const standing = isReplay ? undefined : round.old?.standingOf(event)
  if (standing === 'wait') return 'heldUp'
  const job = round.jobs.get(event)!
  if (job === null || standing === 'finished') return 'taken'
  const runId = runIdAt(cursor, lane, event.offset)
  const purges = cursor.purges.length === 0 ? [] : purgesOf(cursor, lane, event.offset)
  const { keyBy: present } = transaction.store.rules.subscription!
  const isPurgedBy = ({ filter, keyBy = present }: Purge): boolean =>
    isMatchOf(testOf(filter), event, keyBy === present ? job : keyedBy(keyBy, event, job), runId)
  if (purges.some(isPurgedBy)) return 'taken'
  const turn = isReplay ? undefined : round.turnOf(event)
  if (turn === null || !round.allowed.has(event)) return 'heldUp'
  if (!transaction.isEmpty && transaction.isHalfFull) return 'noRoomInBatch'

  const savepoint = transaction.savepoint()
  const adding = transaction.run(own => {
    const past = standing && takeOverRecord(own, event, standing === 'unmet' ? undefined : standing, turn)
    if (past === null) return
    addEvent(own, event, job, { runId, turn, isReplay, past })
    withoutLimit(own)(1)
  })
  // What the topic has accepted must run, so an event that is alone may pass the usual size of a batch.
  return after(
    adding,
    (): Result => (savepoint.isEmpty || transaction.keepIfItFits(savepoint) ? 'taken' : 'noRoomInBatch'),
  )
}
