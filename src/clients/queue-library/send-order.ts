import { AbortWatch } from './abort-watch.ts'
import type { QueueError } from './errors.ts'

/** `length`: of its line. `before`: it waits for this too. */
type Wait = {
  readonly length: number
  readonly signal: AbortSignal | undefined
  readonly before: Promise<unknown> | undefined
}
type Waiting = Wait & { isReady: boolean; readonly go: () => void }

/** A send among the others of its queue. `waiting` null: it is not ready to be sent as a tracked job. */
export type Place = {
  waiting: Waiting | null
  hasLeft: boolean
  next: Place | null
  refusalOf?: (line: string) => QueueError | undefined
}

/**
 * Keeps the sends of one queue in their order. A queue can become direct at any time. It then refuses plain jobs, and those are sent
 * again as tracked ones. So a tracked job waits until each earlier plain one is stored or has been sent again, or it would overtake
 * that job. Plain jobs never wait here.
 */
export class SendOrder {
  #first: Place | null = null
  #last: Place | null = null
  readonly #signals = new AbortWatch<Place>(place => this.leave(place))
  /** The characters of the jobs that wait. */
  waitingLength = 0

  get isEmpty(): boolean {
    return this.#first === null
  }

  /** The caller ends with {@link leave} or {@link inTurn}. */
  enter(): Place {
    const place: Place = { waiting: null, hasLeft: false, next: null }
    if (this.#first === null) this.#first = place
    else this.#last!.next = place
    this.#last = place
    return place
  }

  /** Tells all sends that are here now of keys whose earlier jobs were refused. */
  endKeys(refusalOf: NonNullable<Place['refusalOf']>): void {
    for (let place = this.#first; place !== null; place = place.next) {
      const earlier = place.refusalOf
      place.refusalOf = line => earlier?.(line) ?? refusalOf(line)
    }
  }

  leave(place: Place): void {
    this.#release(place)
    while (this.#first !== null && (this.#first.hasLeft || this.#first.waiting?.isReady)) {
      const first = this.#first
      this.#first = first.next
      this.#release(first)
    }
  }

  /** Calls `send` when all earlier sends have left, or when the signal aborts: `send` then fails at once. */
  inTurn<T>(place: Place, wait: Wait, send: () => Promise<T>): Promise<T> {
    const { length, signal, before } = wait
    return new Promise(resolve => {
      const waiting = { length, signal, before, isReady: before === undefined, go: () => resolve(send()) }
      place.waiting = waiting
      this.waitingLength += length
      if (waiting.isReady && place === this.#first) return this.leave(place)
      if (signal !== undefined) this.#signals.add(signal, place)
      void before?.then(() => {
        waiting.isReady = true
        if (place === this.#first) this.leave(place)
      })
    })
  }

  #release(place: Place): void {
    const { waiting } = place
    place.hasLeft = true
    place.waiting = null
    if (waiting === null) return
    this.waitingLength -= waiting.length
    if (waiting.signal !== undefined) this.#signals.delete(waiting.signal, place)
    waiting.go()
  }
}
