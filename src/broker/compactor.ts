import { type Clock, sleep, type Timer } from '../io/clock.ts'
import { INTERNAL_TOPICS } from '../metadata/internal-topics.ts'
import type { Topic } from '../metadata/topic.ts'
import { configList, configNumber } from '../metadata/topic-config.ts'
import type { Records } from '../records/records.ts'
import type { Rewriter } from '../records/rewriter.ts'
import type { HeldPartition } from './held-partition.ts'
import type { Place } from './place.ts'

const EVERY_MS = 60_000
/** Producers do not send records again that are older than this. */
const REPEATED_MS = 300_000

/** Compaction works for 10 ms, and then rests for as long as it has worked. Clients need the disk and the cores, too. */
const WORK_MS = 10

export type CompactorParts = {
  readonly place: Place
  readonly clock: Clock
  readonly records: Records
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
    return this.#parts.clock.timer(EVERY_MS, () => {
      return this.look().finally(() => {
        if (!this.#isStopped) this.#timer = this.#lookLater()
      })
    })
  }

  async look(): Promise<void> {
    const { place, held, records } = this.#parts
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

      const config = place.image.configOf(topic)
      if (isCompacted(config)) await records.compact(one.log, this.#rulesFor(one, config))
    }

    this.#parts.rewriter?.end()
  }

  readonly #pause = async (): Promise<void> => {
    const { clock } = this.#parts
    const workedMs = clock.monotonic() - this.#workingSince
    if (workedMs < WORK_MS || this.#isStopped) return
    await sleep(clock, workedMs)
    this.#workingSince = clock.monotonic()
  }

  #rulesFor({ stableEnd }: HeldPartition, config: Topic['config']) {
    const { clock, place, rewriter } = this.#parts
    const now = clock.epoch() - place.clockAheadMs
    return {
      ...(rewriter === undefined ? {} : { rewriter }),
      before: stableEnd,
      olderThan: now - Math.max(REPEATED_MS, configNumber(config, 'min.compaction.lag.ms')),
      deletedBefore: now - configNumber(config, 'delete.retention.ms'),
      dirtyRatio: configNumber(config, 'min.cleanable.dirty.ratio'),
      pause: this.#pause,
    }
  }
}

function isCompacted(config: Topic['config']): boolean {
  return configList(config, 'cleanup.policy').includes('compact')
}
