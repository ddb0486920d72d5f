import type { IQueueBackend } from 'bullmq'

/**
 * The backends of other queues that one Queue, Worker or FlowProducer has asked for. BullMQ asks for one with each job of a flow, and
 * closes none. So each is made once, and closes with its owner.
 */
export class Siblings {
  readonly #make: (name: string, prefix: string) => IQueueBackend
  readonly #all = new Map<string, IQueueBackend>()
  #isClosed = false

  constructor(make: (name: string, prefix: string) => IQueueBackend) {
    this.#make = make
  }

  get(name: string, prefix: string): IQueueBackend {
    const key = `${prefix}:${name}`
    const known = this.#all.get(key)
    if (known !== undefined) return known
    const made = this.#make(name, prefix)
    this.#all.set(key, made)
    if (this.#isClosed) void made.close()
    return made
  }

  /** Called when a backend closes. Nothing follows unless that is the owner. */
  async release(backend: IQueueBackend): Promise<void> {
    if ([...this.#all.values()].includes(backend)) return
    this.#isClosed = true
    await Promise.all(Array.from(this.#all.values(), one => one.close()))
  }
}
