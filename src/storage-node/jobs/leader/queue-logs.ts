import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { queueLogNameOf, scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { BatchCache } from '../../delivery/batch-cache.ts'
import { capacityLeft } from '../log/capacity.ts'
import { evictionsOf, type History } from '../log/history-rules.ts'
import { QueueLogLeader } from '../log/queue-log-leader.ts'
import type { ReadCaches } from '../log/single-records.ts'
import type { StatusTable } from '../rules/table/status-table.ts'
import { countEvictable } from '../store/history.ts'
import { RecentRecords } from '../store/recent-records.ts'
import type { StepLimits } from '../store/step-limits.ts'
import { countRunnable } from '../workers/next-jobs.ts'
import { LedQueueLog, type LedQueueLogParts } from './led-queue-log.ts'

/** A caller does not wait longer for a queue log that is being loaded. It is told so, and asks again. */
const LOAD_MS_MAX = 1_000
/** Nor longer than this for space. Then it is refused. */
const FREE_CAPACITY_MS = 2_000

/** What all queue logs of a node get in the same way. */
type Wiring = Pick<LedQueueLogParts, 'broker' | 'target' | 'oldLetters' | 'times' | 'dispatch' | 'flows'>

export type QueueLogsParts = Wiring & {
  /** Called when completed jobs of a queue were dropped to make space. */
  readonly onEviction?: ((queue: string, count: number) => void) | undefined
  readonly budgets: {
    readonly scheduledMax: number
    readonly jobBatchBytes: number
    readonly recordsPerIndex?: number
    readonly spareRows?: number
    readonly steps?: StepLimits
    readonly checksInvariants?: boolean
  }
}

/** The queue logs that this node leads. Each is loaded when the node begins to lead it. */
export class QueueLogs {
  /** The most ids of a queue log that is alone here. Repeating jobs count too. */
  readonly jobsMax: number
  readonly #broker: Broker
  readonly #caches: ReadCaches
  readonly #recent: RecentRecords
  readonly #parts: QueueLogsParts
  /** By the id of the topic. */
  readonly #led = new Map<string, LedQueueLog>()
  #stopWatching: (() => void) | null = null
  #isStopped = false
  #freeing: Promise<boolean> | null = null

  constructor(parts: QueueLogsParts) {
    const { broker, budgets } = parts
    this.#parts = parts
    this.jobsMax = budgets.scheduledMax
    this.#broker = broker
    const recentBytes = Math.floor(budgets.jobBatchBytes / 2)
    this.#recent = new RecentRecords(recentBytes)
    this.#caches = {
      bytes: new BatchCache(broker.clock, budgets.jobBatchBytes - recentBytes),
      slices: new BatchCache(broker.clock, budgets.jobBatchBytes),
    }
  }

  get all(): Iterable<LedQueueLog> {
    return this.#led.values()
  }

  /** For how many more ids the node has space, beside its reserve. It may be negative. */
  get capacity(): number {
    let rest = this.jobsMax
    for (const { queueLog } of this.#led.values()) rest -= queueLog.size
    return rest
  }

  capacityOf(queueLog: QueueLogLeader): number {
    return Math.max(0, this.#balanceOf(queueLog))
  }

  #balanceOf({ size }: QueueLogLeader): number {
    return capacityLeft(this.jobsMax, size, Math.max(0, this.jobsMax - this.capacity - size))
  }

  /** If a queue log lacks space for so many ids, the queue logs here first drop finished jobs. */
  async freeCapacity(queueLog: QueueLogLeader, ids: number): Promise<void> {
    const { clock } = this.#broker
    const lacking = (): number => ids - this.#balanceOf(queueLog)
    const end = clock.monotonic() + timeoutOf(clock, FREE_CAPACITY_MS)
    while (ids > 0 && lacking() > 0 && clock.monotonic() < end) {
      this.#freeing ??= this.#free(lacking).finally(() => {
        this.#freeing = null
      })
      if (!(await within(this.#freeing, end - clock.monotonic(), clock, false))) return
    }
  }

  /** Resolves with whether that was enough. */
  async #free(lacking: () => number): Promise<boolean> {
    // The first pass shows which links have belonged to completed jobs.
    if ((await this.#evict(lacking)) > 0 && lacking() > 0) await this.#evict(lacking)
    return lacking() <= 0
  }

  /** Resolves with the number of jobs that have given way. */
  async #evict(lacking: () => number): Promise<number> {
    let all = 0
    for (const { owner, count } of evictionsOf([...this.all].map(historyOf), this.jobsMax)) {
      const dropped = (await owner.led.queue?.history.evict(count, lacking)) ?? 0
      if (dropped > 0) this.#parts.onEviction?.(owner.led.queueLog.targetName, dropped)
      all += dropped
    }
    return all
  }

  /** Returns the scheduler of a partition, which may still be loading. Null: it is no queue log that this node runs. */
  of(hosted: LocalPartition): LedQueueLog | null {
    const known = this.#led.get(hosted.topicId)
    const isWanted = this.#isWanted(hosted)
    if (isWanted && known?.queueLog.hosted === hosted && known.queueLog.isOurs) return known
    known?.stop()
    this.#led.delete(hosted.topicId)
    if (!isWanted) return null

    const { budgets } = this.#parts
    const queueLog = new QueueLogLeader(this.#broker, hosted, this.#caches, budgets.recordsPerIndex)
    const led: LedQueueLog = new LedQueueLog(queueLog, {
      ...this.#parts,
      renew: () => this.#led.get(hosted.topicId) === led && void this.of(hosted),
      capacity: () => this.#balanceOf(queueLog),
      passingRows: () =>
        [...this.all].reduce(
          (sum, one) => sum + passingRowsOf(one.queueLog.statuses.table),
          this.capacityOf(queueLog),
        ),
      spareRows: budgets.spareRows,
      steps: budgets.steps,
      checksInvariants: budgets.checksInvariants,
      recent: this.#recent,
      freeCapacity: rows => this.freeCapacity(queueLog, rows),
    })
    this.#led.set(hosted.topicId, led)
    this.#watchMetadata()
    return led
  }

  /** A queue log that is being copied delivers nothing: its source still does. */
  #isWanted({ topicId, isLeader }: LocalPartition): boolean {
    const topic = isLeader && !this.#isStopped ? this.#broker.clusterView.image.topicById(topicId) : undefined
    return topic !== undefined && scheduleTargetOf(topic) !== null && !topic.config[COPY_OF]
  }

  /** The same, when it is loaded. Null too if that takes long. */
  async loaded(hosted: LocalPartition): Promise<LedQueueLog | null> {
    const led = this.of(hosted)
    if (led === null) return null
    const { queueLog } = led
    if (!queueLog.isLoaded) await within(queueLog.loading, LOAD_MS_MAX, this.#broker.clock, undefined)
    return queueLog.isLoaded && queueLog.isOurs ? led : null
  }

  #watchMetadata(): void {
    this.#stopWatching ??= this.#broker.whenMetadata(changedGroups => {
      this.#stopWatching = null
      // New topics and the configs of groups end no queue log.
      if (changedGroups === null)
        for (const { queueLog } of [...this.#led.values()])
          this.of(this.#broker.hosted(queueLog.hosted.topicId, 0) ?? queueLog.hosted)?.metadataChanged()
      else
        for (const group of changedGroups) {
          const queueLog = this.#broker.clusterView.image.topic(queueLogNameOf(group))
          this.#led.get(queueLog?.id ?? '')?.metadataChanged()
        }
      if (this.#led.size > 0) this.#watchMetadata()
    })
  }

  /** For a clock that a test moves. */
  extendLocks(ms: number): void {
    for (const { queue } of this.#led.values()) queue?.dispatch.locks.extend(ms)
  }

  stop(): void {
    this.#isStopped = true
    this.#stopWatching?.()
    for (const led of this.#led.values()) led.stop()
  }
}

function historyOf(led: LedQueueLog): History & { readonly led: LedQueueLog } {
  const { size, statuses } = led.queueLog
  return {
    led,
    size,
    completed: countEvictable(statuses.table),
  }
}

function passingRowsOf(table: StatusTable): number {
  const parents = countEvictable(table) + table.count('blocked')
  return countRunnable(table) + table.count('retrying') + parents + (parents > 0 ? table.count('links') : 0)
}
