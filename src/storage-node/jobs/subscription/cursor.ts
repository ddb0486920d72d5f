// How far a queue has read its topic, as a pure value. It is stored in the same commit as the jobs of the events before it.

import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { assert } from '../../../shared/base/assert.ts'
import type { TakeOver } from '../migration/records/old-records.ts'

/** By partition. */
type Offsets = readonly number[]

/** It reads from `next` up to `ends`. `gates`, `mergedTo`: as those of the cursor. */
export type Replay = {
  readonly generation: number
  readonly next: Offsets
  readonly ends: Offsets
  readonly gates: readonly Offsets[]
  readonly mergedTo?: number | undefined
}
/** It skips the matching events before `ends`, and those of the replays up to `generation`. `keyBy`: what gave their keys then. */
export type Purge = {
  readonly filter: DeadFilter
  readonly ends: Offsets
  readonly generation: number
  readonly keyBy?: string | undefined
  /** How far each replay had read, by its generation, and the cursor under 0. Events before that were parked. */
  readonly readTo?: Readonly<Record<number, Offsets>>
  readonly sparesParked?: boolean | undefined
  /** Set if it only keeps the replay of this generation to these times. Like any purge, it has to outlast that for its parked events. */
  readonly outside?: Times | undefined
}

/** Epoch milliseconds. `to` is left out. */
export type Times = { readonly from?: number | undefined; readonly to?: number | undefined }

/** The offsets from `ends` on may have had jobs in the time that the restore has undone. So their jobs have `generation` in their run ids. */
type Restore = { readonly ends: Offsets; readonly generation: number }

export type Cursor = {
  /** The config with which it has begun. */
  readonly from: string
  readonly topicId: string
  readonly lineage: string
  readonly next: Offsets
  /** The leader epoch of the record before `next`, by which a later leader finds a cut. */
  readonly epochs: readonly number[]
  /** Offsets that were deleted before they were read. */
  readonly lost: readonly number[]
  /** The offsets before these have had jobs already, for other records. So their jobs have `generation` in their run ids. */
  readonly reusedBefore: Offsets
  readonly generation: number
  readonly restores?: readonly Restore[] | undefined
  /** Set by {@link withNewRunIds}. */
  readonly firstGeneration?: number | undefined
  /** Of all replays and steps back. It follows the time, so that a log which was restored gives none out again. */
  readonly lastGeneration: number
  /** The ends of the topic at each time when it got more partitions. Keys have moved then, so nothing behind a gate is read before all in front of it. */
  readonly gates: readonly Offsets[]
  /** It has made no gates while its queue had no order by key. */
  readonly lacksGates?: true | undefined
  /** It has taken the events up to this time in the order of their timestamps, which `late-producers.ts` explains. */
  readonly mergedTo?: number | undefined
  readonly purges: readonly Purge[]
  readonly replays: readonly Replay[]
  /** The last requests for replays, with their responses. */
  readonly requests: readonly { readonly id: string; readonly events: number }[]
  /** The parked events from these offsets on are gone, and their spans are yet to be shortened. Until then nothing is read. */
  readonly parkedBefore?: Offsets | undefined
  /** No parked event has got a higher sequence number. */
  readonly unparkedTurn?: number | undefined
  /** Only while it takes over from the share group of its queue. */
  readonly takeOver?: TakeOver | undefined
}

/** One reader in one partition. `replay`: the generation of that; null: it is the cursor itself. */
export type Lane = { readonly partition: number; readonly replay: number | null }
export type Source = Pick<Cursor, 'topicId' | 'lineage'>

export const NO_EPOCH = -1
const REQUESTS_KEPT = 20

function nextGeneration(cursor: Cursor | undefined, now: number): number {
  return Math.max((cursor?.lastGeneration ?? 0) + 1, Math.floor(now))
}

/** `before`: the cursor of an earlier queue with this log, or in an earlier topic with this name. */
export function started(
  before: Cursor | undefined,
  from: string,
  source: Source,
  next: Offsets,
  now: number,
): Cursor {
  const generation = before === undefined ? 0 : nextGeneration(before, now)
  const length = Math.max(before?.next.length ?? 0, before?.reusedBefore.length ?? 0)
  return {
    from,
    ...source,
    next,
    epochs: next.map(() => NO_EPOCH),
    lost: next.map(() => 0),
    reusedBefore: Array.from({ length }, (_, i) =>
      Math.max(before!.next[i] ?? 0, before!.reusedBefore[i] ?? 0),
    ),
    generation,
    restores: before?.restores && [{ ends: [], generation }],
    lastGeneration: generation,
    gates: [],
    purges: [],
    replays: [],
    requests: [],
    ...(before && { parkedBefore: [] }),
  }
}

/** For a queue with the name of a deleted one. Its log is gone, so any offset may have had a job, for another event. */
export function withNewRunIds(cursor: Cursor, now: number): Cursor {
  const generation = nextGeneration(cursor, now)
  return {
    ...cursor,
    restores: [{ ends: [], generation }],
    lastGeneration: generation,
    firstGeneration: generation,
  }
}

/** For a topic with another id: a restored one has the same offsets under other epochs, up to `restoredEnds`. Any other is read from its start. */
export function inOtherTopic(
  cursor: Cursor,
  source: Source,
  partitions: number,
  restoredEnds: Offsets,
  now: number,
): Cursor {
  if (source.lineage !== cursor.lineage)
    return started(cursor, cursor.from, source, new Array<number>(partitions).fill(0), now)
  let after: Cursor = { ...cursor, ...source, epochs: cursor.next.map(() => NO_EPOCH) }
  for (const partition of cursor.next.keys()) {
    const end = partition < partitions ? restoredEnds[partition] : 0
    if (end !== undefined) after = cut(after, partition, end, NO_EPOCH, now)
  }
  if (restoredEnds.length > 0) {
    const generation = nextGeneration(after, now)
    const restores = [...(after.restores ?? []), { ends: restoredEnds, generation }]
    after = { ...after, restores, lastGeneration: generation }
  }
  const known = <T>(all: readonly T[]): T[] => all.slice(0, partitions)
  return { ...after, next: known(after.next), epochs: known(after.epochs), lost: known(after.lost) }
}

/** `gates`: those of the topic's past. Null: no order has to be kept. */
export function withGates(cursor: Cursor, gates: readonly Offsets[] | null): Cursor {
  if (gates === null) return { ...cursor, lacksGates: true }
  return tidied({ ...cursor, gates: [...gates, ...cursor.gates], lacksGates: undefined })
}

/** `gates`: in the partitions that it knows. Null: no order has to be kept. */
export function grown(cursor: Cursor, partitions: number, gates: readonly Offsets[] | null): Cursor {
  assert(partitions > cursor.next.length, 'a topic only gets more partitions')
  const padded = (all: readonly number[], fill: number): number[] =>
    Array.from({ length: partitions }, (_, i) => all[i] ?? fill)
  return tidied({
    ...cursor,
    next: padded(cursor.next, 0),
    epochs: padded(cursor.epochs, NO_EPOCH),
    lost: padded(cursor.lost, 0),
    gates: [...cursor.gates, ...(gates ?? []).map(gate => gate.slice(0, cursor.next.length))],
    ...(gates === null && { lacksGates: true }),
  })
}

/** The records from this offset on are gone, and others may take their place. */
export function cut(cursor: Cursor, partition: number, offset: number, epoch: number, now: number): Cursor {
  const { takeOver } = cursor
  const before = cursor.next[partition]!
  const limited = (all: Offsets): Offsets =>
    all.map((one, i) => (i === partition ? Math.min(one, offset) : one))
  const length = Math.max(partition + 1, cursor.reusedBefore.length)
  const isBack = offset < before
  const generation = isBack ? nextGeneration(cursor, now) : cursor.generation
  return tidied({
    ...cursor,
    next: limited(cursor.next),
    epochs: cursor.epochs.with(partition, epoch),
    reusedBefore: Array.from({ length }, (_, i) =>
      Math.max(cursor.reusedBefore[i] ?? 0, i === partition && isBack ? before : 0),
    ),
    generation,
    restores: cursor.restores?.map(one => ({ ...one, ends: limited(one.ends) })),
    lastGeneration: Math.max(generation, cursor.lastGeneration),
    gates: cursor.gates.map(limited),
    purges: cursor.purges.map(one => ({ ...one, ends: limited(one.ends) })),
    replays: cursor.replays.map(one => ({ ...one, ends: limited(one.ends), gates: one.gates.map(limited) })),
    parkedBefore: isBack ? limited(cursor.parkedBefore ?? cursor.next) : cursor.parkedBefore,
    takeOver: takeOver && { ...takeOver, met: limited(takeOver.met), ends: limited(takeOver.ends) },
  })
}

/** Returns the offsets that a lane may read now. Null: its replay has ended. */
export function rangeOf(
  cursor: Cursor,
  { partition, replay }: Lane,
): { readonly next: number; readonly end: number } | null {
  const own = replay === null ? cursor : cursor.replays.find(({ generation }) => generation === replay)
  if (own === undefined) return null
  const ends = own.gates[0] ?? ('ends' in own ? own.ends : null)
  return {
    next: own.next[partition] ?? 0,
    end: ends === null ? Number.POSITIVE_INFINITY : (ends[partition] ?? 0),
  }
}

/** Returns the lanes of the cursor, or of its first replay, that may have something to read. */
export function lanesOf(cursor: Cursor, ofReplay: boolean): Lane[] {
  const replay = ofReplay ? cursor.replays[0]!.generation : null
  return cursor.next
    .map((_, partition) => ({ partition, replay }))
    .filter(lane => {
      const { next, end } = rangeOf(cursor, lane)!
      return next < end
    })
}

/** `isLost`: the records that the lane passes were deleted. */
export type Move = Lane & { readonly next: number; readonly epoch: number; readonly isLost?: boolean }

export function moved(cursor: Cursor, moves: readonly Move[]): Cursor {
  const next = [...cursor.next]
  const epochs = [...cursor.epochs]
  const lost = [...cursor.lost]
  const replays = cursor.replays.map(one => ({ ...one, next: [...one.next] }))
  for (const { partition, replay, ...to } of moves) {
    const own = replay === null ? next : replays.find(({ generation }) => generation === replay)!.next
    assert(to.next >= own[partition]!, 'only a cut moves a lane back')
    if (replay === null) epochs[partition] = to.epoch
    if (replay === null && to.isLost) lost[partition]! += to.next - own[partition]!
    own[partition] = to.next
  }
  return tidied({ ...cursor, next, epochs, lost, replays })
}

/** Counts parked events that were deleted before they were read. */
export function withLost(cursor: Cursor, partition: number, count: number): Cursor {
  return { ...cursor, lost: cursor.lost.with(partition, cursor.lost[partition]! + count) }
}

export function withMergeEnd(cursor: Cursor, replay: number | null, mergedTo: number): Cursor {
  if (replay === null) return { ...cursor, mergedTo }
  const replays = cursor.replays.map(one => (one.generation === replay ? { ...one, mergedTo } : one))
  return { ...cursor, replays }
}

/**
 * Skips the events before `ends`, and those of the replays. With a filter only the matching ones, once they are reached. `asOf`: replays that
 * have begun later stay.
 */
export function purged(
  cursor: Cursor,
  ends: Offsets,
  filter: DeadFilter | undefined,
  {
    asOf = Number.POSITIVE_INFINITY,
    ...rest
  }: Pick<Purge, 'keyBy' | 'sparesParked'> & { asOf?: number | undefined } = {},
): Cursor {
  const generation = Math.min(asOf, cursor.lastGeneration)
  if (filter !== undefined || generation < cursor.lastGeneration || rest.sparesParked) {
    const readTo = Object.fromEntries([
      [0, cursor.next],
      ...cursor.replays.map(one => [one.generation, one.next]),
    ])
    return tidied({
      ...cursor,
      purges: [...cursor.purges, { filter: filter ?? {}, ends, generation, readTo, ...rest }],
    })
  }
  const next = cursor.next.map((one, i) => Math.max(one, ends[i] ?? 0))
  const epochs = cursor.epochs.map((epoch, i) => (next[i] === cursor.next[i] ? epoch : NO_EPOCH))
  return tidied({ ...cursor, next, epochs, lost: next.map(() => 0), replays: [], parkedBefore: [] })
}

/** True if a purge has come after an event, and before its job. */
export function isPurgeOf(purge: Purge, lane: Lane, offset: number): boolean {
  if (purge.outside !== undefined) return lane.replay === purge.generation
  if (purge.sparesParked && wasParkedAt(purge, lane, offset)) return false
  return lane.replay === null ? offset < (purge.ends[lane.partition] ?? 0) : lane.replay <= purge.generation
}

export function wasParkedAt({ readTo }: Purge, { partition, replay }: Lane, offset: number): boolean {
  return readTo !== undefined && offset < (readTo[replay ?? 0]?.[partition] ?? Number.POSITIVE_INFINITY)
}

/** `isAwaited`: parked events may match a purge. It is the same object if all are needed. */
export function withoutPassedPurges(cursor: Cursor, isAwaited: (purge: Purge) => boolean): Cursor {
  const purges = cursor.purges.filter(
    purge =>
      isBefore(cursor, purge.ends) ||
      cursor.replays.some(({ generation }) => generation <= purge.generation) ||
      isAwaited(purge),
  )
  return purges.length === cursor.purges.length ? cursor : { ...cursor, purges }
}

/** A replay ends at the cursor: the later events get their first jobs anyway. */
export function replayOf(
  cursor: Cursor,
  from: Offsets,
  to: Offsets,
  now: number,
  gates: readonly Offsets[] = [],
): Replay {
  const ends = cursor.next.map((next, i) => Math.min(next, to[i] ?? next))
  const next = ends.map((end, i) => Math.min(end, from[i] ?? end))
  return {
    generation: nextGeneration(cursor, now),
    next,
    ends,
    gates: gates.map(gate => gate.map((one, i) => Math.min(one, ends[i] ?? 0))),
  }
}

/** `times`: it takes only the events with these timestamps. */
export function withReplay(
  cursor: Cursor,
  replay: Replay,
  request: Cursor['requests'][number],
  times: Times = {},
): Cursor {
  const hasTimes = (times.from ?? times.to) !== undefined
  const others = hasTimes ? [{ filter: {}, ends: [], generation: replay.generation, outside: times }] : []
  return tidied({
    ...cursor,
    purges: [...cursor.purges, ...others],
    lastGeneration: replay.generation,
    replays: [...cursor.replays, replay],
    requests: [...cursor.requests.slice(1 - REQUESTS_KEPT), request],
  })
}

/** A record without a timestamp counts by its offset alone. */
export function isOutside({ from = 0, to = Number.POSITIVE_INFINITY }: Times, timestamp: number): boolean {
  return timestamp >= 0 && (timestamp < from || timestamp >= to)
}

/** Counts by partition the offsets that replays have yet to read. */
export function leftOf(replays: readonly Replay[], partitions: number): number[] {
  return Array.from({ length: partitions }, (_, i) =>
    sumOf(replays.map(({ next, ends }) => Math.max(0, (ends[i] ?? 0) - (next[i] ?? 0)))),
  )
}

export function sumOf(all: readonly number[]): number {
  return all.reduce((sum, one) => sum + one, 0)
}

/** Returns by partition the first offset that retention must leave. */
export function neededFrom({ next, replays }: Cursor): number[] {
  return next.map((own, i) =>
    replays.reduce(
      (first, one) => (one.next[i]! < one.ends[i]! ? Math.min(first, one.next[i]!) : first),
      own,
    ),
  )
}

/** Returns the run id of an event's job. No two reads of an offset give the same. */
export function runIdAt(
  cursor: Pick<Cursor, 'reusedBefore' | 'generation' | 'restores'>,
  { partition, replay }: Lane,
  offset: number,
): string {
  const ofCut = offset < (cursor.reusedBefore[partition] ?? 0) ? cursor.generation : 0
  const ofRestore = cursor.restores?.findLast(({ ends }) => offset >= (ends[partition] ?? 0))?.generation ?? 0
  const generation = replay ?? Math.max(ofCut, ofRestore)
  return `${partition}-${offset}${generation === 0 ? '' : `@${generation.toString(36)}`}`
}

/** Returns the id of an event's job. A queue that was made again has none of its predecessor's jobs, so there the position is free, and callers can tell it. */
export function idAt(cursor: Cursor, lane: Lane, offset: number): string {
  const position = `${lane.partition}-${offset}`
  const runId = runIdAt(cursor, lane, offset)
  return runId === `${position}@${cursor.firstGeneration?.toString(36)}` ? position : runId
}

/** True if the cursor has yet to reach some of these offsets. */
export function isBefore({ next }: Pick<Cursor, 'next'>, ends: Offsets = []): boolean {
  return ends.some((end, i) => (next[i] ?? 0) < end)
}

/** Drops what the cursor has passed. */
function tidied(cursor: Cursor): Cursor {
  const replays = cursor.replays
    .filter(one => isBefore(one, one.ends))
    .map(one => ({ ...one, gates: one.gates.filter(gate => isBefore(one, gate)) }))
  return { ...cursor, replays, gates: cursor.gates.filter(gate => isBefore(cursor, gate)) }
}
