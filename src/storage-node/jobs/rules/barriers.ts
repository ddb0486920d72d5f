// Order by key between the jobs that are sent to a queue and the records of its topic.
//
// A send is stored at once, and a record only when the cursor comes to it. So a send first stores a *barrier*, which keeps a sequence
// number free for each record that the topic has by then. Those records get these numbers, and so go before the job in the lane of their
// key. Nobody knows their keys before they are read, so no job with a key passes a barrier until all its records are taken in.

import { lowerBound } from '../../../shared/base/lower-bound.ts'
import type { Position } from './attempt.ts'

/** The offsets of a partition that the cursor has not passed. Null: the partition has no leader that answers. */
export type Backlog = { readonly first: number; readonly end: number } | null
/** `turn`: that of its first record. The backlog is null until the partition has a leader again. */
export type Span = { readonly turn: number; readonly backlog: Backlog }
/** It has a span for each partition. `topicId`: the lineage of the topic, which a restore keeps. `turn`: all its records lie before, and the jobs that wait for them behind. */
export type Barrier = { readonly topicId: string; readonly turn: number; readonly spans: readonly Span[] }

/** The placing of its row, beside its turn. Release 0.7 keeps the rows of this list, and reads only its own. */
export const BARRIER_ROWS = { list: 'counters', sortKey: 3 } as const
/** The turns that are kept for a backlog which is not known. */
const TURNS_IF_UNKNOWN = 2 ** 30

/** Returns the barrier for the records that `last` does not cover; null: there are none. `lastTurn`: the last one that is used. */
export function barrierFor(
  topicId: string,
  backlogs: readonly Backlog[],
  last: Barrier | undefined,
  lastTurn: number,
): Barrier | null {
  let next = lastTurn + 1
  const spans = backlogs.map((given, partition): Span => {
    const covered = last?.topicId === topicId ? last.spans[partition]?.backlog : undefined
    const turn = next
    if (given === null || covered === null) {
      next += covered === null ? 0 : TURNS_IF_UNKNOWN
      return { turn, backlog: null }
    }
    const backlog = behind(given, covered?.end)
    next += backlog.end - backlog.first
    return { turn, backlog }
  })
  return next === lastTurn + 1 ? null : { topicId, turn: next, spans }
}

/**
 * A barrier numbers its records partition by partition. So the records behind each gate of the cursor get one of their own, or they could
 * pass earlier ones of their key.
 */
export function barriersFor(
  topicId: string,
  backlogs: readonly Backlog[],
  gates: readonly (readonly number[])[],
  last: Barrier | undefined,
  lastTurn: number,
): Barrier[] {
  const all: Barrier[] = []
  const upTo = (gate: readonly number[]): Backlog[] =>
    backlogs.map((one, i) => one && { ...one, end: Math.max(one.first, Math.min(one.end, gate[i] ?? 0)) })
  for (const part of [...gates.map(upTo), backlogs]) {
    const barrier = barrierFor(topicId, part, all.at(-1) ?? last, all.at(-1)?.turn ?? lastTurn)
    if (barrier !== null) all.push(barrier)
  }
  return all
}

function behind({ first, end }: NonNullable<Backlog>, covered = 0): NonNullable<Backlog> {
  return { first: Math.max(first, covered), end: Math.max(end, covered) }
}

/** Returns a barrier with what is now known of the partitions that had no leader. It is the same object if that is nothing. */
export function completed(
  barrier: Barrier,
  before: Barrier | undefined,
  backlogs: readonly Backlog[],
): Barrier {
  const isLearnt = ({ backlog }: Span, partition: number): boolean =>
    backlog === null && backlogs[partition] != null
  if (!barrier.spans.some(isLearnt)) return barrier
  const spans = barrier.spans.map((span, partition) => {
    if (!isLearnt(span, partition)) return span
    const { first, end } = behind(backlogs[partition]!, before?.spans[partition]?.backlog?.end)
    // Of the barriers of one outage, only the first has kept turns for the partition.
    const turns = (barrier.spans[partition + 1]?.turn ?? barrier.turn) - span.turn
    return { ...span, backlog: { first, end: Math.min(end, first + turns) } }
  })
  return { ...barrier, spans }
}

/** Returns the partitions for which a barrier still waits. A log that an election has cut may end before its span. */
export function awaitedBy({ spans }: Barrier, backlogs: readonly Backlog[]): number[] {
  return [...spans.keys()].filter(partition => {
    const own = spans[partition]!.backlog
    const now = backlogs[partition]
    if (own !== null && own.first === own.end) return false
    return own === null || now == null || now.first < Math.min(own.end, now.end)
  })
}

/** Returns the turn that is kept for a record. Undefined: no send has come after it. Null: its barrier is not completed yet. */
export function turnAt(all: readonly Barrier[], { partition, offset }: Position): number | null | undefined {
  const isBefore = (i: number): boolean => {
    const span = all[i]!.spans[partition]
    return span === undefined || (span.backlog !== null && span.backlog.end <= offset)
  }
  const span = all[lowerBound(all.length, isBefore)]?.spans[partition]
  if (span === undefined) return undefined
  if (span.backlog === null) return null
  return offset < span.backlog.first ? undefined : span.turn + offset - span.backlog.first
}

/** Returns a barrier that waits for no record from this offset on: later ones there were written after it. It is the same object if it did not. */
export function cutAt(barrier: Barrier, partition: number, offset: number): Barrier {
  const span = barrier.spans[partition]
  if (span?.backlog == null || span.backlog.end <= offset) return barrier
  const backlog = { first: Math.min(span.backlog.first, offset), end: offset }
  return { ...barrier, spans: barrier.spans.with(partition, { ...span, backlog }) }
}
