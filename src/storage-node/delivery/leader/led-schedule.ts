import { nextTurn } from '../../../shared/io/in-steps.ts'
import type { RepeatResult } from '../../../shared/protocol/peers/schedule-messages.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { addDueRuns } from '../job-store/changes/record-jobs.ts'
import { CANNOT_COMMIT } from '../job-store/promotion.ts'
import { Markers } from '../schedule/markers.ts'
import { unlessNotReady } from '../schedule/not-ready.ts'
import type { Named } from '../schedule/repeating-jobs.ts'
import { RepeatingJobs } from '../schedule/repeating-jobs.ts'
import { type DueRun, Rounds } from '../schedule/rounds.ts'
import { LOOK_MS, Routine } from '../schedule/routine.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import { type TargetParts, TargetWriter } from '../schedule/target-writer.ts'
import { UniqueJobs } from '../schedule/unique-jobs.ts'
import { JobLeader, type JobLeaderParts } from './job-leader.ts'

/** A round costs two commits, so jobs that are due within this time share one. */
const ROUND_MS = 10
const RETRY_MS = 200

export type LedScheduleParts = {
  readonly target: TargetParts
  /** Called when the table does not follow the log any more, as after the marker of a transaction. */
  readonly renew: () => void
  readonly isCapacityShort: () => boolean
} & Omit<JobLeaderParts, 'writer' | 'markers'>

/** Runs one schedule: it begins a round whenever jobs are due. */
export class LedSchedule {
  readonly schedule: ScheduleLeader
  readonly markers: Markers
  readonly unique: UniqueJobs
  readonly repeating: RepeatingJobs
  readonly rounds: Rounds
  /** Why due jobs are not delivered; null: the last round went well. */
  error: string | null = null
  #roundEnd: Promise<unknown> = Promise.resolve()
  readonly #broker: Broker
  readonly #parts: LedScheduleParts
  readonly #deliveries: Routine
  #tracked: JobLeader | null = null

  constructor(schedule: ScheduleLeader, parts: LedScheduleParts) {
    const { broker, target, isCapacityShort } = parts
    this.#parts = parts
    this.schedule = schedule
    this.#broker = broker
    this.markers = new Markers(broker, schedule, isCapacityShort)
    this.unique = new UniqueJobs(schedule, this.markers, row => this.tracked.store.statusAt(row))
    this.repeating = new RepeatingJobs(schedule, () => this.#roundEnd)
    const writer = new TargetWriter(broker, target)
    this.rounds = new Rounds({
      broker,
      schedule,
      writer,
      repeating: this.repeating,
      addRuns: runs => this.#addRuns(runs),
    })
    this.#deliveries = new Routine(
      broker.expiryClock,
      () => this.#deliverAll(),
      () => this.#scheduleNextRound(),
    )
    schedule.onJobs = () => this.#scheduleNextRound()
    // They have work to do, also if nobody asks.
    void schedule.loading.then(() => schedule.isOurs && this.trackedIfAny)
  }

  /** The schedule must be loaded. */
  get tracked(): JobLeader {
    this.#tracked ??= new JobLeader(this.schedule, {
      ...this.#parts,
      writer: new TargetWriter(this.#broker, this.#parts.target),
      markers: this.markers,
    })
    return this.#tracked
  }

  /** Null: it has never had a tracked job, and its queue has no subscription. */
  get trackedIfAny(): JobLeader | null {
    const { isLoaded, tracked, isSubscribed } = this.schedule
    return isLoaded && (tracked.table.size > 0 || isSubscribed) ? this.tracked : null
  }

  metadataChanged(): void {
    const leader = this.#tracked ?? (this.schedule.isOurs ? this.trackedIfAny : null)
    leader?.metadataChanged()
  }

  /** Resolves when the run is a job of its direct queue, or its caller would take the run before for it. */
  async runNow(named: Named, requestId: string): Promise<RepeatResult> {
    const result = await this.repeating.runNow(named, requestId)
    if (!this.schedule.isSubscribed || (result !== 'changed' && result !== 'unchanged')) return result
    await this.#deliveries.run()
    const [repeat] = await Array.fromAsync(
      this.repeating.list({ name: named.name, queue: named.queue ?? undefined }, -1),
    )
    return repeat === null || repeat?.state.extra?.isPending ? UNKNOWN : result
  }

  async #addRuns(runs: readonly DueRun[]): Promise<string | null> {
    const { store, direct, freeCapacity } = this.tracked
    const adding = async (): Promise<string | null> => {
      await freeCapacity(runs.length)
      if (runs.some(({ record }) => record.key !== null)) await direct.barriers.raise()
      return addDueRuns(store, runs)
    }
    return unlessNotReady(adding(), CANNOT_COMMIT)
  }

  stop(): void {
    this.#tracked?.stop()
    this.schedule.close()
    this.markers.stop()
    this.#deliveries.stop()
  }

  get #firstDue(): number {
    return Math.min(this.schedule.jobs.firstDue, this.schedule.repeats.firstDue)
  }

  /** For so long the first job has been due, by this node's clock. */
  get lateMs(): number {
    return Math.max(0, Math.floor(this.#broker.expiryClock.epoch() - this.#firstDue))
  }

  #scheduleNextRound(): void {
    if (!this.schedule.isOurs) return this.#parts.renew()
    this.markers.watch()
    const due = this.#firstDue
    if (due === Number.POSITIVE_INFINITY || !this.schedule.isLoaded) return
    const ms = Math.min(LOOK_MS, Math.max(due - this.schedule.now, this.error === null ? ROUND_MS : RETRY_MS))
    this.#deliveries.runWithin(ms)
  }

  async #deliverAll(): Promise<void> {
    const { schedule } = this
    // Jobs that become due meanwhile wait for the next timer. The clock may also be set back.
    const now = this.schedule.now
    if (schedule.isOurs) schedule.followStart()
    while (schedule.isOurs && this.#firstDue <= Math.min(now, schedule.now)) {
      const round = this.rounds.run()
      this.#roundEnd = round
      this.error = await round
      if (this.error !== null) return
      await nextTurn(this.#broker.clock)
    }
    this.error = null
    this.#scheduleNextRound()
  }
}
