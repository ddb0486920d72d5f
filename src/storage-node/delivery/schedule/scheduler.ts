import { assert } from '../../../shared/base/assert.ts'
import type { Timer } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF, configNumber } from '../../../shared/metadata/topic-config.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { contentBytes, detached, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Broker } from '../../broker/broker.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import type { DueJob } from '../../queues/due-table.ts'
import type { FinishedResult } from '../workers/leaders.ts'
import { checkFinished } from './finished-jobs.ts'
import type { Delivered, RepeatState, UniqueState } from './own-records.ts'
import { repeatNameIn, stateIn } from './own-records.ts'
import { runsToAwait } from './repeat-rules.ts'
import { RepeatingJobs } from './repeating-jobs.ts'
import type { ScheduleLeader } from './schedule-leader.ts'
import { idHash } from './schedule-leader.ts'
import type { Failure } from './target-writer.ts'
import { RECORD_OVERHEAD, type TargetWriter } from './target-writer.ts'
import { markerAfter, UniqueJobs } from './unique-jobs.ts'

const ROUND_JOBS = 4_000
const ROUND_BYTES = 4 * 1024 * 1024
/** A round costs two commits, so jobs that are due within this time share one. */
const ROUND_MS = 10
const RETRY_MS = 200
/** Timers do not follow when the date is set. */
const LOOK_MS = 1_000
const REFUSED_RETRY_MS = 60_000
const REFUSED_NAMED = 100
/** Such a run is late, and not skipped. */
const LAST_RUN_UNKNOWN: Failure = {
  isRefused: false,
  message: 'no leader says whether the last run of a repeating job is finished',
}

type Due = DueJob & { readonly kind: 'jobs' | 'repeats' }
/** `stored`: its record in the schedule. `record`: as the target gets it. `repeat`: the state of a repeating job. */
type Read = Due & {
  readonly stored: ReadRecord
  readonly record: KeyAndValue
  readonly repeat: RepeatState | null
}

/**
 * Delivers the jobs of one schedule, in rounds: prove the leadership, append the due jobs to the target, write their
 * tombstones. A crash between the last two repeats jobs, and none loses one. A unique job gets a marker in the place of its
 * tombstone, and a repeating one its next time.
 */
export class Scheduler {
  readonly schedule: ScheduleLeader
  readonly unique: UniqueJobs
  readonly repeating: RepeatingJobs
  /** Why due jobs are not delivered; null: the last round went well. */
  fault: string | null = null
  delivered = 0
  /** The offsets of the jobs that are on their way. To move them comes too late. */
  #sending: ReadonlySet<number> = new Set()
  /** Resolves when the present round is over. */
  roundEnd: Promise<void> = Promise.resolve()
  readonly #broker: Broker
  readonly #writer: TargetWriter
  readonly #renew: () => void
  /** Some of the jobs that the target has refused, by their offsets. All of them are tried again every minute. */
  readonly #refused = new Map<number, { readonly job: Due; readonly key: Buffer; readonly reason: string }>()
  #timer: { readonly at: number; readonly timer: Timer } | null = null
  #running: Promise<void> = Promise.resolve()
  #queued: Promise<void> | null = null

  /** `renew` is called when the table does not follow the log any more, as after the marker of a transaction. */
  constructor(broker: Broker, schedule: ScheduleLeader, writer: TargetWriter, renew: () => void) {
    this.#renew = renew
    this.schedule = schedule
    this.#broker = broker
    this.#writer = writer
    this.unique = new UniqueJobs(broker, schedule)
    this.repeating = new RepeatingJobs(schedule, this)
    schedule.onJobs = () => this.#scheduleNextRound()
  }

  stop(): void {
    this.schedule.close()
    this.unique.stop()
    this.#timer?.timer.cancel()
  }

  isSending(offset: number): boolean {
    return this.#sending.has(offset)
  }

  get #firstDue(): number {
    const { jobs, repeats } = this.schedule
    return Math.min(
      jobs.first?.due ?? Number.POSITIVE_INFINITY,
      repeats.first?.due ?? Number.POSITIVE_INFINITY,
    )
  }

  /** For so long the first job has been due, by this node's clock. */
  get lateMs(): number {
    return Math.max(0, Math.floor(this.#broker.expiryClock.epoch() - this.#firstDue))
  }

  get refused(): { readonly key: Buffer; readonly reason: string }[] {
    for (const [offset, { job }] of this.#refused) if (!this.#isCurrent(job)) this.#refused.delete(offset)
    return Array.from(this.#refused.values(), ({ key, reason }) => ({ key, reason }))
  }

  #isCurrent({ id, offset, kind }: Due): boolean {
    return this.schedule[kind].get(id)?.offset === offset
  }

  /** The timer runs during rounds too: a clock that a test moves waits for the work that its timers begin. */
  #scheduleNextRound(): void {
    const { expiryClock } = this.#broker
    if (!this.schedule.isOurs) return this.#renew()
    this.unique.watch()
    const due = this.#firstDue
    if (due === Number.POSITIVE_INFINITY || !this.schedule.isLoaded) return
    const ms = Math.min(LOOK_MS, Math.max(due - this.schedule.now, this.fault === null ? ROUND_MS : RETRY_MS))
    const at = expiryClock.monotonic() + ms
    if (this.#timer !== null && this.#timer.at <= at) return
    this.#timer?.timer.cancel()
    const timer = expiryClock.timer(ms, () => {
      this.#timer = null
      this.#scheduleNextRound()
      this.#queued ??= this.#running.then(() => {
        this.#queued = null
        this.#running = this.#deliverAll()
        return this.#running
      })
      return this.#queued
    })
    this.#timer = { at, timer }
  }

  async #deliverAll(): Promise<void> {
    const { schedule } = this
    // Jobs that become due meanwhile wait for the next timer. The clock may also be set back.
    const now = this.schedule.now
    this.#forgetDeleted()
    while (schedule.isOurs && this.#firstDue <= Math.min(now, schedule.now)) {
      const round = Promise.withResolvers<void>()
      this.roundEnd = round.promise
      this.fault = await this.#deliverBatch()
      this.#sending = new Set()
      round.resolve()
      if (this.fault !== null) return
      await nextTurn(this.#broker.clock)
    }
    this.fault = null
    this.#scheduleNextRound()
  }

  #forgetDeleted(): void {
    if (this.schedule.isOurs) this.schedule.followStart()
  }

  /** Resolves with why some of its jobs are not delivered; null: all are, or were refused. */
  async #deliverBatch(): Promise<string | null> {
    const { schedule } = this
    assert(
      schedule.isLoaded && this.#sending.size === 0,
      'a round begins after the load, and after the last round',
    )
    const target = this.#target()
    if (typeof target === 'string') return target
    // The time is taken first. So each cancel that was acknowledged before a job was due lies before the proof.
    const now = this.schedule.now
    const provenEnd = await schedule.prove()
    if (provenEnd === null)
      return 'the schedule cannot commit: too few of its replicas are in sync, or a disk is full'

    const due = [...this.#dueIn('repeats', now, provenEnd), ...this.#dueIn('jobs', now, provenEnd)]
    const { jobs, isDamaged } = await this.#read(due, target)
    const hasMore = due.length >= ROUND_JOBS || jobs.length < due.length
    const lastRuns = await this.#lastRunsOf(jobs)
    if (!schedule.isOurs) return null
    // It may have been deleted during these waits, and its rows may now be those of another topic.
    const present = this.#target()
    if (typeof present === 'string') return present

    const current = jobs.filter(job => this.#isCurrent(job))
    this.#sending = new Set(current.map(({ offset }) => offset))
    const results = await this.#writer.write(
      present,
      current.filter(job => !lastRuns.has(job)).map(({ record }) => record),
    )
    let fault = isDamaged ? 'some records of the schedule are damaged, and wait for their repair' : null
    const successors: KeyAndValue[] = []
    for (const job of current) {
      const result = results.get(job.record) ?? (lastRuns.get(job) === UNKNOWN ? LAST_RUN_UNKNOWN : null)
      if (result !== null && 'offset' in result) this.delivered += 1
      // A tombstone would cancel the newer job with this id.
      if (!this.#isCurrent(job)) continue
      if (result === null || 'offset' in result) successors.push(this.#successorOf(job, result))
      else if (result.isRefused) this.#postponeRefused(job, result.message)
      else {
        fault = `${target.name} does not take them now: ${result.message}`
        // They fill the round, and would hold up the jobs for other partitions. So they go behind those that are due.
        if (hasMore) schedule[job.kind].set({ id: job.id, offset: job.offset, due: now + 1 })
      }
    }
    schedule.appendAll(successors)
    return fault
  }

  #dueIn(kind: Due['kind'], now: number, provenEnd: number): Due[] {
    const due: Due[] = []
    for (const job of this.schedule[kind].inOrder()) {
      if (job.due > now || due.length === ROUND_JOBS) break
      if (job.offset < provenEnd) due.push({ ...job, kind })
    }
    return due
  }

  /** Resolves with the repeating jobs that wait for a run which is unfinished, or of which that is unknown. */
  async #lastRunsOf(jobs: readonly Read[]): Promise<Map<Read, FinishedResult>> {
    const runs = jobs.flatMap(job =>
      job.repeat === null
        ? []
        : runsToAwait(job.repeat).map(run => ({ ...run, queue: job.repeat!.queue, job })),
    )
    if (runs.length === 0) return new Map()
    const results = await checkFinished(this.#broker, this.schedule.held.topicId, runs)
    const worst = new Map<Read, FinishedResult>()
    for (const run of runs)
      if (worst.get(run.job) !== 'unfinished' && results.get(run) !== 'finished')
        worst.set(run.job, results.get(run)!)
    return worst
  }

  /** `position` null: it is a run that was skipped. */
  #successorOf({ stored, repeat }: Read, position: Delivered | null): KeyAndValue {
    if (repeat !== null) return this.repeating.afterRun({ record: stored, state: repeat }, position)
    const state = stateIn<UniqueState>(stored)
    return state === null
      ? { key: stored.key, value: null }
      : markerAfter(stored.key!, state, position!, this.schedule.now)
  }

  get #topic(): Topic | undefined {
    return this.#broker.clusterView.image.topicById(this.schedule.held.topicId)
  }

  #target(): Topic | string {
    const name = scheduleTargetOf(this.#topic ?? { config: {} }) ?? ''
    const target = this.#broker.clusterView.image.topic(name)
    if (target === undefined) return `its target, the topic ${name}, does not exist`
    return target.config[COPY_OF]
      ? `its target, ${name}, is being copied. Run: dmq topic promote ${name}`
      : target
  }

  /** Reads as many of these jobs as a round takes, in the order of the log, and returns them in their own. */
  async #read(due: readonly Due[], target: Topic): Promise<{ jobs: Read[]; isDamaged: boolean }> {
    const jobs: Read[] = []
    const { image, brokerId } = this.#broker.clusterView
    const bytesMax =
      configNumber(image.configOf(target, brokerId), 'max.message.bytes') -
      BATCH_HEADER_BYTES -
      RECORD_OVERHEAD
    let bytes = 0
    let isDamaged = false
    for (const job of due.toSorted((a, b) => a.offset - b.offset)) {
      const found = await this.schedule.recordAt(job.offset)
      if (found === null) isDamaged = true
      else if (found !== 'gone') {
        const stored = detached(found)
        const repeat = job.kind === 'repeats' ? stateIn<RepeatState>(stored) : null
        const record = repeat === null ? this.#deliveredForm(stored, bytesMax) : runOf(stored, repeat)
        jobs.push({ ...job, stored, record, repeat })
        bytes += contentBytes(record)
      } else if (this.#isCurrent(job)) this.schedule[job.kind].delete(job.id)
      if (bytes >= ROUND_BYTES || !this.schedule.isOurs) break
    }
    return { jobs: jobs.sort((a, b) => a.due - b.due || a.offset - b.offset), isDamaged }
  }

  /** A job that was taken without the headers of its run in mind goes without them, if they would make it too large. */
  #deliveredForm(job: ReadRecord, bytesMax: number): KeyAndValue {
    const runId = `${job.timestamp.toString(36)}-${job.offset.toString(36)}-${idHash(job.key!)[0].toString(36)}`
    const stamped = deliveredForm(job, { runId, dueAt: Math.ceil(dueOf(job, job.timestamp) as number) })
    return this.schedule.keepsState && contentBytes(stamped) <= bytesMax ? stamped : deliveredForm(job)
  }

  #postponeRefused({ id, offset, kind, stored }: Read, reason: string): void {
    const job = { id, offset, kind, due: this.schedule.now + REFUSED_RETRY_MS }
    this.schedule[kind].set(job)
    const key = Buffer.from(kind === 'repeats' ? repeatNameIn(stored.key!) : stored.key!)
    if (this.#refused.size < REFUSED_NAMED || this.refused.length < REFUSED_NAMED)
      this.#refused.set(offset, { job, key, reason })
  }
}

/** The run of a repeating job has its name as its id. */
function runOf(stored: ReadRecord, { nextAt: dueAt }: RepeatState): KeyAndValue {
  const name = repeatNameIn(stored.key!)
  return deliveredForm({ ...stored, key: name }, { runId: `${name}@${new Date(dueAt).toISOString()}`, dueAt })
}
