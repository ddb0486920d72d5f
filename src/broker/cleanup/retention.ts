import { inParallel } from '../../base/in-parallel.ts'
import type { Clock, Timer } from '../../io/clock.ts'
import type { Topic } from '../../metadata/topic.ts'
import { configNumber } from '../../metadata/topic-config.ts'
import type { HeldPartition } from '../held-partition.ts'
import type { Place } from '../place.ts'
import { isDeleting } from './cleanup-policy.ts'

/** Time between two looks, and from a change of the metadata to the next one. */
const EVERY_MS = 30_000
const SOON_MS = 500
const ASKED_AT_ONCE = 16

export type RetentionParts = {
  readonly place: Place
  readonly clock: Clock
  readonly held: () => Iterable<HeldPartition>
  /** False while this node copies nothing, and so does not hear what its leaders delete. */
  readonly isCopying: () => boolean
  /** {@link PeerRecords.startOf} */
  readonly startOf: (brokerId: number, held: HeldPartition) => Promise<number | null>
}

/** Deletes records that are older than `retention.ms`, or too many for `retention.bytes`. The leader decides, and followers do the same. */
export class Retention {
  readonly #parts: RetentionParts
  #timer: Timer
  #isStopped = false
  #isSoon = false
  /** The version of the metadata at the last look. */
  #version = 0

  constructor(parts: RetentionParts) {
    this.#parts = parts
    this.#timer = this.#lookIn(EVERY_MS)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  /** A topic may keep less now. */
  metadataChanged(): void {
    if (this.#isSoon || this.#parts.place.image.version === this.#version) return
    this.#isSoon = true
    this.#timer.cancel()
    this.#timer = this.#lookIn(SOON_MS)
  }

  #lookIn(ms: number): Timer {
    return this.#parts.clock.timer(ms, () => {
      this.#isSoon = false
      this.#timer = this.#lookIn(EVERY_MS)
      return this.look()
    })
  }

  /** Resolves when everything that is too old is gone. */
  async look(): Promise<void> {
    const deleting: Promise<void>[] = []
    const { image } = this.#parts.place
    this.#version = image.version
    if (!this.#parts.isCopying()) deleting.push(this.#deleteAsLeaders())
    for (const held of this.#parts.held()) {
      const topic = image.topicById(held.topicId)
      if (topic === undefined || !held.replica.isLeader || held.end === held.start) continue
      const from = this.#keptFrom(held, image.configOf(topic, held.replica.brokerId))
      if (from > held.start) deleting.push(held.deleteBefore(from))
    }
    await Promise.all(deleting)
  }

  /** Asks the leaders where their logs begin. Otherwise a full disk would keep the follower from the very deletions that free it. */
  async #deleteAsLeaders(): Promise<void> {
    const followed = [...this.#parts.held()].filter(held => held.fetcher !== null && held.end > held.start)
    await inParallel(followed, ASKED_AT_ONCE, async held => {
      const { epoch, partition } = held.replica
      const start = partition.leader === null ? null : await this.#parts.startOf(partition.leader, held)
      const isSame =
        !this.#isStopped && held.fetcher !== null && held.replica.epoch === epoch && !held.isTruncating
      if (start !== null && Number.isFinite(start) && isSame)
        await held.deleteBefore(Math.min(start, held.durableEnd))
    })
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
