import type { AnyMessages, RequestOf, ResponseOf } from '../../shared/protocol/kafka/apis/api.ts'
import { MalformedMessage, WireReader } from '../../shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../shared/protocol/kafka/wire-writer.ts'
import type { Peers } from './peers.ts'

/** A request that storage nodes send each other: a message of Kafka's protocol in one version, without its header. */
export class PeerRequest<A extends AnyMessages> {
  readonly #name: string
  readonly #api: A
  readonly #version: number

  constructor(name: string, api: A, version: number) {
    this.#name = name
    this.#api = api
    this.#version = version
  }

  /** Makes this node answer the request from now on. */
  serve(peers: Peers, answer: (request: RequestOf<A>) => Promise<ResponseOf<A>>): void {
    peers.serve(this.#name, async body => {
      const request = this.#api.request(this.#version).read(new WireReader(body))
      const response = await answer(request as RequestOf<A>)
      const writer = new WireWriter()
      this.#api.response(this.#version).write(writer, response)
      return writer.finish()
    })
  }

  /** Sends the request. Null: there is no answer, or none that can be read. The request may have been heard, or still be on its way. */
  async ask(peers: Peers, brokerId: number, request: RequestOf<A>): Promise<ResponseOf<A> | null> {
    const writer = new WireWriter()
    this.#api.request(this.#version).write(writer, request)
    const answer = await peers.ask(brokerId, this.#name, Buffer.concat(writer.finish()))
    if (answer === null) return null
    try {
      return this.#api.response(this.#version).read(new WireReader(answer)) as ResponseOf<A>
    } catch (error) {
      if (error instanceof MalformedMessage) return null
      throw error
    }
  }
}
