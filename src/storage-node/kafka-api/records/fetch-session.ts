import type { Broker } from '../../broker/broker.ts'
import type { NamedTopic } from '../named-topic.ts'
import type { Fetched, Found, Wanted } from './fetch-partition.ts'

/** Everything is looked at this often, whether or not it has news. */
const ALL_MS = 30_000

export type WantedTopic = NamedTopic & { readonly partitions: readonly Wanted[] }
type ForgottenTopic = NamedTopic & { readonly partitions: readonly number[] }

/** A partition that a client fetches. `told`: what its last answer said; null: it has had none. */
export type Followed = {
  readonly topic: NamedTopic
  wanted: Wanted
  told: Pick<Fetched, 'highWatermark' | 'logStartOffset'> | null
  /** Ends the wait for its records. */
  stop: (() => void) | null
  readonly wake: () => void
}

/**
 * The partitions of a client's fetches (KIP-227). The client names only those whose position has changed, and is told
 * only of those with news. Each partition wakes the session when it has some. So a fetch costs what has changed.
 * A fetch without a session has one of its own, which ends with it.
 */
export class FetchSession {
  readonly #all = new Map<string, Followed>()
  /** Partitions that the next look reads, in this order. */
  readonly #due = new Set<Followed>()
  /** True if something has happened since the last look began. */
  #hasNews = false
  #parked: (() => void) | null = null
  #lookedAtAll = { version: -1, at: 0 }
  #isClosed = false

  get size(): number {
    return this.#all.size
  }

  /** Takes the positions of a request. `isWhole`: it names all partitions, and is answered for each time that it does. */
  update(topics: readonly WantedTopic[], forgotten: readonly ForgottenTopic[], isWhole: boolean): void {
    this.#parked?.()
    for (const { partitions, ...topic } of topics)
      for (const wanted of partitions) {
        const key = keyOf(topic, wanted.partition)
        const known = this.#all.get(key)
        const followed = isWhole || known === undefined ? this.#follow(topic, wanted) : known
        followed.wanted = wanted
        this.#all.set(isWhole && known !== undefined ? `${key} ${this.#all.size}` : key, followed)
        this.#due.add(followed)
      }
    for (const topic of forgotten)
      for (const partition of topic.partitions) this.#forget(keyOf(topic, partition))
  }

  #follow(topic: NamedTopic, wanted: Wanted): Followed {
    const wake = (): void => {
      followed.stop = null
      this.#due.add(followed)
      this.#hasNews = true
      this.#parked?.()
    }
    const followed: Followed = { topic, wanted, told: null, stop: null, wake }
    return followed
  }

  #forget(key: string): void {
    const followed = this.#all.get(key)
    if (followed === undefined) return
    followed.stop?.()
    this.#all.delete(key)
    this.#due.delete(followed)
  }

  /** Returns the partitions to read now. With another version of the metadata these are all. */
  due(version: number, now: number): Followed[] {
    this.#hasNews = false
    if (version !== this.#lookedAtAll.version || now - this.#lookedAtAll.at > ALL_MS) {
      this.#lookedAtAll = { version, at: now }
      for (const followed of this.#all.values()) this.#due.add(followed)
    }
    return [...this.#due]
  }

  /** Lets the partitions that were read wake the session. */
  watch(looked: readonly Looked[], brokerId: number): void {
    for (const { followed, found } of looked) {
      const { led, answer } = found
      if (led === undefined || this.#isClosed || !this.#due.has(followed)) continue
      followed.stop?.()
      followed.stop = led.hosted.whenMore(followed.wake)
      void found.loaded?.then(() => this.#loaded(followed))
      // Records may have come while other partitions were read. Nothing tells of those.
      const hasResigned = led.partition.leader === brokerId && !led.hosted.isLeader
      this.#hasNews ||= hasResigned || led.hosted.highWatermark > answer.highWatermark
    }
  }

  #loaded(followed: Followed): void {
    if (this.#isClosed || !this.#due.has(followed)) return
    followed.stop?.()
    followed.wake()
  }

  /** Notes that the client gets these answers. Returns those that tell it something. */
  tell(looked: readonly Looked[]): Looked[] {
    return looked.filter(({ followed, found: { answer, bytes, isUrgent, led } }) => {
      const { told, wanted } = followed
      const { highWatermark, logStartOffset } = answer
      followed.told = { highWatermark, logStartOffset }
      const isIdle = !isUrgent && followed.stop !== null && wanted.fetchOffset >= led!.hosted.highWatermark
      // One that has got records goes last, so that all get their turn when answers are full.
      if ((isIdle || bytes > 0) && this.#due.delete(followed) && !isIdle) this.#due.add(followed)
      return (
        bytes > 0 ||
        isUrgent ||
        told?.highWatermark !== highWatermark ||
        told.logStartOffset !== logStartOffset
      )
    })
  }

  /** Resolves when a partition has news, the metadata has changed, or the time is over. */
  news(broker: Broker, ms: number): Promise<void> {
    if (this.#hasNews) return Promise.resolve()
    return new Promise(resolve => {
      const wake = (): void => {
        if (this.#parked === wake) this.#parked = null
        timer.cancel()
        stop()
        resolve()
      }
      const timer = broker.clock.timer(ms, wake)
      const stop = broker.whenMetadata(wake)
      this.#parked = wake
    })
  }

  close(): void {
    this.#isClosed = true
    for (const { stop } of this.#all.values()) stop?.()
  }
}

export type Looked = { readonly followed: Followed; readonly found: Found }

function keyOf({ name, topicId }: NamedTopic, partition: number): string {
  return `${partition} ${name || topicId}`
}
