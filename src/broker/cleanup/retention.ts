import type { Clock, Timer } from '../../io/clock.ts'
import type { Topic } from '../../metadata/topic.ts'
import { configNumber } from '../../metadata/topic-config.ts'
import type { HeldPartition } from '../held-partition.ts'
import type { Place } from '../place.ts'

/** Kafka's `log.retention.check.interval.ms`. */
const EVERY_MS = 300_000
const FIRST_MS = 30_000

export type RetentionParts = {
  readonly place: Place
  readonly clock: Clock
  readonly held: () => Iterable<HeldPartition>
}

/** Deletes records that are older than `retention.ms`, or too many for `retention.bytes`. The leader decides, and followers do the same. */
export class Retention {
  readonly #parts: RetentionParts
  #timer: Timer

  constructor(parts: RetentionParts) {
    this.#parts = parts
    this.#timer = this.#lookIn(FIRST_MS)
  }

  stop(): void {
    this.#timer.cancel()
  }

  #lookIn(ms: number): Timer {
    return this.#parts.clock.timer(ms, () => {
      this.#timer = this.#lookIn(EVERY_MS)
      return this.look()
    })
  }

  /** Resolves when everything that is too old is gone. */
  async look(): Promise<void> {
    const deleting: Promise<void>[] = []
    const { image } = this.#parts.place
    for (const held of this.#parts.held()) {
      const topic = image.topicById(held.topicId)
      if (topic === undefined || !held.replica.isLeader || held.end === held.start) continue
      const from = this.#keptFrom(held, image.configOf(topic, held.replica.brokerId))
      if (from > held.start) deleting.push(held.deleteBefore(from))
    }
    await Promise.all(deleting)
  }

  /** Returns the offset from which on records are kept. Records that are not committed are always kept. */
  #keptFrom(held: HeldPartition, config: Topic['config']): number {
    if (!isDeleting(config)) return held.start
    const { clock, place } = this.#parts
    const retentionMs = configNumber(config, 'retention.ms')
    const retentionBytes = configNumber(config, 'retention.bytes')
    const now = clock.epoch() - place.clockAheadMs
    const since = retentionMs < 0 ? Number.NEGATIVE_INFINITY : now - retentionMs
    const bytesMax = retentionBytes < 0 ? Number.POSITIVE_INFINITY : retentionBytes
    return Math.min(held.highWatermark, held.log.keptFrom(since, bytesMax))
  }
}

/** True if records of the topic may be deleted; else it keeps the newest of each key. */
export function isDeleting(config: Readonly<Record<string, string>>): boolean {
  return (config['cleanup.policy'] ?? 'delete').split(',').includes('delete')
}
