// The transaction that makes jobs of parked events. It serves each key whose next event lies in the range that was read, and that has space.

import { needsKeptTurns, refillOf } from '../../rules/keys/parking.ts'
import { spareRowsOf } from '../../store/capacity.ts'
import type { OpenTransaction } from '../../store/transaction.ts'
import { type Cursor, idAt, runIdAt } from '../cursor.ts'
import type { EventJob } from '../event-job.ts'
import { isPurged, storeJob } from '../round.ts'
import type { StoredCursor } from '../stored-cursor.ts'
import type { Event } from '../topics.ts'
import { type ParkedKey, type ParkedKeys, SpanChanges } from './parked-keys.ts'
import { hasOrigin, type Span, spanFrom } from './spans.ts'

/** `keyHash` null: its key cannot be told any more. */
export type Found = { readonly event: Event; readonly job: EventJob; readonly keyHash: number | null }

/** The offsets from `from` up to `end` were read for `target`. `found`: those of their events that may be parked ones. */
export type Pass = {
  readonly target: Span
  readonly from: number
  readonly end: number
  readonly found: readonly Found[]
  /** The keys of later spans were not looked for. */
  readonly serialMax: number
  /** For how many jobs the node has space. It is negative beyond its limit. */
  readonly capacity: number
  readonly servedAt: number
}

/** A key that a pass serves. `stoppedAt`: its first event that is left. */
type Served = { readonly span: Span; space: number; added: number; taken: number; stoppedAt?: number }

/** Resolves with the offset up to which it has looked. */
export async function refill(
  transaction: OpenTransaction,
  stored: StoredCursor,
  parked: ParkedKeys,
  pass: Pass,
): Promise<number> {
  const { store } = transaction
  const { target, from, capacity } = pass
  const cursor = stored.latest
  const { parking } = parked
  const changes = new SpanChanges(parked, transaction)
  const served = new Map<number, Served>()
  const isCovered = ({ spans, next }: ParkedKey, end: number): boolean =>
    next >= from && next < end && spans[0]!.serial <= pass.serialMax && hasOrigin(spans[0]!, target)
  // The sends that wait for parked events may have filled the node.
  const withSpare = Math.max(capacity, spareRowsOf(store, store.keys.required.sums.openTakenIn))
  transaction.reserve(JSON.stringify(cursor).length)

  function servedAt(keyHash: number, offset: number): Served | undefined {
    const key = parked.all.get(keyHash)
    if (key === undefined || !isCovered(key, offset + 1) || offset > key.spans[0]!.last) return undefined
    const span = key.spans[0]!
    const space = refillOf(parking, parked.laneOf(keyHash), span.turns)
    return served.getOrInsert(keyHash, { span, space, added: 0, taken: 0 })
  }

  async function add({ event, job }: Found, turn?: number): Promise<boolean> {
    const id = idAt(cursor, target, event.offset)
    const runId = runIdAt(cursor, target, event.offset)
    return storeJob(transaction, event, job, () => ({ id, runId, turn, isReplay: target.replay !== null }))
  }

  /** Resolves with false if the pass has to end before this event. */
  async function take(one: Found): Promise<boolean> {
    const { event, job, keyHash } = one
    if (keyHash === null) {
      // It may be a parked one. As a dead job it is not lost, and says what is wrong.
      const isKnown = store.rowOf('status', idAt(cursor, target, event.offset)) !== undefined
      if (isKnown || isPurged(cursor, target, event, job)) return true
      return transaction.newRows < withSpare && add(one)
    }
    const own = servedAt(keyHash, event.offset)
    if (own === undefined || own.stoppedAt !== undefined) return true
    if (!isPurged(cursor, target, event, job)) {
      const lane = parked.laneOf(keyHash)
      const isNeeded = own.added === 0 && (lane.takenIn === 0 || lane.isBehindParked)
      if (own.added >= own.space || transaction.newRows >= (isNeeded ? withSpare : capacity)) {
        own.stoppedAt = event.offset
        return keyHash !== target.keyHash
      }
      if (!(await add(one, needsKeptTurns(store.rules, lane) ? own.span.turn + own.added : undefined)))
        return false
      own.added += 1
    }
    own.taken += 1
    const rest = spanFrom(own.span, event.offset + 1, own.taken)
    changes.replace(own.span, rest, own.span.hasGap ? own.span.count - own.taken : 0)
    return true
  }

  let { end } = pass
  for (const one of pass.found) {
    const isFull = changes.size + transaction.newRows > 0 && transaction.isHalfFull
    if (!isFull && (await take(one))) continue
    end = one.event.offset
    break
  }

  const scanned: [keyHash: number, next: number][] = []
  for (const [keyHash, key] of parked.all) {
    if (!isCovered(key, end)) continue
    const span = changes.of(keyHash)[0]
    if (span?.serial !== key.spans[0]!.serial) continue
    const next = served.get(keyHash)?.stoppedAt ?? end
    // Its last event is gone, or matches no more. What has no space here ends in a later pass.
    if (next > span.last && (keyHash === target.keyHash || !transaction.isHalfFull))
      changes.replace(span, null, span.hasGap ? span.count : 0)
    else scanned.push([keyHash, Math.min(next, span.last)])
  }

  const hasTurns = store.rules.isOrdered && transaction.newRows > 0
  const after: Cursor = changes.write(
    hasTurns ? { ...cursor, unparkedTurn: transaction.counters.lastTurn } : cursor,
  )
  if (after !== cursor) stored.put(transaction, after)
  transaction.whenEnded(isStored => {
    for (const [keyHash, next] of isStored ? scanned : []) {
      const key = parked.all.get(keyHash)!
      key.next = next
      key.servedAt = pass.servedAt
    }
  })
  return end
}
