import type { Timer } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import type { PUT_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob } from '../../queues/due-table.ts'
import { checkFinished } from './finished-jobs.ts'
import { type MarkerState, NO_VALUE, stateIn, stateOfKind, type UniqueState } from './own-records.ts'
import { idHash, type ScheduleLeader } from './schedule-leader.ts'
import { CHECK_MS, type IdVerdict, verdictOf } from './unique-rules.ts'

/** A marker that is due takes no id, only room. So many share a sweep. */
const SWEEP = { everyMs: 1_000, markers: 4_000 }
const UNANSWERED_RETRY_MS = 60_000

export type UniqueJob = {
  readonly record: KeyAndValue & { readonly key: Buffer }
  readonly state: UniqueState
}
export type PutResult = (typeof PUT_RESULTS)[number]

/** What the last record of an id says about a new job with it. `offset`: of that record. */
type Holder = { readonly offset: number; readonly verdict: 'free' | Exclude<PutResult, 'noRoom'> }

/** The ids that unique jobs take in one schedule. An id is taken while its job waits there, and then by its marker. */
export class UniqueJobs {
  /** Sends that have stored nothing, since their ids were taken. */
  duplicates = 0
  readonly #broker: Broker
  readonly #schedule: ScheduleLeader
  #timer: Timer | null = null
  #sweeping: Promise<void> | null = null

  constructor(broker: Broker, schedule: ScheduleLeader) {
    this.#broker = broker
    this.#schedule = schedule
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
    this.duplicates += results.filter(result => result === 'duplicate').length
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
    const verdicts = await this.#judge(
      states
        .values()
        .filter(state => state?.kind === 'marker')
        .toArray(),
    )
    return entries.map((entry, i) => {
      if (entry === undefined) return undefined
      const { offset } = entry
      const state = states.get(offset)
      if (state === undefined) return { offset, verdict: UNKNOWN }
      if (state !== null && 'sendId' in state && state.sendId === jobs[i]!.state.sendId)
        return { offset, verdict: 'stored' }
      return { offset, verdict: verdicts.get(state as MarkerState) ?? 'duplicate' }
    })
  }

  async #judge(markers: readonly MarkerState[]): Promise<Map<MarkerState, IdVerdict>> {
    const { now, held } = this.#schedule
    const finished = await checkFinished(
      this.#broker,
      held.topicId,
      markers.filter(({ forMs }) => forMs === null),
    )
    return new Map(markers.map(marker => [marker, verdictOf(marker, finished.get(marker), now)]))
  }

  /** To be called when there may be a first marker. */
  watch(): void {
    const schedule = this.#schedule
    if (this.#timer !== null || schedule.markers.size === 0 || !schedule.isLoaded || !schedule.isOurs) return
    this.#timer = this.#broker.expiryClock.timer(SWEEP.everyMs, () => {
      this.#timer = null
      this.watch()
      this.#sweeping ??= this.#sweep().finally(() => {
        this.#sweeping = null
      })
      return this.#sweeping
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  async #sweep(): Promise<void> {
    const schedule = this.#schedule
    const isDue = ({ due }: DueJob): boolean => due <= schedule.now
    while (schedule.isWritable && schedule.markers.size > 0 && isDue(schedule.markers.first!)) {
      const due = schedule.markers.inOrder().take(SWEEP.markers).filter(isDue).toArray()
      const records = await schedule.recordsOf(due)
      const states = new Map(
        Array.from(records, ([offset, record]) => [offset, stateOfKind('marker', record)!]),
      )
      const verdicts = await this.#judge([...states.values()])

      const successors: KeyAndValue[] = []
      for (const { id, offset } of due) {
        if (schedule.markers.get(id)?.offset !== offset) continue
        const key = records.get(offset)?.key
        const state = states.get(offset)
        const verdict = state === undefined ? UNKNOWN : verdicts.get(state)!
        if (verdict === 'free') successors.push({ key: key!, value: null })
        else if (verdict === 'duplicate' && state!.forMs === null)
          successors.push(
            schedule.withState({ key: key!, value: NO_VALUE }, { ...state!, until: schedule.now + CHECK_MS }),
          )
        else schedule.markers.set({ id, offset, due: schedule.now + UNANSWERED_RETRY_MS })
      }
      if (!schedule.appendAll(successors)) return
      await nextTurn(this.#broker.clock)
    }
  }
}
