import { Semaphore } from 'dmq-wire/base/semaphore'
import type { CreatedQueue } from 'dmq-wire/rest/queue-schemas'
import { type Clock, timeoutOf, within } from '../../shared/io/clock.ts'
import { ROUTE_CONNECTIONS_MAX } from '../../shared/io/http-client.ts'
import type * as routes from '../../shared/protocol/rest/routes.ts'
import { CHANGES_MAX, type Changed, type ChangeRequest, failed } from './client-changes.ts'

type Creation = ChangeRequest<typeof routes.createQueue>
type Timing = Pick<Clock, 'monotonic' | 'timer' | 'timeoutFactor'>
type Send = (request: Creation, timeoutMs: number) => Promise<Changed<CreatedQueue>>
/** `wantedUntil`: monotonic milliseconds at which its last caller gives up. */
type Waiting = { wantedUntil: number; readonly outcome: Promise<Changed<CreatedQueue>> }

const LATE = failed(
  'OVERLOADED',
  'too many queues are being created, and this one is not done yet; ask again',
)

/**
 * The creations of queues that wait for a connection to the controller. An application may ask for thousands at once, each several
 * times. Equal ones share a place in the line, which a retry keeps, and the controller gets each with its whole timeout. Otherwise
 * a long line would send only requests that are about to expire.
 */
export class QueueCreations {
  readonly #clock: Timing
  readonly #send: Send
  readonly #turns = new Semaphore(ROUTE_CONNECTIONS_MAX)
  /** By caller and body. One that is sent is not here: the queue may have changed again before an equal one comes. */
  readonly #waiting = new Map<string, Waiting>()

  constructor(clock: Timing, send: Send) {
    this.#clock = clock
    this.#send = send
  }

  /** Never rejects. */
  async create(request: Creation, timeoutMs: number): Promise<Changed<CreatedQueue>> {
    if (this.#turns.isFree) return this.#turns.run(() => this.#send(request, timeoutMs))
    const key = JSON.stringify([request.caller, request.body])
    const known = this.#waiting.get(key)
    if (known === undefined && this.#waiting.size >= CHANGES_MAX)
      return failed('OVERLOADED', `${CHANGES_MAX} queues wait to be created; ask again`)
    const waiting = known ?? this.#enqueue(key, request, timeoutMs)
    const waitMs = timeoutOf(this.#clock, timeoutMs)
    waiting.wantedUntil = this.#clock.monotonic() + waitMs
    const changed = await within(waiting.outcome, waitMs, this.#clock, LATE)
    if (known === undefined || changed.body === undefined) return changed
    return { ...changed, body: { ...changed.body, isNew: false, createdTopics: [] } }
  }

  #enqueue(key: string, request: Creation, timeoutMs: number): Waiting {
    const waiting: Waiting = {
      wantedUntil: 0,
      outcome: this.#turns.run(async () => {
        this.#waiting.delete(key)
        return this.#clock.monotonic() < waiting.wantedUntil ? this.#send(request, timeoutMs) : LATE
      }),
    }
    this.#waiting.set(key, waiting)
    return waiting
  }
}
