import { assert } from '../../shared/base/assert.ts'
import { type Timer, timeoutOf, within } from '../../shared/io/clock.ts'
import { awaitsMigration } from '../../shared/metadata/old-queues.ts'
import { rulesOfPartition } from '../../shared/metadata/queue-limits.ts'
import { type ShareRules, shareRulesOf } from '../../shared/metadata/share-config.ts'
import { COPY_OF } from '../../shared/metadata/topic-config.ts'
import type { SharePartitionKey } from '../../shared/protocol/kafka/share-records.ts'
import type { JobCounters } from '../attempts/job-counters.ts'
import { NO_SUSPECTS } from '../attempts/suspects.ts'
import type { Broker } from '../broker/broker.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { COMMIT_TIMEOUT_MS } from '../broker/peer-client.ts'
import type { BatchCache } from '../delivery/batch-cache.ts'
import { RecordReader } from '../delivery/record-reader.ts'
import type { JobMemory } from '../shares/job-memory.ts'
import type { Offer } from '../shares/share-partition.ts'
import { availableIn, NO_OFFER, SharePartition, UNFINISHED_MAX } from '../shares/share-partition.ts'
import type { ShareChange, ShareState } from '../shares/share-state.ts'
import { JOB_BYTES } from '../shares/share-state.ts'
import type { StateWriter, Writable } from './state-writer.ts'

/** Nothing is handed out while a write takes longer: its records would only be given back. */
const STALLED_MS = 1_000
const DAMAGE_REST_MS = 1_000
/** Locks that end close together are ended together, since each time takes a look at all. */
const TIMER_MS_MIN = 5
/** When memory is used up, each partition may still have so many jobs: one clogged queue does not stop the others. */
const UNFINISHED_MIN = 64
/** The coordinator tells its free memory only with each write, and all partitions of a group hear the same. So each takes a part at a time. */
const NEW_JOBS_PER_WRITE = 16_384

export type SharePartitionLeaderParts = {
  readonly broker: Broker
  readonly writer: StateWriter
  readonly cache: BatchCache
  readonly counters: JobCounters
  readonly memory: JobMemory
  readonly hasDead: (share: SharePartitionLeader) => void
  readonly ended: (share: SharePartitionLeader) => void
}

/** `since`: monotonic milliseconds. */
type Commit = {
  readonly outcome: PromiseWithResolvers<boolean>
  since: number
  inTime: Promise<boolean> | null
}

/**
 * A share partition at its leader, from its load until another leader or a reset fences it. Callers change
 * {@link partition}, and then call {@link commit} or {@link changed}.
 */
export class SharePartitionLeader implements Writable {
  readonly key: SharePartitionKey
  readonly log: LocalPartition
  readonly partition: SharePartition
  source: RecordReader
  isOver = false
  /** Why the last dead letters were not written; null: they were. */
  letterFault: string | null = null
  /** Settles when the dead letters that are being written are in their topic, or have failed. */
  letterWrite: Promise<unknown> | null = null
  /** Has the offsets of those jobs by then, if their dead letters are in their topic. */
  lettered = new Set<number>()
  readonly #parts: SharePartitionLeaderParts
  readonly #leaderEpoch: number
  #version: number
  #groupRules: ShareRules
  #isCopy: boolean
  /** The write that has not begun yet, and the one that is under way. */
  #next: Commit | null = null
  #writing: Commit | null = null
  #bytes = 0
  /** The unfinished jobs of the last write that has begun, and the most that the coordinator has memory for. */
  #writtenJobs = 0
  #coordinatorJobsMax: number
  /** Monotonic milliseconds. */
  #restsUntil = 0
  #timer: { readonly at: number; readonly timer: Timer } | null = null
  readonly #waiting = new Set<() => void>()
  #stopWatching: (() => void) | null = null

  constructor(
    key: SharePartitionKey,
    log: LocalPartition,
    { state, version }: { readonly state: ShareState; readonly version: number },
    parts: SharePartitionLeaderParts,
  ) {
    this.key = key
    this.log = log
    this.#parts = parts
    this.#leaderEpoch = log.leaderEpoch
    this.#version = version
    this.#coordinatorJobsMax = state.jobs.size + NEW_JOBS_PER_WRITE
    this.#groupRules = this.#rulesOfGroup()
    this.#isCopy = Boolean(parts.broker.clusterView.image.topicById(key.topicId)?.config[COPY_OF])
    this.partition = new SharePartition(state, this.#rulesHere(), this.now, parts.counters)
    this.source = new RecordReader(log, parts.cache, this.#groupRules.readsCommitted)

    const keptUpTo = Math.max(log.start, log.endOfEpoch(state.progress.nextEpoch)?.end ?? 0)
    this.partition.takeOver({ leaderEpoch: log.leaderEpoch, keptUpTo }, this.now)
    this.metadataChanged()
  }

  /** Epoch milliseconds, by the clock of locks and backoffs. */
  get now(): number {
    return Math.floor(this.#parts.broker.expiryClock.epoch())
  }

  get topicName(): string {
    return this.#parts.broker.clusterView.image.topicById(this.key.topicId)?.name ?? ''
  }

  #rulesOfGroup(): ShareRules {
    const { image } = this.#parts.broker.clusterView
    const partitions = image.topicById(this.key.topicId)?.rows.length ?? 1
    return rulesOfPartition(shareRulesOf(image.cluster, this.key.group), partitions, this.key.partition)
  }

  /** The records of the topic for letters get none themselves, or they would go round for ever. */
  #rulesHere(): ShareRules {
    const rules = {
      ...this.#groupRules,
      storesEnds: awaitsMigration(this.#parts.broker.clusterView.image, this.key.group),
    }
    // The jobs of a copy stay as they were given. The configs of their group may not even be here yet.
    if (this.#isCopy)
      return { ...rules, deliveriesMax: Number.POSITIVE_INFINITY, letterTopic: rules.letterTopic ?? '' }
    return rules.letterTopic === this.topicName ? { ...rules, letterTopic: null } : rules
  }

  get isOurs(): boolean {
    return !this.isOver && this.log.isLeader && this.log.leaderEpoch === this.#leaderEpoch
  }

  /** False while the coordinator stores nothing. The write that is stuck may be that of another share, behind which this one waits. */
  get isReady(): boolean {
    const oldest = this.#writing ?? this.#next
    return this.isOurs && (oldest === null || this.#monotonic - oldest.since < STALLED_MS)
  }

  /** A topic that is being copied delivers nothing: its jobs are still run at the source. Nor does the group of a queue, which has a cursor. */
  get isDelivering(): boolean {
    return !this.#isCopy && this.#groupRules.subscription === null && this.#restsUntil === 0 && this.isReady
  }

  get #monotonic(): number {
    return this.#parts.broker.clock.monotonic()
  }

  /** What can be acquired now. */
  get offer(): Offer {
    if (!this.isDelivering) return NO_OFFER
    this.applyLimits()
    return this.partition.offer(this.source.end)
  }

  get #hasWork(): boolean {
    return availableIn(this.offer, NO_SUSPECTS) > 0
  }

  /** Sets how many jobs may be handed out now. */
  applyLimits(): void {
    const { partition } = this
    if (partition.rules.rate !== null || partition.state.progress.heldUntil > 0)
      partition.applyClock(this.now)
    this.#applyMemoryLimit()
  }

  /** Counts the memory of the jobs, and sets how many there may be. Other partitions change that all the time. */
  #applyMemoryLimit(): void {
    if (this.isOver) return
    const { memory } = this.#parts
    const { bytes, jobs } = this.partition.state
    if (bytes !== this.#bytes) memory.count(this.key.group, bytes - this.#bytes)
    this.#bytes = bytes
    const here = jobs.size + Math.floor(memory.spaceOf(this.key.group) / JOB_BYTES)
    this.partition.unfinishedMax = Math.max(
      UNFINISHED_MIN,
      Math.min(UNFINISHED_MAX, here, this.#coordinatorJobsMax),
    )
  }

  get #isCoordinatorFull(): boolean {
    return this.partition.state.jobs.size >= Math.max(UNFINISHED_MIN, this.#coordinatorJobsMax)
  }

  metadataChanged(): void {
    const { broker, cache } = this.#parts
    const { image } = broker.clusterView
    const topic = image.topicById(this.key.topicId)
    if (topic === undefined || !this.isOurs) return this.end()

    const wasCopy = this.#isCopy
    this.#isCopy = Boolean(topic.config[COPY_OF])
    const before = this.#groupRules
    const rules = this.#rulesOfGroup()
    this.#groupRules = rules
    if (wasCopy !== this.#isCopy || (rules !== before && JSON.stringify(rules) !== JSON.stringify(before)))
      this.partition.setRules(this.#rulesHere(), this.now)
    if (rules.readsCommitted !== before.readsCommitted) {
      this.source.close()
      this.source = new RecordReader(this.log, cache, rules.readsCommitted)
    }
    this.changed()
  }

  // Storing.

  /** Stores what has changed, and wakes those for whom there is work now. */
  changed(): void {
    if (this.isOver) return
    const { partition } = this
    if (partition.hasChanged) this.#writeSoon()
    this.#applyMemoryLimit()
    // Nobody tells that there is memory again.
    const { size } = partition.state.jobs
    if (size >= partition.unfinishedMax && size < UNFINISHED_MAX) this.#wakeAt(this.now + STALLED_MS)
    this.#wakeAt(partition.deadline)
    if (partition.dead.size > 0 && !this.#isCopy) this.#parts.hasDead(this)
    if (this.#waiting.size > 0 && this.#hasWork) this.#wake()
  }

  /** Resolves with whether the present state is committed in time; after false it may still be. */
  commit(): Promise<boolean> {
    this.changed()
    if (this.isOver) return Promise.resolve(false)
    const next = this.#writeSoon()
    next.inTime ??= within(
      next.outcome.promise,
      timeoutOf(this.#parts.broker.clock, COMMIT_TIMEOUT_MS),
      this.#parts.broker.timeouts,
      false,
    )
    return next.inTime
  }

  #writeSoon(): Commit {
    if (this.#next === null) {
      this.#next = { outcome: Promise.withResolvers(), since: this.#monotonic, inTime: null }
      this.#parts.writer.write(this)
    }
    return this.#next
  }

  beginWrite(): { readonly version: number; readonly change: ShareChange } {
    assert(this.#writing === null && this.#next !== null, 'one write of a state is under way at a time')
    this.#writing = this.#next
    this.#writing.since = this.#monotonic
    this.partition.noteCommitted(this.log.highWatermark, this.#leaderEpoch)
    this.#next = null
    this.#writtenJobs = this.partition.state.jobs.size
    return { version: this.#version, change: this.partition.takeChange() }
  }

  endWrite(isTaken: boolean, spaceForJobs: number): void {
    if (this.isOver || !isTaken) return this.end()
    assert(this.#writing !== null, 'a write ends only after it has begun')
    this.#version += 1
    this.#coordinatorJobsMax = this.#writtenJobs + Math.min(spaceForJobs, NEW_JOBS_PER_WRITE)
    this.#writing.outcome.resolve(true)
    this.#writing = null
    this.changed()
  }

  // Waiting.

  /** Calls back once, when there may be work, or the share has ended. Returns a function that cancels this. */
  whenWork(wake: () => void): () => void {
    this.#waiting.add(wake)
    this.#watchLog()
    return () => void this.#waiting.delete(wake)
  }

  #watchLog(): void {
    this.#stopWatching ??= this.log.whenMore(() => {
      this.#stopWatching = null
      if (!this.isOurs) this.end()
      else if (this.#hasWork) this.#wake()
      else if (this.#waiting.size > 0) this.#watchLog()
    })
  }

  #wake(): void {
    const waiting = [...this.#waiting]
    this.#waiting.clear()
    for (const wake of waiting) wake()
  }

  /** A timer that fires too early only sets the next one. So a renewal needs no new timer. */
  #wakeAt(at: number): void {
    if (at >= (this.#timer?.at ?? Number.POSITIVE_INFINITY)) return
    this.#timer?.timer.cancel()
    const timer = this.#parts.broker.expiryClock.timer(Math.max(TIMER_MS_MIN, at - this.now), () => {
      this.#timer = null
      if (this.#monotonic >= this.#restsUntil) this.#restsUntil = 0
      else this.#wakeAt(this.now + DAMAGE_REST_MS)
      this.partition.expireTimers(this.now)
      if (this.partition.hasChanged || this.#isCoordinatorFull) return this.commit()
      return this.changed()
    })
    this.#timer = { at, timer }
  }

  /** Hands out nothing for a moment, or waiting workers would read the damaged records without a pause. */
  restAfterDamage(): void {
    if (this.isOver) return
    this.#restsUntil = this.#monotonic + DAMAGE_REST_MS
    this.#wakeAt(this.now + DAMAGE_REST_MS)
  }

  /** Hands out other jobs until the record of this one is loaded from the bucket. Resolves then. */
  async passOver(offset: number, loaded: Promise<void>): Promise<void> {
    const takeBack = this.partition.passOver(offset)
    await loaded
    takeBack()
    this.changed()
  }

  /** Forgets the state. Those who wait for a commit hear that there is none. */
  end(): void {
    if (this.isOver) return
    this.isOver = true
    this.#timer?.timer.cancel()
    this.#stopWatching?.()
    this.source.close()
    this.#parts.memory.count(this.key.group, -this.#bytes)
    this.#parts.ended(this)
    for (const commit of [this.#writing, this.#next]) commit?.outcome.resolve(false)
    this.#wake()
  }
}
