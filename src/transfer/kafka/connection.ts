import { FatalError, messageOf } from '../../base/errors.ts'
import { type Loan, pool } from '../../base/memory-pool.ts'
import {
  type Address,
  connectTo,
  endAfterSilence,
  type ForeignSocket,
  readWith,
} from '../../io/foreign-socket.ts'
import { isUntrusted } from '../../io/http-client.ts'
import { nodeClock } from '../../io/node-clock.ts'
import { PooledFrames } from '../../io/pooled-frames.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../protocol/kafka/apis/api.ts'
import { saslAuthenticate, saslHandshake } from '../../protocol/kafka/apis/sasl.ts'
import { WireReader } from '../../protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../protocol/kafka/wire-writer.ts'
import { isScram, LoginRefused, ScramLogin } from '../../security/scram.ts'
import { Later } from '../patience.ts'
import type { LoginSettings } from './login-settings.ts'

const CLIENT_ID = 'dmq-copy'
const ANSWER_BYTES_MAX = 256 * 2 ** 20

/** A connection to a broker of Kafka, for one request at a time. Methods throw {@link Later} or {@link FatalError}. */
export class KafkaConnection {
  readonly #socket: ForeignSocket
  readonly #name: string
  readonly #timeoutMs: number
  #waiting: PromiseWithResolvers<Buffer> | null = null
  #endsAt = Number.POSITIVE_INFINITY

  static async open(
    address: Address,
    { tls, sasl }: LoginSettings,
    timeoutMs: number,
  ): Promise<KafkaConnection> {
    const connection = new KafkaConnection(
      connectTo(address, tls),
      `${address.host}:${address.port}`,
      timeoutMs,
    )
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

  private constructor(socket: ForeignSocket, name: string, timeoutMs: number) {
    this.#socket = socket
    this.#name = name
    this.#timeoutMs = timeoutMs
    const answers = new PooledFrames({
      lengthOf: head => head.readUInt32BE(),
      isTaken: length => this.#isAnswer(length),
      arrived: answer => this.#waiting?.resolve(answer),
    })
    readWith(socket, answers)
    socket.on('error', error =>
      this.#waiting?.reject(
        isUntrusted(error)
          ? new FatalError(
              `the certificate of ${name} is not trusted (${error.message}). Name its issuer with ssl.ca.location`,
            )
          : new Later(
              `no answer from ${name} (${messageOf(error) || (error as NodeJS.ErrnoException).code})`,
            ),
      ),
    )
    socket.on('close', () =>
      this.#waiting?.reject(
        new Later(`${name} has closed the connection. If it wants TLS or a login, give --from-config`),
      ),
    )
  }

  get isUsable(): boolean {
    return !this.#socket.destroyed && nodeClock.monotonic() < this.#endsAt
  }

  /** Fields that are left out have their defaults. With `loan`, bytes of the answer are good only until that ends. */
  async ask<A extends AnyApi>(
    api: A,
    version: number,
    request: Partial<RequestOf<A>>,
    loan?: Loan,
  ): Promise<ResponseOf<A>> {
    if (this.#socket.destroyed) throw new Later(`${this.#name} has closed the connection`)
    const writer = new WireWriter()
    writer.i32(0)
    writer.i16(api.key)
    writer.i16(version)
    writer.i32(0)
    writer.i16(CLIENT_ID.length)
    writer.text(CLIENT_ID)
    if (version >= api.flexible) writer.varint(0)
    api.request(version).write(writer, request)
    const frame = Buffer.concat(writer.finish())
    frame.writeInt32BE(frame.length - 4)

    this.#waiting = Promise.withResolvers()
    endAfterSilence(this.#socket, this.#timeoutMs)
    this.#socket.write(frame)
    const answer = await this.#waiting.promise
    endAfterSilence(this.#socket, 0)
    loan?.whenEnded(() => pool.release(answer))
    try {
      // Behind the correlation id; flexible versions have no tags there either.
      return api
        .response(version)
        .read(new WireReader(answer, version >= api.flexible ? 5 : 4)) as ResponseOf<A>
    } catch (error) {
      throw new FatalError(`${this.#name} does not answer ${api.name} as Kafka does (${messageOf(error)})`)
    }
  }

  #isAnswer(length: number): boolean {
    if (length <= ANSWER_BYTES_MAX) return true
    this.#socket.destroy(new Error("it does not speak Kafka's protocol, or wants TLS"))
    return false
  }

  async #logIn({ mechanism, username, password }: NonNullable<LoginSettings['sasl']>): Promise<void> {
    const { errorCode, mechanisms } = await this.ask(saslHandshake, 1, { mechanism })
    if (errorCode !== 0)
      throw new LoginRefused(`it takes ${mechanisms.join(', ') || 'no login'} there, and not ${mechanism}`)
    const say = async (message: string): Promise<string> => {
      const answer = await this.ask(saslAuthenticate, 1, { authBytes: Buffer.from(message) })
      if (answer.errorCode !== 0) throw new LoginRefused('the user or the password is wrong')
      // A new connection takes the place of a renewal.
      if (answer.sessionLifetimeMs > 0) this.#endsAt = nodeClock.monotonic() + 0.8 * answer.sessionLifetimeMs
      return answer.authBytes.toString()
    }
    if (!isScram(mechanism)) return void (await say(`\0${username}\0${password}`))
    const login = new ScramLogin(mechanism, username)
    const { final, expected } = await login.prove(await say(login.first), password)
    if ((await say(final)) !== expected) throw new LoginRefused('the broker does not know the password')
  }

  close(): void {
    this.#socket.destroy()
  }
}
