import { messageOf } from 'dmq-wire/base/errors'
import type { Clock, Timer } from '../../../shared/io/clock.ts'
import { sleep } from '../../../shared/io/clock.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { compactionLagMsOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import type { CompactionRules } from '../../records/compaction/compaction-rules.ts'
import type { Rewriter } from '../../records/compaction/rewriter.ts'
import type { Records } from '../../records/records.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import type { ClusterView } from '../cluster-view.ts'
import type { RecordEvents } from '../events.ts'
import { type HostedPartition, hostedOf } from '../hosted-partition.ts'
import type { BrokerLimits } from '../limits.ts'
import type { LocalPartition } from '../local-partition.ts'
import { isCompacted, isDeleting } from './cleanup-policy.ts'
import type { CompactedEnds } from './compacted-ends.ts'

/** Compaction works for 10 ms, and then rests for as long as it has worked. Clients need the disk and the cores, too. */
const WORK_MS = 10
/** Longer work was waiting, or a leap of the clock. */
const REST_MS_MAX = 200
/** A compaction that has failed is tried again after this time. Each attempt may read the whole partition. */
const AGAIN_MS = 60_000

export type CompactorParts = {
  readonly clusterView: ClusterView
  readonly clock: Clock
  readonly limits: Pick<BrokerLimits, 'compactEveryMs' | 'compactionBytes' | 'keyBytes'>
  readonly records: Records
  readonly compactedEnds: CompactedEnds
  readonly events: Pick<RecordEvents, 'compacted' | 'notCompacted'>
  readonly hosted: () => Iterable<HostedPartition>
  /** Returns the bytes that a compaction may write now. */
  readonly space: () => number
  /** Returns false while the disk is so full that clients cannot write. */
  readonly hasSpace: () => boolean
  /** Left out: the compaction works in this thread. */
  readonly rewriter?: Rewriter
}

/** Why a replica keeps records that are due to go. `since`: epoch milliseconds. */
export type CompactionDelay = {
  readonly kind: 'failed' | 'transaction' | 'replicas' | 'queue'
  readonly reason: string
  readonly since: number
}

/** Compacts topics with `cleanup.policy=compact`: the newest record of each key stays. Each replica does so by itself, one partition after the other. */
export class Compactor {
  readonly #parts: CompactorParts
  #timer: Timer
  #isStopped = false
  /** Start of the work after the last rest, in milliseconds of the monotonic clock. */
  #workingSince = 0
  readonly #delays = new WeakMap<HostedPartition, CompactionDelay>()
  readonly #failedAt = new WeakMap<HostedPartition, number>()
  /** The offsets up to which {@link hurry} was asked for. */
  readonly #hurried = new WeakMap<HostedPartition, number>()
  #running: { readonly hosted: HostedPartition; readonly since: number } | null = null
  /** Compactions that have failed. */
  failures = 0

  constructor(parts: CompactorParts) {
    this.#parts = parts
    this.#timer = this.#runDueWorkLater()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  /** Makes a compaction up to an offset due, however few bytes are new. */
  hurry(hosted: HostedPartition, end: number): void {
    this.#hurried.set(hosted, end)
    // It needs less space now.
    this.#failedAt.delete(hosted)
  }

  /** Returns the bytes of a replica that wait for a compaction, due or not. */
  backlogOf(partition: LocalPartition): number {
    const hosted = hostedOf(partition)
    return this.#configOf(hosted) === null ? 0 : hosted.log.compaction.dirtyBytes
  }

  /** Null: nothing is late. */
  delayOf(partition: LocalPartition): CompactionDelay | null {
    const hosted = hostedOf(partition)
    const config = this.#configOf(hosted)
    if (config === null) return null
    const running = this.#running
    const isLong = running !== null && this.#parts.clock.epoch() - running.since > AGAIN_MS
    if (!isLong || hosted.log.compaction.due(this.#rulesFor(hosted, config)) === null)
      return this.#delays.get(hosted) ?? null
    const reason =
      running.hosted === hosted
        ? 'its compaction is still under way'
        : `it waits for the compaction of ${this.#nameOf(running.hosted)}`
    return { kind: 'queue', reason, since: running.since }
  }

  #nameOf({ topicId, id }: HostedPartition): string {
    return `${this.#parts.clusterView.image.topicById(topicId)?.name ?? topicId}-${id}`
  }

  #runDueWorkLater(): Timer {
    return this.#parts.clock.timer(this.#parts.limits.compactEveryMs, () => {
      return this.runDueWork().finally(() => {
        if (!this.#isStopped) this.#timer = this.#runDueWorkLater()
      })
    })
  }

  async runDueWork(): Promise<void> {
    this.#workingSince = this.#parts.clock.monotonic()
    for (const hosted of [...this.#parts.hosted()]) {
      const config = this.#isStopped ? null : this.#configOf(hosted)
      if (config !== null) await this.#lookAt(hosted, config)
    }
    this.#parts.rewriter?.end()
  }

  /** Null: the replica is not compacted. Coordinators rewrite the logs of internal topics by themselves. */
  #configOf(hosted: HostedPartition): Topic['config'] | null {
    const { image, brokerId } = this.#parts.clusterView
    const topic = image.topicById(hosted.topicId)
    if (topic === undefined || INTERNAL_TOPICS.has(topic.name) || !hosted.hasLog) return null
    const config = image.configOf(topic, brokerId)
    return isCompacted(config) ? config : null
  }

  async #lookAt(hosted: HostedPartition, config: Topic['config']): Promise<void> {
    const { records, compactedEnds, clock } = this.#parts
    const { log } = hosted
    if (clock.monotonic() - (this.#failedAt.get(hosted) ?? -AGAIN_MS) < AGAIN_MS) return
    if (!log.transactions.isChecked) await records.rewrites.checkTransactions(log)
    // Compaction would delete records that only seem to be aborted.
    if (!log.transactions.isChecked)
      return this.#delay(hosted, 'failed', 'its transactions could not be read')
    // No later record may come that would begin the next segment.
    const { openSince } = log.compaction
    if (
      openSince !== null &&
      (this.#now - openSince > log.limits.segmentMs || this.#isUrgent(hosted, config))
    )
      await records.rewrites.roll(log)

    let compactedElsewhere = 0
    if (log.compaction.due(this.#rulesFor(hosted, config)) !== null) {
      const askedAt = clock.monotonic()
      compactedElsewhere = await compactedEnds.ofOthers(hosted)
      // Waiting for answers is no work.
      this.#workingSince += clock.monotonic() - askedAt
      // The rules are made again: the log may have been cut meanwhile.
      if (
        this.#isStopped ||
        !(await this.#compact(hosted, { ...this.#rulesFor(hosted, config), compactedElsewhere }))
      )
        return
    }
    this.#noteRest(hosted, this.#rulesFor(hosted, config), compactedElsewhere)
  }

  /**
   * A schedule has the data of its jobs, and the few bytes of their tombstones fill no segment and reach no dirty ratio. While the disk
   * takes no new jobs, nothing else would ever free the space of the finished ones. Nor would it after a purge.
   */
  #isUrgent(hosted: HostedPartition, config: Topic['config']): boolean {
    const isHurried = hosted.log.compaction.end < (this.#hurried.get(hosted) ?? 0)
    return isHurried || (scheduleTargetOf({ config }) !== null && !this.#parts.hasSpace())
  }

  /** False: it has failed. */
  async #compact(hosted: HostedPartition, rules: CompactionRules): Promise<boolean> {
    const { records, events, clock } = this.#parts
    const { topicId, id: partition, bytes: before } = hosted
    const written = records.measures.compactionBytes
    this.#running = { hosted, since: clock.epoch() }
    const error = await records.rewrites.compact(hosted.log, rules)
    this.#running = null
    if (records.measures.compactionBytes > written)
      events.compacted({ topicId, partition, before, after: hosted.bytes })
    if (error === null) return true

    const reason = messageOf(error)
    this.failures += 1
    this.#failedAt.set(hosted, clock.monotonic())
    this.#delay(hosted, 'failed', reason)
    events.notCompacted({ topicId, partition, reason })
    // Only a reader marks a segment as damaged, and so has it repaired.
    if (error instanceof UnreadableRecords) await hosted.log.damage.scrub(() => this.#pause())
    return false
  }

  /** Notes what keeps the work that is still due. */
  #noteRest(hosted: HostedPartition, rules: CompactionRules, compactedElsewhere: number): void {
    const { log, lastStableOffset, highWatermark } = hosted
    const due = log.compaction.due(rules)
    if (
      due === null &&
      lastStableOffset < highWatermark &&
      log.compaction.due({ ...rules, before: highWatermark }) !== null
    )
      this.#delay(
        hosted,
        'transaction',
        `a transaction is open from offset ${lastStableOffset}, and nothing behind it is compacted`,
      )
    else if (
      due === null &&
      highWatermark < log.flushedEnd &&
      log.compaction.due({ ...rules, before: log.flushedEnd }) !== null
    )
      this.#delay(hosted, 'replicas', `the records from offset ${highWatermark} on are not committed`)
    else if (due?.tombstones.some(({ end }) => end > compactedElsewhere))
      this.#delay(
        hosted,
        'replicas',
        'its tombstones stay until every other replica is there, and has compacted the records before them',
      )
    else this.#delays.delete(hosted)
  }

  #delay(hosted: HostedPartition, kind: CompactionDelay['kind'], reason: string): void {
    const before = this.#delays.get(hosted)
    this.#delays.set(hosted, {
      kind,
      reason,
      since: before?.kind === kind ? before.since : this.#parts.clock.epoch(),
    })
  }

  readonly #pause = async (): Promise<void> => {
    const { clock } = this.#parts
    const workedMs = clock.monotonic() - this.#workingSince
    if (workedMs < WORK_MS || this.#isStopped) return
    await sleep(clock, Math.min(workedMs, REST_MS_MAX))
    this.#workingSince = clock.monotonic()
  }

  /** The earlier of this node's time and the controller's. */
  get #now(): number {
    return this.#parts.clock.epoch() - this.#parts.clusterView.clockAheadMs
  }

  #rulesFor(hosted: HostedPartition, config: Topic['config']): CompactionRules {
    const { lastStableOffset, log } = hosted
    const { limits, rewriter, space } = this.#parts
    const now = this.#now
    const lagMs = configNumber(config, 'min.compaction.lag.ms')
    return {
      ...(rewriter === undefined ? {} : { rewriter }),
      ...(isDeleting(config) ? { joinedMsMax: log.limits.segmentMs } : {}),
      before: lastStableOffset,
      olderThan: lagMs === 0 ? Number.POSITIVE_INFINITY : now - lagMs,
      overdueBefore: now - compactionLagMsOf(config),
      deletedBefore: now - configNumber(config, 'delete.retention.ms'),
      dirtyRatio: this.#isUrgent(hosted, config) ? 0 : configNumber(config, 'min.cleanable.dirty.ratio'),
      space,
      pieceBytes: limits.compactionBytes,
      keyBytes: limits.keyBytes,
      pause: this.#pause,
    }
  }
}
