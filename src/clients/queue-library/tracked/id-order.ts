import type { SendResult } from '../sender.ts'

type Way = 'add' | 'cancel'
type Pending = {
  readonly way: Way
  readonly before: Promise<unknown> | undefined
  readonly done: Promise<unknown>
  readonly hasTracked: boolean
}

/** `before`: settles when the earlier calls of the other way have ended. `hasTracked`: one of the unfinished calls has a status. */
export type Earlier = Pick<Pending, 'before' | 'hasTracked'>

/** A job with a status and its cancel go through two senders. This tells each call for one id what it must not overtake. */
export class IdOrder {
  readonly #last = new Map<string, Pending>()

  run(
    id: string,
    way: Way,
    isTracked: boolean,
    send: (earlier: Earlier) => Promise<SendResult>,
  ): Promise<SendResult> {
    const last = this.#last.get(id)
    // One sender keeps the order by itself.
    const before = last?.way === way ? last.before : last?.done
    const hasTracked = isTracked || last?.hasTracked === true
    const result = send({ before, hasTracked })
    const own = { way, before, hasTracked, done: last === undefined ? result : last.done.then(() => result) }
    this.#last.set(id, own)
    void own.done.then(() => this.#last.get(id) === own && this.#last.delete(id))
    return result
  }
}
