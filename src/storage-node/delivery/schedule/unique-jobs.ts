import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { PUT_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob } from '../../queues/due-table.ts'
import { idHash } from './id-hash.ts'
import type { Markers } from './markers.ts'
import { type MarkerState, stateIn, type UniqueState } from './own-records.ts'
import type { ScheduleLeader } from './schedule-leader.ts'
import { isSameJob } from './unique-rules.ts'

export type UniqueJob = {
  readonly record: KeyAndValue & { readonly key: Buffer }
  /** A marker: the job is a dead one that is retried. */
  readonly state: UniqueState | MarkerState
}
export type PutResult = (typeof PUT_RESULTS)[number]

/** What the last record of an id says about a new job with it. `offset`: of that record. */
type Holder = { readonly offset: number; readonly verdict: 'free' | Exclude<PutResult, 'noRoom'> }

/** The ids that unique jobs take in one schedule. An id is taken while its job waits there, and then by its marker. */
export class UniqueJobs {
  /** Sends that have stored nothing, since their ids were taken. */
  duplicates = 0
  readonly #schedule: ScheduleLeader
  readonly #markers: Markers

  constructor(schedule: ScheduleLeader, markers: Markers) {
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
    if (!schedule.isWritable) return jobs.map(() => UNKNOWN)

    let room = roomOf()
    const stored = new Map<string, KeyAndValue>()
    const results = jobs.map(({ record, state }, i): PutResult => {
      const holder = holders[i]
      const present = schedule.find(ids[i]!)
      if (holder?.verdict === 'stored') return 'stored'
      if (stored.has(ids[i]!.join())) return 'duplicate'
      if (present !== undefined && present.offset !== holder?.offset) return UNKNOWN
      if (present !== undefined && holder!.verdict !== 'free') return holder!.verdict
      if (present === undefined && room-- <= 0) return 'noRoom'
      stored.set(ids[i]!.join(), schedule.withState(record, state))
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
