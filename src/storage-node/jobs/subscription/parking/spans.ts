// What a queue stores of a parked key, as pure values. A *span* stands for all events of that key between two offsets of a partition, none
// of which is a job yet. A key has a list of spans, and its events become jobs in the order of that list.

import { assert } from '../../../../shared/base/assert.ts'
import type { Lane } from '../cursor.ts'

/** Where events were read, and by which settings. They are read again by the same, or other events would seem to be those of the key. */
export type Origin = Lane & { readonly where: string; readonly keyBy: string }

export type Span = Origin & {
  /** Names its row. A later span has a higher one. */
  readonly serial: number
  readonly keyHash: number
  /** No event of the key is left before `next`. `last`: the offset of its last one. */
  readonly next: number
  readonly last: number
  /** An upper bound, since compaction and purges remove events. */
  readonly count: number
  /** The first of `turns` sequence numbers that lie before the sends which came after its events. */
  readonly turn: number
  readonly turns: number
  /** Records of its range were deleted, so the events that it does not find are lost. */
  readonly hasGap?: true
}

/** An event that is to be parked. `turn`: the sequence number that a barrier has kept for it. */
export type Arrival = {
  readonly origin: Origin
  readonly keyHash: number
  readonly offset: number
  readonly turn: number | undefined
}

export type Surroundings = {
  /** Returns the sequence number of the key's first send behind this one; infinity: there is none, or the queue has no order. */
  readonly sendAfter: (turn: number) => number
  /** The spans up to this serial take no further events. */
  readonly closedUpTo: number
  /** True: the events of a key have an order across partitions. */
  readonly isMerged: boolean
  /** How many sequence numbers a new span keeps. */
  readonly turns: number
  /** Returns the first of so many new sequence numbers. */
  readonly reserve: (count: number) => number
}

/** A key with more spans has its events in many partitions, between which there is no order to keep. */
const SPANS_IN_ORDER = 8
/** So many offsets before a key's next event, a reader begins for other keys too. */
const NEAR = 10_000

export function hasOrigin(a: Origin, b: Origin): boolean {
  return a.partition === b.partition && a.replay === b.replay && a.where === b.where && a.keyBy === b.keyBy
}

/** Compares two spans of a key by the order in which they are served. */
export function inTheirOrder(a: Span, b: Span): number {
  return a.turn - b.turn || a.serial - b.serial
}

/** Returns the span that stands for a further event of a key: one of its spans, or a new one. */
export function spanWith(spans: readonly Span[], arrival: Arrival, around: Surroundings): Span {
  const { origin, keyHash, offset, turn = Number.POSITIVE_INFINITY } = arrival
  const last = spans.at(-1)
  const own = spans.findLast(span => hasOrigin(span, origin))
  assert(own === undefined || own.last < offset, 'the cursor reads a partition in its order')
  // A first span that grew for ever would starve the others.
  const mayGrow = own === last || (!around.isMerged && spans.length >= SPANS_IN_ORDER && own !== spans[0])
  if (own !== undefined && mayGrow && own.serial > around.closedUpTo && around.sendAfter(own.turn) >= turn)
    return {
      ...own,
      last: offset,
      count: own.count + 1,
      turns: own.turns + Number(turn === own.turn + own.turns),
    }

  const events = { ...origin, keyHash, next: offset, last: offset, count: 1 }
  if (!Number.isFinite(turn) || !Number.isFinite(around.sendAfter(turn))) {
    const first = around.reserve(around.turns)
    return { ...events, serial: first, turn: first, turns: around.turns }
  }
  // It goes before the next send, and behind the spans that do so too.
  const kept = spans.findLast(span => span.turn > turn && span.turn < around.sendAfter(turn)) ?? {
    turn,
    turns: 1,
  }
  return { ...events, serial: around.reserve(1), turn: kept.turn, turns: kept.turns }
}

/** Returns a span without its events before an offset, of which `taken` were found. Null: it has none left. */
export function spanFrom(span: Span, offset: number, taken = 0): Span | null {
  if (offset > span.last) return null
  return offset <= span.next ? span : { ...span, next: offset, count: Math.max(1, span.count - taken) }
}

/** Returns a span without its events from an offset on. Null: it has none left. */
export function spanBefore(span: Span, end: number): Span | null {
  if (end <= span.next) return null
  return end > span.last ? span : { ...span, last: end - 1, count: Math.min(span.count, end - span.next) }
}

/** A key that runs low. `next`: where a reader has to begin for its first span. `servedAt` grows with each read. */
export type Wanting = { readonly span: Span; readonly next: number; readonly servedAt: number }

/** Returns the key for which to read next: the one that has waited longest, or one shortly before it, so that one pass serves both. */
export function nextToServe<Key extends Wanting>(all: readonly Key[]): Key | undefined {
  if (all.length === 0) return undefined
  const longest = all.reduce((best, one) => (one.servedAt < best.servedAt ? one : best))
  return all.reduce(
    (best, one) =>
      one.next < best.next && one.next >= longest.next - NEAR && hasOrigin(one.span, longest.span)
        ? one
        : best,
    longest,
  )
}
