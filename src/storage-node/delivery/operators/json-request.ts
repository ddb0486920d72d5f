import { DmqError, type ErrorCode } from '../../../shared/base/errors.ts'
import { within } from '../../../shared/io/clock.ts'
import type { Broker } from '../../broker/broker.ts'

/** Less than the time after which two nodes give up their session, with all other requests on it. */
const ANSWER_MS_MAX = 8_000

type Outcome<Response> =
  | { readonly response: Response }
  | { readonly code: ErrorCode; readonly message: string }

/** A request between storage nodes that is rare, and whose answer ends up as JSON anyway. */
export class JsonRequest<Request, Response> {
  readonly #name: string

  constructor(name: string) {
    this.#name = name
  }

  /** A `DmqError` of `answer` is thrown at the node that asks. */
  serve({ peers, clock }: Broker, answer: (request: Request) => Promise<Response>): void {
    const outcomeOf = async (request: Request): Promise<Outcome<Response>> => {
      try {
        return { response: await answer(request) }
      } catch (error) {
        if (error instanceof DmqError) return { code: error.code, message: error.message }
        throw error
      }
    }
    peers.serve(this.#name, async body => {
      const answering = outcomeOf(JSON.parse(body.toString()) as Request)
      const outcome = await within<Outcome<Response> | null>(answering, ANSWER_MS_MAX, clock, null)
      return [Buffer.from(JSON.stringify(outcome))]
    })
  }

  /** Null: there is no answer. The request may have been heard. */
  async ask({ peers }: Broker, brokerId: number, request: Request): Promise<Response | null> {
    const answer = await peers.ask(brokerId, this.#name, Buffer.from(JSON.stringify(request)))
    const outcome = answer === null ? null : (JSON.parse(answer.toString()) as Outcome<Response> | null)
    if (outcome !== null && 'code' in outcome) throw new DmqError(outcome.code, outcome.message)
    return outcome?.response ?? null
  }
}
