import type { Soon } from '../../../shared/base/soon.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { PUT_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob } from '../../queues/due-table.ts'
import type { Row } from '../../queues/table/status-table.ts'
import type { Status } from '../../queues/tracked/status.ts'
import { idHash } from './id-hash.ts'
import { plainEntryOf, reservedUntil, unfinishedRowOf } from './id-holders.ts'
import type { Markers } from './markers.ts'
import { unlessNotReady } from './not-ready.ts'
import { type MarkerState, stateIn, stateOfKind, type UniqueState, withState } from './own-records.ts'
import type { ScheduleLeader } from './schedule-leader.ts'
import { type IdVerdict, isSameJob, verdictOnId } from './unique-rules.ts'

export type UniqueJob = {
  readonly record: KeyAndValue & { readonly key: Buffer }
  /** A marker: the job is a dead one that is retried. */
  readonly state: UniqueState | MarkerState
}
export type PutResult = (typeof PUT_RESULTS)[number]

/** What the last record of an id says about a new job with it. `offset`: of that record. */
type Holder = { readonly offset: number; readonly verdict: 'free' | Exclude<PutResult, 'noRoom'> }

/** Throws `NotLeaderOrNotReady`. */
type StatusReader = (row: Row) => Soon<Status | undefined>
/** By the offsets of their rows. */
type Statuses = ReadonlyMap<number, Status | undefined>
const NO_STATUSES: Statuses = new Map()

/**
 * The ids that plain unique jobs take in one schedule. An id is taken while its job waits there, and then by its marker. Tracked
 * jobs take ids of the same space.
 */
export class UniqueJobs {
  /** Sends that have stored nothing, since their ids were taken. */
  duplicates = 0
  readonly #schedule: ScheduleLeader
  readonly #markers: Markers
  readonly #statusAt: StatusReader

  constructor(schedule: ScheduleLeader, markers: Markers, statusAt: StatusReader) {
    this.#statusAt = statusAt
    this.#schedule = schedule
    this.#markers = markers
  }

  /** Stores the jobs whose ids are free. It decides and appends in one turn of the event loop. `roomOf`: for how many new ids there is room. */
  async put(jobs: readonly UniqueJob[], roomOf: () => number): Promise<PutResult[]> {
    const schedule = this.#schedule
    const ids = jobs.map(({ record }) => idHash(record.key))
    const holders = await this.#holdersOf(
      jobs,
      ids.map(id => schedule.find(id)),
    )
    // They are read last, since a running job changes its status often.
    const statuses =
      schedule.tracked.table.size === 0
        ? NO_STATUSES
        : await this.#statusesOf(jobs.map(({ record }) => record.key))
    if (!schedule.isWritable) return jobs.map(() => UNKNOWN)

    let room = roomOf()
    const stored = new Map<string, KeyAndValue>()
    const results = jobs.map(({ record, state }, i): PutResult => {
      const holder = holders[i]
      const present = schedule.find(ids[i]!)
      if (holder?.verdict === 'stored') return 'stored'
      if (stored.has(ids[i]!.join())) return 'duplicate'
      if (present !== undefined && present.offset !== holder?.offset) return UNKNOWN
      const plain = present === undefined ? 'free' : holder!.verdict
      const verdict = this.#verdictOn(
        record.key,
        plain,
        statuses,
        state.kind === 'marker' ? state.sendId : undefined,
      )
      if (verdict !== 'free') return verdict
      if (present === undefined && room-- <= 0) return 'noRoom'
      stored.set(ids[i]!.join(), withState(record, state))
      return 'stored'
    })
    if (results.every(result => result === UNKNOWN)) return results
    if (!schedule.appendAll([...stored.values()]) || !(await schedule.confirm(stored.size > 0)))
      return jobs.map(() => UNKNOWN)
    this.duplicates += jobs.filter(
      ({ state }, i) => state.kind === 'unique' && results[i] === 'duplicate',
    ).length
    return results
  }

  /** Resolves with the time at which an id is free again. 0: that depends on a job. -1: it is free. The queue is not asked. */
  async takenUntil(key: Buffer): Promise<number> {
    const schedule = this.#schedule
    const entry = plainEntryOf(schedule, key.toString())
    const [record] = (await schedule.recordsOf(entry === undefined ? [] : [entry])).values()
    const marker = record === undefined ? null : stateOfKind('marker', record)
    const statuses = await this.#statusesOf([key])

    const { now } = schedule
    const markedUntil = marker?.forMs == null ? 0 : marker.until
    const isPlainTaken =
      marker === null ? entry?.table === 'jobs' : marker.forMs === null || markedUntil > now
    if (this.#verdictOn(key, isPlainTaken ? 'duplicate' : 'free', statuses) === 'free') return -1
    const until = Math.max(markedUntil, reservedUntil(schedule.tracked.table, key.toString()))
    return until > now && Number.isFinite(until) ? Math.ceil(until) : 0
  }

  #verdictOn(key: Buffer, plain: IdVerdict, statuses: Statuses, runId?: string): IdVerdict {
    const {
      tracked: { table },
    } = this.#schedule
    if (table.size === 0) return plain
    const id = key.toString()
    const row = unfinishedRowOf(table, id)
    if (row !== undefined && !statuses.has(row.offset)) return UNKNOWN
    const holders = {
      plain,
      status: row && statuses.get(row.offset),
      reservedUntil: reservedUntil(table, id),
    }
    return verdictOnId(holders, this.#schedule.now, runId)
  }

  /** Reads the unfinished statuses with these ids. Those that cannot be read now are left out. */
  async #statusesOf(keys: readonly Buffer[]): Promise<Statuses> {
    const statuses = new Map<number, Status | undefined>()
    for (const key of keys) {
      const row = unfinishedRowOf(this.#schedule.tracked.table, key.toString())
      if (row === undefined) continue
      const status = await unlessNotReady(Promise.resolve(this.#statusAt(row)), null)
      if (status !== null) statuses.set(row.offset, status)
    }
    return statuses
  }

  async #holdersOf(
    jobs: readonly UniqueJob[],
    entries: readonly (DueJob | undefined)[],
  ): Promise<(Holder | undefined)[]> {
    const found = entries.filter(entry => entry !== undefined)
    if (found.length === 0) return []
    const records = await this.#schedule.recordsOf(found)
    const states = new Map(Array.from(records, ([offset, record]) => [offset, stateIn(record)]))
    const verdicts = await this.#markers.judge(records)
    return entries.map((entry, i) => {
      if (entry === undefined) return undefined
      const { offset } = entry
      const state = states.get(offset)
      if (state === undefined) return { offset, verdict: UNKNOWN }
      const { state: wanted } = jobs[i]!
      if (isSameJob(state, wanted)) return { offset, verdict: wanted.kind === 'marker' ? 'free' : 'stored' }
      return { offset, verdict: verdicts.get(offset) ?? 'duplicate' }
    })
  }
}
