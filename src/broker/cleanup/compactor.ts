import { type Clock, sleep, type Timer } from '../../io/clock.ts'
import { COMPACTION_KEEPS_PRODUCERS } from '../../metadata/features.ts'
import { INTERNAL_TOPICS } from '../../metadata/internal-topics.ts'
import type { Topic } from '../../metadata/topic.ts'
import { configList, configNumber } from '../../metadata/topic-config.ts'
import { type CompactionRules, dueSegments } from '../../records/compaction/compaction.ts'
import type { Rewriter } from '../../records/compaction/rewriter.ts'
import type { Records } from '../../records/records.ts'
import type { HeldPartition } from '../held-partition.ts'
import type { BrokerLimits } from '../limits.ts'
import type { Place } from '../place.ts'
import type { CompactedEnds } from './compacted-ends.ts'

/** Compaction works for 10 ms, and then rests for as long as it has worked. Clients need the disk and the cores, too. */
const WORK_MS = 10

export type CompactorParts = {
  readonly place: Place
  readonly clock: Clock
  readonly limits: Pick<BrokerLimits, 'compactEveryMs' | 'repeatedMs' | 'compactionBytes'>
  readonly records: Records
  readonly compactedEnds: CompactedEnds
  readonly held: () => Iterable<HeldPartition>
  /** True if the disk has space to rewrite segments. */
  readonly hasSpace: () => boolean
  /** Left out: the compaction works in this thread. */
  readonly rewriter?: Rewriter
}

/** Compacts topics with `cleanup.policy=compact`: the newest record of each key stays. Each replica does so by itself, one partition after the other. */
export class Compactor {
  readonly #parts: CompactorParts
  #timer: Timer
  #isStopped = false
  /** Start of the work after the last rest, in milliseconds of the monotonic clock. */
  #workingSince = 0

  constructor(parts: CompactorParts) {
    this.#parts = parts
    this.#timer = this.#lookLater()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  #lookLater(): Timer {
    return this.#parts.clock.timer(this.#parts.limits.compactEveryMs, () => {
      return this.look().finally(() => {
        if (!this.#isStopped) this.#timer = this.#lookLater()
      })
    })
  }

  async look(): Promise<void> {
    const { place, held } = this.#parts
    this.#workingSince = this.#parts.clock.monotonic()
    for (const one of [...held()]) {
      const topic = place.image.topicById(one.topicId)
      // Coordinators rewrite the logs of internal topics by themselves.
      if (
        this.#isStopped ||
        !this.#parts.hasSpace() ||
        topic === undefined ||
        INTERNAL_TOPICS.has(topic.name) ||
        !one.hasLog
      )
        continue

      const config = place.image.configOf(topic, place.brokerId)
      if (isCompacted(config)) await this.#compact(one, config)
    }

    this.#parts.rewriter?.end()
  }

  async #compact(held: HeldPartition, config: Topic['config']): Promise<void> {
    const { records, compactedEnds, clock } = this.#parts
    const { log } = held
    if (!log.transactions.isChecked) await records.checkTransactions(log)
    // Compaction would delete records that only seem to be aborted.
    if (!log.transactions.isChecked) return
    if (dueSegments(log.segments, log.compactedEnd, this.#rulesFor(held, config)).length === 0) return

    const askedAt = clock.monotonic()
    const compactedElsewhere = await compactedEnds.ofOthers(held)
    // Waiting for answers is no work.
    this.#workingSince += clock.monotonic() - askedAt

    // The rules are made again: the log may have been cut meanwhile.
    if (!this.#isStopped) await records.compact(log, { ...this.#rulesFor(held, config), compactedElsewhere })
  }

  readonly #pause = async (): Promise<void> => {
    const { clock } = this.#parts
    const workedMs = clock.monotonic() - this.#workingSince
    if (workedMs < WORK_MS || this.#isStopped) return
    await sleep(clock, workedMs)
    this.#workingSince = clock.monotonic()
  }

  #rulesFor({ lastStableOffset }: HeldPartition, config: Topic['config']): CompactionRules {
    const { clock, place, limits, rewriter } = this.#parts
    const now = clock.epoch() - place.clockAheadMs
    return {
      ...(rewriter === undefined ? {} : { rewriter }),
      before: lastStableOffset,
      olderThan: now - Math.max(limits.repeatedMs, configNumber(config, 'min.compaction.lag.ms')),
      deletedBefore: now - configNumber(config, 'delete.retention.ms'),
      dirtyRatio: configNumber(config, 'min.cleanable.dirty.ratio'),
      keepsProducers: place.image.cluster.features['metadata.version']! >= COMPACTION_KEEPS_PRODUCERS,
      pieceBytes: limits.compactionBytes,
      pause: this.#pause,
    }
  }
}

function isCompacted(config: Topic['config']): boolean {
  return configList(config, 'cleanup.policy').includes('compact')
}
