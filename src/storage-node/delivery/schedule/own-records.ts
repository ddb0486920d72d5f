// The records that only the leader of a schedule writes. Each has the header `dmq-schedule-state`, and one of these as its JSON.
// Compaction keeps only the last record of an id, so each has all that is known of it.

import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import {
  dueOf,
  headerIn,
  REPEAT_PREFIX,
  SCHEDULE_HEADERS,
} from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Timing } from './times/run-times.ts'

/** Where a job lies in the target of its schedule. */
export type Delivered = { readonly partition: number; readonly offset: number }

/** `queue`: the share group whose work counts. Left out: the one with the name of the target, so a copy may have another name. */
type OfQueue = { readonly queue?: string | undefined }

/** A job that waits, and takes its id. `sendId` tells a repeat of its send from a duplicate. `forMs` null: until it is finished. */
export type UniqueState = OfQueue & { readonly sendId: string; readonly forMs: number | null }

/** What stays of a unique job that was delivered. At `until` its id is free, or it is checked whether its job is finished. */
export type MarkerState = UniqueState & Delivered & { readonly until: number }

export type RepeatState = OfQueue & {
  readonly timing: Timing
  readonly overlap: 'skip' | 'allow'
  readonly nextAt: number
  readonly last?: (Delivered & { readonly dueAt: number }) | undefined
  /** Runs before the last that may be unfinished, since extra runs followed them. */
  readonly earlier?: readonly Delivered[] | undefined
  /** Runs that were left out since the last one was unfinished: all of them, and those since the last delivery. */
  readonly skipped: number
  readonly skippedInARow: number
  /** The last request for an extra run. `isPending`: the next run is that one, and is not skipped. */
  readonly extra?: { readonly requestId: string; readonly isPending: boolean } | undefined
}

/** No record is larger than the job that it is made of by more than this. */
export const STATE_BYTES_MAX = 2_048

export type Kind = 'jobs' | 'markers' | 'repeats'

/** Null: it has none. Before level 18 a client could write anything under that name. */
export function stateIn<State>(record: KeyAndValue): State | null {
  const json = headerIn(record, SCHEDULE_HEADERS.state)
  try {
    const state = json && JSON.parse(json.toString())
    return typeof state?.sendId === 'string' || typeof state?.nextAt === 'number' ? state : null
  } catch {
    return null
  }
}

export function withState(
  { key, value, headers = [] }: KeyAndValue,
  state: UniqueState | MarkerState | RepeatState,
): KeyAndValue {
  const others = headers.filter(({ name }) => name !== SCHEDULE_HEADERS.state)
  return {
    key,
    value,
    headers: [...others, { name: SCHEDULE_HEADERS.state, value: Buffer.from(JSON.stringify(state)) }],
  }
}

const NO_VALUE = Buffer.alloc(0)

export function markerOf(key: Buffer, state: MarkerState): KeyAndValue {
  return withState({ key, value: NO_VALUE }, state)
}

/** Says what a stored record is, and when it is due. Null: a tombstone, or a record from before its topic was a schedule. */
export function meaningOf(
  record: KeyAndValue,
  appendedAt: number,
): { readonly kind: Kind; readonly due: number } | null {
  if (record.value === null) return null
  const state = stateIn<Partial<MarkerState & RepeatState>>(record)
  if (typeof state?.until === 'number') return { kind: 'markers', due: state.until }
  if (state?.nextAt !== undefined && isRepeatKey(record.key!)) return { kind: 'repeats', due: state.nextAt }
  const due = dueOf(record, appendedAt)
  return typeof due === 'number' ? { kind: 'jobs', due } : null
}

export function repeatKeyOf(name: string): Buffer {
  return Buffer.concat([REPEAT_PREFIX, Buffer.from(name)])
}

export function isRepeatKey(key: Buffer): boolean {
  return key[0] === 0 && key.subarray(0, REPEAT_PREFIX.length).equals(REPEAT_PREFIX)
}

export function repeatNameIn(key: Buffer): Buffer {
  return key.subarray(REPEAT_PREFIX.length)
}
