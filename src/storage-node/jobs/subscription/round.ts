// The transaction that makes jobs of events, and moves the cursor behind them.

import { after, type Soon } from 'dmq-wire/base/soon'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { takeOverRecord } from '../migration/records/old-job.ts'
import type { OldRecords } from '../migration/records/old-records.ts'
import type { Position } from '../rules/attempt.ts'
import { withoutLimit } from '../store/capacity.ts'
import { type JobTest, jobTestOf } from '../store/job-filter.ts'
import type { OpenTransaction, Transaction } from '../store/transaction.ts'
import { addEvent, isMatchOf, type Placing } from './add-event.ts'
import {
  type Cursor,
  idAt,
  isOutside,
  isPurgeOf,
  moved,
  rangeOf,
  runIdAt,
  wasParkedAt,
  withMergeEnd,
} from './cursor.ts'
import type { EventJob } from './event-job.ts'
import { keyedBy, parkingKeyOf } from './event-job.ts'
import type { ParkedKeys } from './parking/parked-keys.ts'
import { Parker } from './parking/parker.ts'
import type { Origin } from './parking/spans.ts'
import type { StoredCursor } from './stored-cursor.ts'
import type { Offer } from './topic-reader.ts'
import type { Event } from './topics.ts'

type Round = Offer & {
  readonly topicId: string
  /** The settings by which the events were made jobs. */
  readonly selected: Pick<Origin, 'where' | 'keyBy'>
  /** Null: the event does not match. */
  readonly jobs: ReadonlyMap<Event, EventJob | null>
  /** The events for whose jobs the node has space. */
  readonly allowed: ReadonlySet<Event>
  /** Only while the queue takes over from its share group. */
  readonly old: OldRecords | null
  /** Returns the sequence number that a barrier keeps for an event. Null: that cannot be told yet. */
  readonly turnOf: (position: Position) => number | null | undefined
}

/** `isHeldUp`: what is left of the fetched events cannot be taken now, or no longer follows the cursor. */
type Taken = { readonly added: number; readonly isHeldUp: boolean }

const TESTS = new WeakMap<DeadFilter, JobTest>()

const TAKES_ALL: JobTest = Object.assign(() => true, { keyHash: undefined, isOnlyKey: false })

function testOf(filter: DeadFilter): JobTest {
  if (!TESTS.has(filter)) TESTS.set(filter, jobTestOf(filter) ?? TAKES_ALL)
  return TESTS.get(filter)!
}

export async function takeEvents(
  transaction: OpenTransaction,
  stored: StoredCursor,
  parked: ParkedKeys,
  round: Round,
): Promise<Taken> {
  const cursor = stored.latest
  transaction.reserve(JSON.stringify(cursor).length)
  const { sources, events, merge } = round
  const isCurrent = sources.values().every(({ lane, next }) => rangeOf(cursor, lane)?.next === next)
  if (cursor.topicId !== round.topicId || !isCurrent || cursor.parkedBefore !== undefined)
    return { added: 0, isHeldUp: true }

  const counts = new Map(sources.values().map(source => [source, 0]))
  const parker = new Parker(parked, transaction, cursor, {
    selected: round.selected,
    isMerged: merge !== undefined,
  })
  const stopped = new Set<number>()
  let isHeldUp = false
  for (const event of events) {
    if (merge === undefined ? stopped.has(event.partition) : stopped.size > 0) continue
    const taking = takeEvent(transaction, cursor, round, parker, event)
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
    stored.put(transaction, parker.changes.write(moved(merged, moves)))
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
  parker: Parker,
  event: Event,
): Soon<Result> {
  const { where, keyBy } = round.selected
  const origin = { partition: event.partition, replay: round.replay, where, keyBy }
  const isReplay = origin.replay !== null
  const standing = isReplay ? undefined : round.old?.standingOf(event)
  if (standing === 'wait') return 'heldUp'
  const job = round.jobs.get(event)!
  if (job === null || standing === 'finished') return 'taken'
  if (isPurged(cursor, origin, event, job)) return 'taken'
  const turn = isReplay ? undefined : round.turnOf(event)
  if (turn === null || !round.allowed.has(event)) return 'heldUp'
  if ((!transaction.isEmpty || parker.changes.size > 0) && transaction.isHalfFull) return 'noRoomInBatch'
  if (parker.isActive) {
    const keyHash = parkingKeyOf(origin, event, job)
    if (keyHash === null) parker.closeSpans()
    else if (parker.parks({ origin, keyHash, offset: event.offset, turn })) return 'taken'
  }

  const storing = storeJob(transaction, event, job, own => {
    const past = standing && takeOverRecord(own, event, standing === 'unmet' ? undefined : standing, turn)
    return past === null
      ? null
      : {
          id: idAt(cursor, origin, event.offset),
          runId: runIdAt(cursor, origin, event.offset),
          turn,
          isReplay,
          past,
        }
  })
  return after(storing, (fits): Result => (fits ? 'taken' : 'noRoomInBatch'))
}

export function isPurged(cursor: Cursor, origin: Origin, event: Event, job: EventJob): boolean {
  return cursor.purges.some(purge => {
    const { filter, keyBy = origin.keyBy } = purge
    if (!isPurgeOf(purge, origin, event.offset)) return false
    if (purge.outside !== undefined) return isOutside(purge.outside, event.timestamp)
    // A parked event keeps the key under which it is shown.
    const own =
      keyBy === origin.keyBy || wasParkedAt(purge, origin, event.offset) ? job : keyedBy(keyBy, event, job)
    return isMatchOf(testOf(filter), event, own, idAt(cursor, origin, event.offset))
  })
}

/** Returns false, and stores nothing, if the job does not fit into the batch. `placing` returns null if the event needs no job. */
export function storeJob(
  transaction: OpenTransaction,
  event: Event,
  job: EventJob,
  placing: (own: Transaction) => Placing | null,
): Soon<boolean> {
  const savepoint = transaction.savepoint()
  const adding = transaction.run(own => {
    const placed = placing(own)
    if (placed === null) return
    addEvent(own, event, job, placed)
    withoutLimit(own)(1)
  })
  // What the topic has accepted must run, so an event that is alone may pass the usual size of a batch.
  return after(adding, () => savepoint.isEmpty || transaction.keepIfItFits(savepoint))
}
