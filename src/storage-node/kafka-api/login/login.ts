import type { Caller, Origin } from 'dmq-wire/security/caller'
import { anonymousAt, isAnonymous, isPrivate, plainAddress, userAt } from 'dmq-wire/security/caller'
import type { Clock } from '../../../shared/io/clock.ts'
import type { Client } from '../../../shared/io/request-client.ts'
import type { ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { apiVersions } from '../../../shared/protocol/kafka/apis/api-versions.ts'
import { saslAuthenticate, saslHandshake } from '../../../shared/protocol/kafka/apis/sasl.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { Access } from '../../../shared/security/access.ts'
import { isScram, LoginBusy, LoginRefused } from '../../../shared/security/scram.ts'
import type { Security } from '../../../shared/security/security.ts'
import type { Mechanism, SaslExchange } from './mechanisms.ts'
import { beginExchange } from './mechanisms.ts'

/** A client may log in again no sooner than this, as with Kafka. */
const AGAIN_MS = 1_000
/** The one text for every cause: an unauthenticated client is not to learn which users there are. */
const FAILED = 'Authentication failed: the credentials are wrong. The log of the broker has the cause'
const NO_BYTES = Buffer.alloc(0)

export type LoginOptions = {
  /** The mechanisms of the listeners that have SASL, by their names. */
  readonly mechanisms: ReadonlyMap<string, readonly Mechanism[]>
  /** Kafka's `connections.max.reauth.ms`; 0: a login does not end by itself. */
  readonly lifetimeMs: number
}

export type LoginParts = LoginOptions & {
  readonly security: Security
  readonly clock: Pick<Clock, 'monotonic' | 'epoch'>
}

type Running = { readonly mechanism: Mechanism; readonly exchange: SaslExchange; readonly isBare: boolean }

/** Who is at the other end of one connection, and the way there: Kafka's SASL, with logins that are renewed (KIP-368). */
export class Login {
  readonly #client: Client
  readonly #parts: LoginParts
  readonly #origin: Origin
  /** Undefined: the listener has no SASL. */
  readonly #mechanisms: readonly Mechanism[] | undefined
  #access: Access | null = null
  #running: Running | null = null
  #loggedInAt = Number.NEGATIVE_INFINITY
  #endsAt = Number.POSITIVE_INFINITY
  #leave: (() => void) | null = null
  #askedForVersions = 0

  /** `passedOn`: another node has judged the login of this caller. */
  constructor(client: Client, parts: LoginParts, passedOn?: Caller) {
    this.#client = client
    this.#parts = parts
    this.#origin = {
      listener: client.listener,
      address: plainAddress(client.host),
      isEncrypted: client.tls !== undefined,
    }
    this.#mechanisms = passedOn === undefined ? parts.mechanisms.get(client.listener) : undefined
    if (passedOn !== undefined) this.#leave = () => {}
    if (this.#mechanisms === undefined)
      this.#access =
        passedOn === undefined
          ? parts.security.accessOfConnection(this.#byCertificate())
          : parts.security.accessOf(passedOn)
  }

  #byCertificate(): Caller {
    const peer = this.#client.tls?.peer ?? null
    return (peer && this.#parts.security.byCertificate(this.#origin, peer)) ?? anonymousAt(this.#origin)
  }

  get isUnauthenticated(): boolean {
    return this.#access === null || this.#parts.security.lackOf(this.#access.caller) !== null
  }

  /** True if the next frame is a message of the mechanism, and no request. */
  get awaitsBareMessage(): boolean {
    return this.#running?.isBare === true
  }

  /** Says why a request of this API ends the connection; null: it does not. To be asked before its body is read. */
  refusal(apiKey: number): string | null {
    const access = this.#access
    // A client that is newer than this node asks a second time.
    if (access === null && apiKey === apiVersions.key && ++this.#askedForVersions <= 2) return null
    if (apiKey === saslHandshake.key || apiKey === saslAuthenticate.key) return this.#lack(access?.caller)
    if (access === null || this.#running !== null)
      return `it has not logged in. Set security.protocol=${this.#origin.isEncrypted ? 'SASL_SSL' : 'SASL_PLAINTEXT'}, and sasl.mechanism to one of ${this.#mechanisms!.join(', ')}`
    if (this.#endsAt !== Number.POSITIVE_INFINITY && this.#parts.clock.monotonic() > this.#endsAt)
      return `the login of ${access.caller.principal} is over, and it has not renewed it`
    if (this.#leave !== null) return null
    // Nothing watches a connection before its first request, and its certificate may have been revoked since its handshake.
    return this.#lack(access.caller) ?? this.#parts.security.authenticator.faultOf(access.caller)
  }

  #lack(caller = userAt(this.#origin, '', 'sasl')): string | null {
    const lack = this.#parts.security.lackOf(caller)
    if (lack === null) return null
    const what = lack === 'tls' ? 'TLS' : 'a login'
    return `the cluster requires ${what}, and the client has none at listener ${this.#origin.listener}. Let it use a listener with SASL_SSL`
  }

  /** Null: the client has still to log in. */
  get access(): Access | null {
    return this.#access
  }

  /** Returns what the caller may do. From now on its connection ends when it loses its login. */
  use(): Access | null {
    if (this.#access !== null && this.#leave === null) this.#begin(this.#access.caller)
    return this.#access
  }

  #begin(caller: Caller): void {
    const { security } = this.#parts
    const client = this.#client
    const leave = security.serving(caller, () => {
      client.explain?.({
        reason: 'login',
        text: `${caller.principal} would not get in any more: its user, its password or the security mode has changed`,
      })
      client.close?.()
    })
    const before = this.#leave
    this.#leave = leave
    if (before === null) client.whenClosed?.(() => this.#leave?.())
    else before()
    client.admit?.()
    security.audit.served(caller)
    if (!isAnonymous(caller)) security.audit.loggedIn(caller)
  }

  handshake(given: string, version: number): ResponseOf<typeof saslHandshake> {
    const mechanisms = (this.#mechanisms ?? []).filter(one => isScram(one) || isPrivate(this.#origin))
    const refused = (error: keyof typeof KAFKA_ERRORS, text: string) => {
      this.#end(text)
      return { errorCode: KAFKA_ERRORS[error], mechanisms }
    }
    const before = this.#access?.caller.mechanism
    const mechanism = mechanisms.find(one => one === given)
    if (this.#mechanisms === undefined)
      return refused(
        'ILLEGAL_SASL_STATE',
        `it wants to log in, and listener ${this.#origin.listener} has no SASL. Let it use one that has, or no login`,
      )
    if (
      this.#running !== null ||
      (before !== undefined && (version === 0 || this.#parts.clock.monotonic() - this.#loggedInAt < AGAIN_MS))
    )
      return refused('ILLEGAL_SASL_STATE', 'it begins to log in again, too soon or in too old a way')
    if (mechanism === undefined || (before ?? mechanism) !== mechanism)
      return refused(
        'UNSUPPORTED_SASL_MECHANISM',
        `it wants to log in by ${JSON.stringify(given.slice(0, 50))}; possible is ${before ?? mechanisms.join(', ')}. PLAIN and OAUTHBEARER need TLS`,
      )

    const exchange = beginExchange(mechanism, this.#parts.security, this.#origin)
    this.#running = { mechanism, exchange, isBare: version === 0 }
    return { errorCode: KAFKA_ERRORS.NONE, mechanisms }
  }

  /** Takes a message of the mechanism. */
  async authenticate(message: Buffer): Promise<ResponseOf<typeof saslAuthenticate>> {
    const { security, clock } = this.#parts
    const refused = (errorCode: number, errorMessage: string) => ({
      errorCode,
      errorMessage,
      authBytes: NO_BYTES,
      sessionLifetimeMs: 0,
    })
    if (this.#running === null) {
      this.#end('it sent SaslAuthenticate without SaslHandshake')
      return refused(KAFKA_ERRORS.ILLEGAL_SASL_STATE, 'SaslHandshake comes first')
    }

    const { mechanism, exchange } = this.#running
    const began = clock.monotonic()
    try {
      const { answer, caller } = await exchange.step(message)
      const sessionLifetimeMs = caller === undefined ? 0 : this.#logIn(caller)
      return {
        errorCode: KAFKA_ERRORS.NONE,
        errorMessage: null,
        authBytes: Buffer.from(answer),
        sessionLifetimeMs,
      }
    } catch (error) {
      if (!(error instanceof LoginRefused)) throw error
      await security.failed(this.#origin, mechanism, exchange.name, error, began)
      this.#client.endAfterAnswer?.()
      // Clients give up at a failed authentication, and try again after other errors.
      if (error instanceof LoginBusy) return refused(KAFKA_ERRORS.REQUEST_TIMED_OUT, error.message)
      return refused(KAFKA_ERRORS.SASL_AUTHENTICATION_FAILED, FAILED)
    }
  }

  /** Returns for how many milliseconds the login holds; 0: for ever. */
  #logIn(caller: Caller): number {
    const { security, clock, lifetimeMs } = this.#parts
    if ((this.#access?.caller ?? caller).principal !== caller.principal)
      throw new LoginRefused('it renews its login as another user')
    if (security.lackOf(caller) !== null) throw new LoginRefused('the cluster requires TLS')

    const leftMs = Math.min(
      lifetimeMs || Number.POSITIVE_INFINITY,
      Math.max(1, (caller.expiresAt ?? Number.POSITIVE_INFINITY) - clock.epoch()),
    )
    this.#running = null
    this.#access = security.accessOfConnection(caller)
    this.#loggedInAt = clock.monotonic()
    this.#endsAt = this.#loggedInAt + leftMs
    this.#begin(caller)
    return Number.isFinite(leftMs) ? Math.ceil(leftMs) : 0
  }

  #end(text: string): void {
    this.#client.explain?.({ reason: 'login', text })
    this.#client.endAfterAnswer?.()
  }
}
