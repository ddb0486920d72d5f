import { isUntrusted, networkErrorText, neverSent, speaksNoTls } from '../../base/network-errors.ts'
import type { RestAnswer, RestRequest } from '../request.ts'

export type ErrorView = {
  readonly code: string
  readonly message: string
  readonly details?: Readonly<Record<string, unknown>> | undefined
}

type Facts = {
  readonly answer?: RestAnswer | null
  readonly cause?: unknown
  readonly isOutcomeUnknown?: boolean
  readonly mayRetry?: boolean
}

/** A node that answers so has done nothing, and it or another one may do it later. */
const NOT_NOW = [429, 503]
/** The node, or a proxy before it, has got no answer from those who do the work. */
const NOT_CONFIRMED = [502, 504]

/** A request that was answered with an error, or not at all. `code` is the contract's, or UNREACHABLE. */
export class RequestFailed extends Error {
  override name = 'RequestFailed'
  readonly code: string
  readonly details: ErrorView['details']
  /** Null: none has come, and `cause` says why. */
  readonly answer: RestAnswer | null
  /** The request may have been carried out. */
  readonly isOutcomeUnknown: boolean
  /** The one rule of retries: the failure may pass, and either nothing was done, or to do it twice does no harm. */
  readonly mayRetry: boolean

  constructor(code: string, message: string, details?: ErrorView['details'], facts: Facts = {}) {
    super(message, facts.cause === undefined ? {} : { cause: facts.cause })
    this.code = code
    this.details = details
    this.answer = facts.answer ?? null
    this.isOutcomeUnknown = facts.isOutcomeUnknown ?? false
    this.mayRetry = facts.mayRetry ?? false
  }

  /** Returns the same failure in other words. */
  reworded({
    code = this.code,
    message = this.message,
    details = this.details,
  }: Partial<ErrorView>): RequestFailed {
    return new RequestFailed(code, message, details, this)
  }
}

/** Returns the error in an answer that is no success. A proxy, or a program of another make, may answer anything. */
export function errorIn({ status, body }: Pick<RestAnswer, 'status' | 'body'>): ErrorView {
  const { code, message, details } = (body as { error?: Partial<ErrorView> } | null | undefined)?.error ?? {}
  return {
    code: typeof code === 'string' ? code : `HTTP_${status}`,
    message: typeof message === 'string' ? message : `answered ${status}`,
    details,
  }
}

export function refused({ isIdempotent }: RestRequest, answer: RestAnswer): RequestFailed {
  const { code, message, details } = errorIn(answer)
  const isOutcomeUnknown = NOT_CONFIRMED.includes(answer.status)
  const mayRetry = isOutcomeUnknown ? isIdempotent : NOT_NOW.includes(answer.status)
  return new RequestFailed(code, message, details, { answer, isOutcomeUnknown, mayRetry })
}

export function unanswered({ isIdempotent }: RestRequest, url: string, cause: unknown): RequestFailed {
  const why = networkErrorText(cause)
  const isOutcomeUnknown = !neverSent(cause) && !speaksNoTls(cause)
  if (isOutcomeUnknown && !isIdempotent) {
    const message = `${url} broke off without an answer (${why}): the outcome is unknown; look before you repeat it`
    return new RequestFailed('COMMIT_TIMEOUT', message, undefined, { cause, isOutcomeUnknown })
  }
  const facts = { cause, isOutcomeUnknown, mayRetry: !isUntrusted(cause) }
  return new RequestFailed('UNREACHABLE', `no answer from ${url} (${why})`, undefined, facts)
}

/** For `catch`: returns a failed request, and throws anything else. */
export function asFailure(error: unknown): RequestFailed {
  if (error instanceof RequestFailed) return error
  throw error
}

/** Returns what the node has said, or the network, for a text that names the node itself. */
export function reasonOf(error: unknown): string {
  return networkErrorText(error instanceof RequestFailed ? (error.cause ?? error) : error)
}
