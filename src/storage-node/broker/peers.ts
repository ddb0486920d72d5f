import { Semaphore } from '../../shared/base/semaphore.ts'
import type { Hello, Session, SessionAnswer, SessionDialer } from '../../shared/io/session.ts'

const TIMEOUT_MS = 10_000

export type PeerAnswer = (body: Buffer) => Promise<readonly Buffer[]>

export type PeersParts = {
  readonly dialer: SessionDialer
  /** Most requests to one node that are under way. */
  readonly requestsMax: number
  /** This process, as it introduces itself to a storage node. */
  readonly hello: (toBrokerId: number) => Hello
  /** Address of a storage node; null: it is not known. */
  readonly url: (brokerId: number) => string | null
}

/** Requests between storage nodes beside the copying of records: messages of Kafka's protocol, without their headers. */
export class Peers {
  readonly #parts: PeersParts
  readonly #answers = new Map<string, PeerAnswer>()
  /** Sessions by the id of the other node. Null: it was not reached. */
  readonly #sessions = new Map<number, Promise<Session | null>>()
  readonly #queues = new Map<number, Semaphore>()
  /** The newest session of each node that has asked something here. */
  readonly #newest = new Map<number, number>()

  constructor(parts: PeersParts) {
    this.#parts = parts
  }

  serve(name: string, answer: PeerAnswer): void {
    this.#answers.set(name, answer)
  }

  /** Asks a storage node. Null: there is no answer. The request may have been heard, or still be on its way. */
  async ask(brokerId: number, name: string, body: Buffer): Promise<Buffer | null> {
    if (brokerId === this.#parts.hello(brokerId).brokerId) {
      const answer = await this.#answers.get(name)?.(body)
      return answer === undefined ? null : Buffer.concat(answer)
    }

    const queue = this.#queues.get(brokerId) ?? new Semaphore(this.#parts.requestsMax)
    this.#queues.set(brokerId, queue)
    return queue.run(() => this.#askRemote(brokerId, name, body))
  }

  async #askRemote(brokerId: number, name: string, body: Buffer): Promise<Buffer | null> {
    const session = await this.#sessionWith(brokerId)
    const answer = await session?.request(name, body, TIMEOUT_MS).catch(() => {
      session.close('a request was not answered')
    })
    return answer?.status === 200 ? (answer.body as Buffer) : null
  }

  #sessionWith(brokerId: number): Promise<Session | null> {
    const known = this.#sessions.get(brokerId)
    if (known !== undefined) return known
    const url = this.#parts.url(brokerId)
    if (url === null) return Promise.resolve(null)

    const opening = new Promise<Session | null>(resolve => {
      this.#parts.dialer.dial(url, this.#parts.hello(brokerId), {
        respond: () => Promise.resolve({ status: 404, body: [] }),
        opened: resolve,
        closed: () => {
          if (this.#sessions.get(brokerId) === opening) this.#sessions.delete(brokerId)
          resolve(null)
        },
      })
    })
    this.#sessions.set(brokerId, opening)
    return opening
  }

  /**
   * Answers a request of another node. `session`: the number of its session; later ones have higher numbers. Once a node has asked on a later
   * session, requests on an earlier one are refused: the node has given it up, and may have said something else since.
   */
  async respond(brokerId: number, session: number, name: string, body: Buffer): Promise<SessionAnswer> {
    const newest = this.#newest.get(brokerId) ?? 0
    if (session < newest) return { status: 409, body: [] }
    this.#newest.set(brokerId, session)
    const answer = this.#answers.get(name)
    return answer === undefined ? { status: 404, body: [] } : { status: 200, body: await answer(body) }
  }

  stop(reason: string): void {
    for (const session of this.#sessions.values()) void session.then(open => open?.close(reason))
  }
}
