/** The queues, workers and readers of a test, all with one backend. `options`: for each of them. */
export class Application {
  readonly #bullmq: any
  readonly #backend: unknown
  readonly #options: object
  readonly #open: { close(force?: boolean): Promise<void> }[] = []

  constructor(bullmq: unknown, backend: unknown, options: object = { connection: {} }) {
    this.#bullmq = bullmq
    this.#backend = backend
    this.#options = options
  }

  #kept(one: any): any {
    this.#open.push(one.on('error', () => {}))
    return one
  }

  queue(name: string, options = {}): any {
    return this.#kept(new this.#bullmq.Queue(name, { ...this.#options, ...options }, this.#backend))
  }

  worker(name: string, handler: unknown, options = {}): any {
    return this.#kept(new this.#bullmq.Worker(name, handler, { ...this.#options, ...options }, this.#backend))
  }

  async events(name: string, options = {}): Promise<any> {
    const events = this.#kept(
      new this.#bullmq.QueueEvents(name, { ...this.#options, ...options }, this.#backend),
    )
    await events.waitUntilReady()
    return events
  }

  flows(): any {
    return this.#kept(new this.#bullmq.FlowProducer(this.#options, this.#backend))
  }

  async close(): Promise<void> {
    for (const one of this.#open.splice(0).reverse()) await one.close(true)
  }
}
