import { backoffMs } from 'dmq-wire/base/backoff'
import { exchange, successOf } from 'dmq-wire/rest/client/call'
import { errorIn } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest, Success } from 'dmq-wire/rest/request'
import type { Route } from 'dmq-wire/rest/route'
import type { Clock } from '../../shared/io/clock.ts'
import {
  bodyBytesMax,
  CONTROLLER_SESSION,
  type Hello,
  type KeyFinding,
  type Respond,
  type Session,
  type SessionDialer,
} from '../../shared/io/session.ts'
import type { MetadataNodes } from './metadata-nodes.ts'

type Parts = {
  readonly dialer: SessionDialer
  readonly metadataNodes: MetadataNodes
  readonly clock: Clock
  /** Answers what the controller asks on the session. */
  readonly respond: Respond
  /** Called when a session that was open is gone, and this side did not end it. */
  readonly lost: (reason: string) => void
  /** Called when no session can be opened, once for each reason. */
  readonly refused?: (url: string, reason: string) => void
  /** Called with the result of the key check, which the answer to a dialled session shows. */
  readonly keyShown?: (url: string, finding: KeyFinding) => void
}

const RETRY_MS = { first: 200, max: 10_000 }

/** One dialled session; once it is over, nothing about it counts any more. */
type Dialled = { readonly url: string; readonly hello: Hello; close(reason: string): void }

/**
 * The way to the controller: a session while it is up, REST otherwise. One session at a time, with the controller that is
 * followed and for the registration that is in force; if it cannot be opened, it is dialled again, with growing pauses.
 */
export class ControllerSession {
  readonly #parts: Parts
  #dialled: Dialled | null = null
  #session: Session | null = null
  #retryAt = 0
  #failures = 0
  #lastRefusal = ''

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isOpen(): boolean {
    return this.#session !== null
  }

  /** Makes sure that there is, or will be, a session with this controller. */
  follow(url: string, hello: Hello): void {
    const now = this.#dialled
    if (now?.url === url && now.hello.brokerEpoch === hello.brokerEpoch) return
    if (now !== null) this.close('this storage node follows another controller, or registered again')
    if (this.#parts.clock.monotonic() >= this.#retryAt) this.#dial(url, hello)
  }

  #dial(url: string, hello: Hello): void {
    const { dialer, respond, clock, lost, keyShown } = this.#parts
    const dialled: Dialled = {
      url,
      hello,
      close: reason => dialling.close(reason),
    }
    this.#dialled = dialled

    const dialling = dialer.dial(url, hello, {
      respond,
      keyShown: finding => keyShown?.(url, finding),
      opened: session => {
        if (this.#dialled !== dialled) return
        this.#session = session
        this.#failures = 0
        this.#lastRefusal = ''
      },
      closed: reason => {
        if (this.#dialled !== dialled) return
        const wasOpen = this.#session !== null
        this.#dialled = null
        this.#session = null

        const delayMs = backoffMs(RETRY_MS, this.#failures)
        this.#failures += 1
        this.#retryAt = wasOpen ? 0 : clock.monotonic() + delayMs

        if (wasOpen) lost(reason)
        else this.#refused(url, reason)
      },
    })
  }

  #refused(url: string, reason: string): void {
    if (reason !== this.#lastRefusal) this.#parts.refused?.(url, reason)
    this.#lastRefusal = reason
  }

  close(reason: string): void {
    const dialled = this.#dialled
    this.#dialled = null
    this.#session = null
    this.#retryAt = 0
    dialled?.close(reason)
  }

  /** Sends a request to the controller at `url`: on the session if it is with this controller and the controller knows the request; else by REST. */
  async send<R extends Route>(url: string, request: RestRequest<R>, timeoutMs: number): Promise<Success<R>> {
    const text = `${request.body}`
    const fits = Buffer.byteLength(text) <= bodyBytesMax(CONTROLLER_SESSION)
    if (this.#session !== null && this.#dialled?.url === url && fits) {
      const answer = await this.#session.request(request.route.name, text, timeoutMs)
      if (errorIn(answer).code !== 'NOT_FOUND') return successOf(request, answer)
    }
    return exchange({ http: this.#parts.metadataNodes.http, url, timeoutMs }, request)
  }
}
