/** How the state of a repeating job changes. Times are epoch milliseconds. */

import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../shared/base/assert.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { Delivered, MarkerState, RepeatState } from '../log/own-records.ts'
import { nextRunAfter } from './times/run-times.ts'

/** A pattern that this node cannot follow, since its zone data are older than those of an earlier leader, is tried again after this. */
const UNKNOWN_ZONE_MS = 3_600_000
/** The state must stay small. The oldest runs are kept, since a hung one is among them. */
const EARLIER_RUNS_MAX = 8
const REQUESTS_MAX = 20
const PREVIOUS_RUNS_MAX = 4
const STOP_KEPT_MS = 86_400_000

export type Settings = Pick<RepeatState, 'timing' | 'overlap'>

/**
 * A new timing counts from now, but a run that is already due still comes. A pause stays. A text says why the timing has no run.
 * `before`: what the name has now, which is a marker after a stop.
 */
export function afterDefinition(
  before: RepeatState | MarkerState | null,
  settings: Settings,
  now: number,
): RepeatState | string {
  const known = before?.kind === 'repeat' ? before : null
  const keepsTiming = known !== null && isDeepStrictEqual(known.timing, settings.timing)
  const nextAt = keepsTiming ? known.nextAt : nextRunAfter(settings.timing, now)
  if (typeof nextAt === 'string') return nextAt
  if (known === null) {
    const fresh = { kind: 'repeat', skipped: 0, skippedInARow: 0, ...settings, nextAt } as const
    return before?.kind === 'marker'
      ? { ...fresh, earlier: runsOfMarker(before), isPaused: before.isPaused }
      : fresh
  }
  if (keepsTiming || known.nextAt <= now || known.extra?.isPending) return { ...known, ...settings }
  return { ...known, ...settings, nextAt }
}

/**
 * Returns what stays of a job that is stopped: the runs that one with its name must not overlap, and its pause. Some applications
 * stop and define all their jobs at each start. Null: nothing stays.
 */
export function afterStop(state: RepeatState, now: number): MarkerState | null {
  const { isPaused } = state
  const runs = runsIn(state)
  const last = runs.pop()
  if (last === undefined && !isPaused) return null
  const position = last ?? { partition: -1, offset: -1 }
  const marker = { kind: 'marker', sendId: '', forMs: STOP_KEPT_MS, until: now + STOP_KEPT_MS } as const
  return { ...marker, ...position, earlier: runs.slice(0, EARLIER_RUNS_MAX), isPaused }
}

export function runsOfMarker({ earlier = [], partition, offset }: MarkerState): Delivered[] {
  return offset < 0 ? [] : [...earlier, { partition, offset }]
}

/** Runs that fall into a pause are left out, and not counted. */
export function afterPause(state: RepeatState, isPaused: boolean, now: number): RepeatState {
  assert(isPaused !== (state.isPaused ?? false), 'a pause begins or ends')
  return isPaused
    ? { ...state, isPaused }
    : { ...state, isPaused: undefined, nextAt: nextUnlessPaused(state, now) }
}

/** Returns when the next run would be due if the job were resumed now. */
export function nextUnlessPaused(state: RepeatState, now: number): number {
  const isMissed = state.isPaused && !state.extra?.isPending && state.nextAt <= now
  return isMissed ? followingTime(state, now) : state.nextAt
}

/** Makes a run due now, even if the last one is unfinished. The usual times go on after it. */
export function withExtraRun(state: RepeatState, requestId: string, now: number): RepeatState {
  // Its time makes its run id, so it must be another than that of the last run.
  const nextAt = Math.min(nextUnlessPaused(state, now), Math.max(now, (state.last?.dueAt ?? 0) + 1))
  const requestIds =
    state.extra && [state.extra.requestId, ...(state.requestIds ?? [])].slice(0, REQUESTS_MAX)
  return { ...state, nextAt, extra: { requestId, isPending: true }, ...(requestIds && { requestIds }) }
}

export function hasHadRequest({ extra, requestIds = [] }: RepeatState, requestId: string): boolean {
  return extra?.requestId === requestId || requestIds.includes(requestId)
}

/** The runs that must be finished, or else the one that is due is skipped. */
export function runsToAwait(state: RepeatState): Delivered[] {
  return state.overlap === 'allow' || state.extra?.isPending ? [] : runsIn(state)
}

function runsIn({ earlier = [], last }: RepeatState): Delivered[] {
  return last === undefined ? [...earlier] : [...earlier, { partition: last.partition, offset: last.offset }]
}

export function afterDelivery(state: RepeatState, position: Delivered, now: number): RepeatState {
  // An extra run has not waited for those before it, so the next usual one must.
  const hasPassedOthers = state.overlap === 'skip' && state.extra?.isPending
  return {
    ...state,
    nextAt: followingTime(state, now),
    extra: state.extra && { ...state.extra, isPending: false },
    skippedInARow: 0,
    last: { ...position, dueAt: state.nextAt },
    previous: state.last && [state.last, ...(state.previous ?? [])].slice(0, PREVIOUS_RUNS_MAX),
    earlier: hasPassedOthers ? runsIn(state).slice(0, EARLIER_RUNS_MAX) : undefined,
  }
}

export function afterSkip(state: RepeatState, now: number): RepeatState {
  assert(runsToAwait(state).length > 0, 'a run is skipped only for one that it waits for')
  const { skipped, skippedInARow } = state
  return {
    ...state,
    nextAt: followingTime(state, now),
    skipped: skipped + 1,
    skippedInARow: skippedInARow + 1,
  }
}

/** Missed times are left out. */
function followingTime({ timing, nextAt }: RepeatState, now: number): number {
  const next = nextRunAfter(timing, Math.max(now, nextAt))
  return typeof next === 'number' ? next : now + UNKNOWN_ZONE_MS
}

/** A job that goes into its queue without passing a topic. `record`: as a target would get it. */
export type DueRun = {
  readonly record: KeyAndValue
  readonly isRepeating: boolean
  readonly isCurrent: () => boolean
  /** Returns the record that takes its place in the queue log. */
  readonly successorAt: (position: Delivered) => KeyAndValue
}
