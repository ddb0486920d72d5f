import { assert } from '../../shared/base/assert.ts'
import { topicOfQueue } from '../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import { COPY_OF } from '../../shared/metadata/topic-config.ts'
import { partitionOfKey } from '../../shared/protocol/kafka/partitioner.ts'
import type { KeyAndValue } from '../../shared/protocol/kafka/records.ts'
import type { Broker } from '../broker/broker.ts'
import { placingKeyIn } from '../broker/placing-key.ts'
import { afterRefusal, batchesOf } from '../jobs/log/batch-rules.ts'
import { type Delivered, NO_VALUE, parseRepeatName, withState } from '../jobs/log/own-records.ts'
import type { PendingBatch } from '../jobs/log/pending-batches.ts'
import type { QueueLogLeader, TableEntry } from '../jobs/log/queue-log-leader.ts'
import type { DueRun } from '../jobs/repeating/repeat-rules.ts'
import { runsToAwait } from '../jobs/repeating/repeat-rules.ts'
import type { RepeatingJobs } from '../jobs/repeating/repeating-jobs.ts'
import { type ReadyJob, readDueJobs, readJobsAt, type StoredJob } from './due-records.ts'
import type { TargetWriter } from './target-writer.ts'

/** Consumers fetch a megabyte of a partition at a time. */
const BATCH_BYTES = 900_000
const REFUSED_RETRY_MS = 60_000
const REFUSED_NAMED = 100
const CANNOT_COMMIT = 'the schedule cannot commit: too few of its replicas are in sync, or a disk is full'
const DAMAGED = 'some records of the schedule are damaged, and wait for their repair'
/** Such a run is late, and not skipped. */
const LAST_RUN_UNKNOWN = 'it is not known yet whether the last run of a repeating job is finished'

/** The queue that gets the runs of the repeating jobs. */
export type RunTaker = {
  readonly add: (runs: readonly DueRun[]) => Promise<Fault>
  /** Null: that is not known yet. */
  readonly isFinished: (name: string, run: Delivered) => boolean | null
}

export type RoundsParts = {
  readonly broker: Broker
  readonly queueLog: QueueLogLeader
  readonly writer: TargetWriter
  readonly repeating: RepeatingJobs
  /** Null: the schedule is no queue's log, or that does not serve yet. */
  readonly queue: () => RunTaker | null
}

/** Why jobs are not delivered; null: all are, or were refused. */
type Fault = string | null

/**
 * Brings the due jobs of one schedule to its target. A batch takes three steps: commit a record that names it, append it to the
 * target, and write what follows its jobs. That is a tombstone. A run of a repeating job goes to its queue at once.
 * A batch that has not got to the last step is settled before its jobs go into another, so each job arrives once.
 */
export class Rounds {
  readonly #parts: RoundsParts
  readonly #queueLog: QueueLogLeader
  /** Some of the jobs that the target has refused, by their offsets. All of them are tried again every minute. */
  readonly #refused = new Map<
    number,
    { readonly job: TableEntry; readonly key: Buffer; readonly reason: string }
  >()

  constructor(parts: RoundsParts) {
    this.#parts = parts
    this.#queueLog = parts.queueLog
  }

  get refused(): { readonly key: Buffer; readonly reason: string }[] {
    for (const [offset, { job }] of this.#refused)
      if (!this.#queueLog.isCurrent(job)) this.#refused.delete(offset)
    return Array.from(this.#refused.values(), ({ key, reason }) => ({ key, reason }))
  }

  async run(): Promise<Fault> {
    const queueLog = this.#queueLog
    assert(queueLog.isLoaded, 'a round begins after the load')
    if (!queueLog.isWritable) return CANNOT_COMMIT
    const unsettled = await this.settleAll()
    const fault = await this.#deliverDue()
    return unsettled ?? fault
  }

  /** Finds out for each batch that is in doubt whether it has arrived. */
  async settleAll(): Promise<Fault> {
    const faults = await Promise.all(this.#queueLog.pending.all.map(batch => this.#settle(batch)))
    return faults.find(one => one !== null) ?? null
  }

  async #settle(batch: PendingBatch): Promise<Fault> {
    const { partition, state, jobOffsets } = batch
    assert(state !== null, 'a batch that is only in memory ends in its own round')
    const target = this.#parts.broker.clusterView.image.topic(this.#queueLog.targetName)
    if (target?.config[COPY_OF]) return null
    const outcome = await this.#parts.writer.settle(target, partition, state)
    if (outcome.kind === 'inDoubt') return outcome.message
    if (outcome.kind === 'failed') this.#queueLog.endBatch(batch, [])
    else {
      const jobs = await readJobsAt(this.#queueLog, jobOffsets)
      if (jobs === null) return DAMAGED
      this.#endDelivered(batch, jobs, outcome.baseOffset)
    }
    return null
  }

  async #deliverDue(): Promise<Fault> {
    const { writer } = this.#parts
    const queueLog = this.#queueLog
    const before = this.#target()
    // The time is taken first. So each cancel that was acknowledged before a job was due lies before the record of its batch.
    const { now } = queueLog
    const queue = this.#parts.queue()
    // Repeating jobs need no target.
    if (typeof before === 'string' && (queue === null || queueLog.repeats.firstDue > now)) return before
    const { jobs, hasMore, isDamaged } = await readDueJobs(
      queueLog,
      queue === null ? ['jobs'] : typeof before === 'string' ? ['repeats'] : ['repeats', 'jobs'],
      now,
      before === null || typeof before === 'string' ? queueLog.batchBytesMax : writer.bytesMaxOf(before),
    )
    if (jobs.length === 0 && !(await queueLog.committed())) return CANNOT_COMMIT
    const lastRuns = lastRunsOf(jobs, queue)
    // It may have been deleted during these waits, and its rows may now be those of another topic.
    const target = this.#target()

    const skipped = jobs.filter(job => lastRuns.get(job) === 'unfinished' && queueLog.isCurrent(job))
    queueLog.appendAll(skipped.map(job => this.#successorOf(job, null)))
    const { own = [], others = [] } = Object.groupBy(
      jobs.filter(job => !lastRuns.has(job)),
      job => (target === null || job.table === 'repeats' ? 'own' : 'others'),
    )
    const faults = await Promise.all([
      own.length === 0 ? null : queue!.add(own.map(job => this.#runOf(job))),
      ...(others.length === 0 || target === null
        ? []
        : typeof target === 'string'
          ? [target]
          : this.#deliverAll(target, others)),
    ])
    if (lastRuns.values().some(result => result !== 'unfinished')) faults.push(LAST_RUN_UNKNOWN)
    const fault = faults.find(one => one !== null) ?? null
    if (fault !== null && hasMore) this.#putBehindOthers(jobs, now)
    return fault ?? (isDamaged ? DAMAGED : null)
  }

  #deliverAll(target: Topic, jobs: readonly ReadyJob[]): Promise<Fault>[] {
    const anyPartition = this.#parts.writer.nextPartitionOf(target, this.#queueLog.pending)
    const placingKey = placingKeyIn(this.#parts.broker.clusterView.image, target.name)
    const byPartition = Map.groupBy(jobs, ({ record }) => {
      const key = placingKey(record)
      return key === null ? anyPartition : partitionOfKey(key, target.rows.length)
    })
    return Array.from(byPartition, ([partition, some]) => this.#deliverTo(target, partition, some))
  }

  /** Returns the topic that gets its records, or why none does now. Null: its queue reads the topic of another, and gets all itself. */
  #target(): Topic | string | null {
    const { targetName } = this.#queueLog
    const isFurther =
      this.#parts.queue() !== null &&
      topicOfQueue(this.#parts.broker.clusterView.image, targetName) !== targetName
    return isFurther ? null : this.#parts.writer.targetNamed(targetName)
  }

  #runOf(job: ReadyJob): DueRun {
    return {
      record: job.record,
      isRepeating: job.state?.kind === 'repeat',
      isCurrent: () => this.#queueLog.isCurrent(job),
      successorAt: position => this.#successorOf(job, position),
    }
  }

  /** Those that are left fill the round, and would hold up the jobs for other partitions. So they go behind all that are due. */
  #putBehindOthers(jobs: readonly ReadyJob[], now: number): void {
    for (const { id, offset, table } of jobs) {
      const entry = this.#queueLog[table].get(id)
      if (entry?.offset === offset && entry.due <= now)
        this.#queueLog[table].set({ id, offset, due: now + 1 })
    }
  }

  /** Sends one batch after the other, so the jobs keep their order. */
  async #deliverTo(target: Topic, partition: number, jobs: readonly ReadyJob[]): Promise<Fault> {
    const { writer } = this.#parts
    const queueLog = this.#queueLog
    const notTaken = (why: string): string => `${target.name} does not take them now: ${why}`
    if (queueLog.pending.has(partition))
      return notTaken(`earlier jobs are on their way to partition ${partition}`)
    const bytesMax = Math.min(BATCH_BYTES, writer.bytesMaxOf(target), queueLog.batchBytesMax)
    const left = batchesOf(jobs, bytesMax, ({ record }) => record)
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const name = await writer.nameBatch(target, partition)
      if ('error' in name) return notTaken(name.error)
      const { state } = name
      const own = next.filter(job => queueLog.isCurrent(job))
      if (own.length === 0) continue
      const batch = { partition, jobOffsets: own.map(({ offset }) => offset), state }
      if (!(await queueLog.beginBatch(batch))) return CANNOT_COMMIT

      const records = own.map(({ record }) => record)
      const outcome = await writer.send(target, partition, records, state)
      if (outcome.kind === 'delivered') {
        this.#endDelivered(batch, own, outcome.baseOffset)
        continue
      }
      // A batch without a name cannot be settled, so its jobs may arrive twice.
      if (outcome.kind !== 'inDoubt' || state === null) queueLog.endBatch(batch, [])
      if (outcome.kind !== 'refused') return notTaken(outcome.message)
      for (const [i, reason] of outcome.reasons) this.#postponeRefused(own[i]!, reason)
      left.unshift(...afterRefusal(own, outcome.reasons))
    }
    return null
  }

  #endDelivered(batch: PendingBatch, jobs: readonly (StoredJob | undefined)[], baseOffset: number): void {
    const successors: KeyAndValue[] = []
    for (const [i, job] of jobs.entries()) {
      // A tombstone would cancel the newer job with this id.
      if (job === undefined || !this.#queueLog.isCurrent(job)) continue
      successors.push(this.#successorOf(job, { partition: batch.partition, offset: baseOffset + i }))
    }
    this.#queueLog.endBatch(batch, successors)
  }

  /** `position` null: it is a run that was skipped. */
  #successorOf({ table, stored, state }: StoredJob, position: Delivered | null): KeyAndValue {
    const queueLog = this.#queueLog
    if (table === 'repeats' && state?.kind === 'repeat')
      return this.#parts.repeating.afterRun({ record: stored, state }, position)
    assert(position !== null, 'only the run of a repeating job is skipped')
    if (state?.kind !== 'unique') return { key: stored.key, value: null }
    // An older release has stored it. The migration of its queue makes a reservation of this marker.
    const until = queueLog.now + (state.forMs ?? 0)
    return withState({ key: stored.key, value: NO_VALUE }, { ...state, ...position, kind: 'marker', until })
  }

  #postponeRefused({ id, offset, table, stored }: ReadyJob, reason: string): void {
    const job = { id, offset, table, due: this.#queueLog.now + REFUSED_RETRY_MS }
    if (!this.#queueLog.isCurrent(job)) return
    this.#queueLog[table].set(job)
    const key = Buffer.from(table === 'repeats' ? parseRepeatName(stored.key!) : stored.key!)
    if (this.#refused.size < REFUSED_NAMED || this.refused.length < REFUSED_NAMED)
      this.#refused.set(offset, { job, key, reason })
  }
}

/** Returns the repeating jobs that wait for a run which is unfinished, or of which that is unknown. */
function lastRunsOf(
  jobs: readonly ReadyJob[],
  queue: RunTaker | null,
): Map<ReadyJob, 'unfinished' | 'unknown'> {
  const waiting = new Map<ReadyJob, 'unfinished' | 'unknown'>()
  for (const job of jobs) {
    if (job.table !== 'repeats' || job.state?.kind !== 'repeat') continue
    const name = parseRepeatName(job.stored.key!).toString()
    const results = runsToAwait(job.state).map(run => queue!.isFinished(name, run))
    if (results.includes(false)) waiting.set(job, 'unfinished')
    else if (results.includes(null)) waiting.set(job, 'unknown')
  }
  return waiting
}
