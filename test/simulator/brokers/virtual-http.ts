import type { Sender } from '../../../src/shared/base/foreign-nodes.ts'
import type { HttpAnswer, HttpClient, HttpRequest } from '../../../src/shared/io/http-client.ts'
import { nodeAt } from './addresses.ts'
import type { Caller, Wire } from './wire.ts'

/** Sends the HTTP requests of one process over the wire. */
export class VirtualHttp {
  readonly #wire: Wire
  readonly #caller: Caller
  readonly #sender: (() => Sender) | undefined

  constructor(wire: Wire, caller: Caller, sender?: () => Sender) {
    this.#sender = sender
    this.#wire = wire
    this.#caller = caller
  }

  /** Takes the place of the real client. */
  get client(): HttpClient {
    return this as unknown as HttpClient
  }

  async send({ url, timeoutMs, ...request }: HttpRequest): Promise<HttpAnswer> {
    const { nodeId, path } = nodeAt(url)
    const {
      status,
      body,
      headers = {},
    } = await this.#wire.call(this.#caller, nodeId, { ...request, path, sender: this.#sender?.() }, timeoutMs)
    return { status, headers, body }
  }

  async *stream({ url, idleMs }: { url: string; idleMs: number }): AsyncGenerator<Buffer> {
    const { nodeId, path } = nodeAt(url)
    const { status, body } = await this.#wire.call(this.#caller, nodeId, { method: 'GET', path }, idleMs)
    if (status !== 200) throw new Error(`status ${status}`)
    yield* body as Buffer[]
  }
}
