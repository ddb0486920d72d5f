import type { SendResult } from '../sender.ts'

type Way = 'add' | 'cancel'
type Pending = {
  readonly way: Way
  readonly before: Promise<unknown> | undefined
  readonly done: Promise<unknown>
}

/** A job and its cancel go through two senders. This keeps the calls for one id in their order. */
export class IdOrder {
  readonly #last = new Map<string, Pending>()

  run(id: string, way: Way, send: () => Promise<SendResult>): Promise<SendResult> {
    const last = this.#last.get(id)
    // One sender keeps the order by itself.
    const before = last?.way === way ? last.before : last?.done
    const done = before === undefined ? send() : before.then(send)
    const own = { way, before, done }
    this.#last.set(id, own)
    void done.then(() => this.#last.get(id) === own && this.#last.delete(id))
    return done
  }
}
