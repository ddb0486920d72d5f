import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { isUntrusted } from 'dmq-wire/base/network-errors'
import type { Loan } from '../../../shared/base/memory-pool.ts'
import type { Clock } from '../../../shared/io/clock.ts'
import type { Address, DialForeign } from '../../../shared/io/foreign-socket.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { saslAuthenticate, saslHandshake } from '../../../shared/protocol/kafka/apis/sasl.ts'
import { ClientConnection, ConnectionClosed } from '../../../shared/protocol/kafka/client-connection.ts'
import { MalformedMessage } from '../../../shared/protocol/kafka/wire-reader.ts'
import { isScram, LoginRefused, ScramLogin } from '../../../shared/security/scram.ts'
import { Later } from '../patience.ts'
import type { LoginSettings } from './login-settings.ts'

const CLIENT_ID = 'dmq-copy'

export type ConnectionParts = {
  readonly dial: DialForeign
  readonly clock: Clock
  readonly login: LoginSettings
  /** A request fails when no byte moves for this long. */
  readonly silenceMs: number
}

/** The connection of `dmq copy` to a broker: it logs in, and says what a failure means for the copy. Methods throw {@link Later} or {@link FatalError}. */
export class KafkaConnection {
  readonly #connection: ClientConnection
  readonly #name: string
  readonly #parts: ConnectionParts
  #endsAt = Number.POSITIVE_INFINITY

  static async open(address: Address, parts: ConnectionParts): Promise<KafkaConnection> {
    const { sasl } = parts.login
    const connection = new KafkaConnection(address, parts)
    try {
      if (sasl !== null) await connection.#logIn(sasl)
      return connection
    } catch (error) {
      connection.close()
      throw error instanceof LoginRefused
        ? new FatalError(`the login of ${sasl!.username} at ${connection.#name} has failed: ${error.message}`)
        : error
    }
  }

  private constructor(address: Address, parts: ConnectionParts) {
    this.#connection = new ClientConnection(parts.dial(address, parts.login.tls), { clientId: CLIENT_ID })
    this.#name = `${address.host}:${address.port}`
    this.#parts = parts
  }

  get isUsable(): boolean {
    return this.#connection.isOpen && this.#parts.clock.monotonic() < this.#endsAt
  }

  /** Fields that are left out have their defaults. With `loan`, bytes of the answer are good only until that ends. */
  async ask<A extends AnyApi>(
    api: A,
    version: number,
    request: Partial<RequestOf<A>>,
    loan?: Loan,
  ): Promise<ResponseOf<A>> {
    try {
      return await this.#connection.ask(api, version, request, { timeoutMs: this.#parts.silenceMs, loan })
    } catch (error) {
      if (error instanceof ConnectionClosed)
        throw this.#closedBy(error.cause as NodeJS.ErrnoException | undefined)
      if (!(error instanceof MalformedMessage)) throw error
      throw new FatalError(`${this.#name} does not answer ${api.name} as Kafka does (${error.message})`)
    }
  }

  #closedBy(error: NodeJS.ErrnoException | undefined): Error {
    if (error === undefined)
      return new Later(
        `${this.#name} has closed the connection. If it wants TLS or a login, give --from-config`,
      )
    return isUntrusted(error)
      ? new FatalError(
          `the certificate of ${this.#name} is not trusted (${error.message}). Name its issuer with ssl.ca.location`,
        )
      : new Later(`no answer from ${this.#name} (${messageOf(error) || error.code})`)
  }

  async #logIn({ mechanism, username, password }: NonNullable<LoginSettings['sasl']>): Promise<void> {
    const { errorCode, mechanisms } = await this.ask(saslHandshake, 1, { mechanism })
    if (errorCode !== 0)
      throw new LoginRefused(`it takes ${mechanisms.join(', ') || 'no login'} there, and not ${mechanism}`)
    const say = async (message: string): Promise<string> => {
      const answer = await this.ask(saslAuthenticate, 1, { authBytes: Buffer.from(message) })
      if (answer.errorCode !== 0) throw new LoginRefused('the user or the password is wrong')
      // A new connection takes the place of a renewal.
      if (answer.sessionLifetimeMs > 0)
        this.#endsAt = this.#parts.clock.monotonic() + 0.8 * answer.sessionLifetimeMs
      return answer.authBytes.toString()
    }
    if (!isScram(mechanism)) return void (await say(`\0${username}\0${password}`))
    const login = new ScramLogin(mechanism, username)
    const { final, expected } = await login.prove(await say(login.first), password)
    if ((await say(final)) !== expected) throw new LoginRefused('the broker does not know the password')
  }

  close(): void {
    this.#connection.close()
  }
}
