import { AbortWatch } from './abort-watch.ts'

type Waiting = { readonly length: number; readonly signal: AbortSignal | undefined; readonly go: () => void }

/** A send among the others of its queue. `waiting` null: it is not ready to be sent as a tracked job. */
export type Place = { waiting: Waiting | null; hasLeft: boolean; next: Place | null }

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

  leave(place: Place): void {
    this.#release(place)
    while (this.#first !== null && (this.#first.hasLeft || this.#first.waiting !== null)) {
      const first = this.#first
      this.#first = first.next
      this.#release(first)
    }
  }

  /** Calls `send` when all earlier sends have left, or when the signal aborts: `send` then fails at once. */
  inTurn<T>(place: Place, line: string, signal: AbortSignal | undefined, send: () => Promise<T>): Promise<T> {
    return new Promise(resolve => {
      place.waiting = { length: line.length, signal, go: () => resolve(send()) }
      this.waitingLength += line.length
      if (place === this.#first) this.leave(place)
      else if (signal !== undefined) this.#signals.add(signal, place)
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
