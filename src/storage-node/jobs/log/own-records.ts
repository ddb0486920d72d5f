// The records that only the leader of a queue log writes. Each has the header `dmq-schedule-state`, and one of these as its JSON.
// Compaction keeps only the last record of an id, so each has all that is known of it.

import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { dueOf, headerIn, REPEAT_PREFIX } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Timing } from '../repeating/times/run-times.ts'

/** Where a job lies in the target of its queue log. */
export type Delivered = { readonly partition: number; readonly offset: number }

/** `queue`: in older releases, a further queue on the topic. It takes such records over when it is migrated. */
type OfQueue = { readonly queue?: string | undefined }

/** A delayed record that an older release has stored for a unique job. `forMs` null: it has taken its id until it was finished. */
export type UniqueState = OfQueue & {
  readonly kind: 'unique'
  readonly sendId: string
  readonly forMs: number | null
}

/**
 * What stays of a repeating job that was stopped, until the time `until`. Older releases have also stored one for each unique job that they
 * had delivered to a topic.
 */
export type MarkerState = Omit<UniqueState, 'kind'> &
  Delivered & {
    readonly kind: 'marker'
    readonly until: number
    /** Further runs that may be unfinished. */
    readonly earlier?: readonly Delivered[] | undefined
    /** That job was paused. If it has had no run, the offset is -1. */
    readonly isPaused?: true | undefined
  }

type PastRun = Delivered & { readonly dueAt: number }

export type RepeatState = OfQueue & {
  readonly kind: 'repeat'
  readonly timing: Timing
  readonly overlap: 'skip' | 'allow'
  readonly nextAt: number
  /** True: only an extra run is ever due. */
  readonly isPaused?: true | undefined
  readonly last?: PastRun | undefined
  /** A few runs before the last, the newest first. They are only shown. */
  readonly previous?: readonly PastRun[] | undefined
  /** Runs before the last that may be unfinished, since extra runs or a stop followed them. */
  readonly earlier?: readonly Delivered[] | undefined
  /** Runs that were left out since the last one was unfinished: all of them, and those since the last delivery. */
  readonly skipped: number
  readonly skippedInARow: number
  /** The last request for an extra run. `isPending`: the next run is that one, and is not skipped. */
  readonly extra?: { readonly requestId: string; readonly isPending: boolean } | undefined
  /** A few requests before that one, the newest first. They may be repeated too. */
  readonly requestIds?: readonly string[] | undefined
}

/** Names a batch that is on its way to the target. No other batch has this producer and epoch, and it cannot lie before `fromOffset`. */
export type BatchState = {
  readonly kind: 'batch'
  readonly producerId: number
  readonly producerEpoch: number
  readonly fromOffset: number
}

export type OwnState = UniqueState | MarkerState | RepeatState | BatchState

const QUEUE_FOLLOWS = '\0dmq-queue:'
/** Of the JSON. A field that an older release may pass over needs no new one. */
const VERSION = 1
/** No record is larger than the job that it is made of by more than this. */
export const STATE_BYTES_MAX = 2_048

/** The table of `QueueLogLeader` that has an id. */
export type TableName = 'jobs' | 'markers' | 'repeats'

/** Null: it has none. Before level 18 a client could write anything under that name. */
export function stateIn(record: KeyAndValue): OwnState | null {
  const json = headerIn(record, SCHEDULE_HEADERS.state)
  if (json === null) return null
  try {
    const { version, ...state } = JSON.parse(json.toString())
    if (version !== undefined) return version === VERSION && isWhole(state) ? state : null
    const old = { ...state, kind: kindAtLevel18(state) }
    return isWhole(old) ? old : null
  } catch {
    return null
  }
}

/** For a record that has a state. */
export function isStoredSinceLevel19(record: KeyAndValue): boolean {
  return JSON.parse(`${headerIn(record, SCHEDULE_HEADERS.state)}`).version !== undefined
}

/** Null too if the record is of another kind. */
export function stateOfKind<Kind extends OwnState['kind']>(
  kind: Kind,
  record: KeyAndValue,
): Extract<OwnState, { kind: Kind }> | null {
  const state = stateIn(record)
  return state?.kind === kind ? (state as Extract<OwnState, { kind: Kind }>) : null
}

function kindAtLevel18(fields: object): OwnState['kind'] {
  if ('nextAt' in fields) return 'repeat'
  return 'until' in fields ? 'marker' : 'unique'
}

function isWhole(state: OwnState): boolean {
  switch (state.kind) {
    case 'unique':
      return typeof state.sendId === 'string'
    case 'marker':
      return typeof state.sendId === 'string' && typeof state.until === 'number'
    case 'repeat':
      return typeof state.nextAt === 'number'
    case 'batch':
      return typeof state.producerId === 'number'
    default:
      return false
  }
}

export function withState({ key, value, headers = [] }: KeyAndValue, state: OwnState): KeyAndValue {
  const json = JSON.stringify({ version: VERSION, ...state })
  const others = headers.filter(({ name }) => name !== SCHEDULE_HEADERS.state)
  return { key, value, headers: [...others, { name: SCHEDULE_HEADERS.state, value: Buffer.from(json) }] }
}

/** Of a marker. A null would be a tombstone. */
export const NO_VALUE = Buffer.alloc(0)

/** Says which table has a stored record, and when it is due. Null: none, as for a tombstone or a record from before its topic was a queue log. */
export function meaningOf(
  record: KeyAndValue,
  appendedAt: number,
): { readonly table: TableName; readonly due: number } | null {
  if (record.value === null) return null
  const state = stateIn(record)
  if (state?.kind === 'marker') return { table: 'markers', due: state.until }
  if (state?.kind === 'repeat' && isRepeatKey(record.key!))
    return {
      table: 'repeats',
      due: state.isPaused && !state.extra?.isPending ? Number.POSITIVE_INFINITY : state.nextAt,
    }
  const due = dueOf(record, appendedAt)
  return due.ok ? { table: 'jobs', due: due.value } : null
}

export function repeatKeyOf(name: string): Buffer {
  return Buffer.concat([REPEAT_PREFIX, Buffer.from(name)])
}

/** The key of a job whose name another queue on the topic had first. `queue` left out: the one with the name of the target. */
export function sharedRepeatKeyOf(name: string, queue = ''): Buffer {
  return repeatKeyOf(`${name}${QUEUE_FOLLOWS}${queue}`)
}

export function isRepeatKey(key: Buffer): boolean {
  return key[0] === 0 && key.subarray(0, REPEAT_PREFIX.length).equals(REPEAT_PREFIX)
}

export function parseRepeatName(key: Buffer): Buffer {
  const end = key.lastIndexOf(QUEUE_FOLLOWS)
  return key.subarray(REPEAT_PREFIX.length, end < 0 ? undefined : end)
}

export function isSharedRepeatKey(key: Buffer): boolean {
  return key.includes(QUEUE_FOLLOWS)
}
