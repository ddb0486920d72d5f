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
import { type Cursor, moved, purgesOf, rangeOf, runIdAt } from './cursor.ts'
import type { EventJob } from './event-job.ts'
import { keyedBy } from './event-job.ts'
import type { FetchedEvents } from './fetched-events.ts'
import type { StoredCursor } from './stored-cursor.ts'
import type { Event } from './topics.ts'

export type Offered = { readonly source: FetchedEvents; readonly events: readonly Event[] }

type Round = {
  readonly topicId: string
  readonly offered: readonly Offered[]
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
  const counts = new Map<FetchedEvents, number>()
  let isHeldUp = cursor.topicId !== round.topicId
  for (const { source, events } of isHeldUp ? [] : round.offered) {
    if (rangeOf(cursor, source.lane)?.next !== source.next) {
      isHeldUp = true
      continue
    }
    let count = 0
    for (const event of events) {
      const taking = takeEvent(transaction, cursor, round, source, event)
      const result = taking instanceof Promise ? await taking : taking
      isHeldUp ||= result === 'heldUp'
      if (result !== 'taken') break
      count += 1
    }
    counts.set(source, count)
  }

  const moves = Array.from(counts, ([source, count]) => source.moveAfter(count))
  if (moves.some(move => move.next !== rangeOf(cursor, move)!.next))
    stored.put(transaction, moved(cursor, moves))
  transaction.whenEnded(isStored => {
    for (const [source, count] of isStored ? counts : []) source.took(count)
  })
  return { added: transaction.newRows, isHeldUp }
}

type Result = 'taken' | 'heldUp' | 'noRoomInBatch'

function takeEvent(
  transaction: OpenTransaction,
  cursor: Cursor,
  round: Round,
  { lane }: FetchedEvents,
  event: Event,
): Soon<Result> {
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
