import { type IncomingMessage, request } from 'node:http'
import type { Socket } from 'node:net'
import { messageOf } from 'dmq-wire/base/errors'
import { ClusterKey } from './cluster-key.ts'
import { Exchange } from './exchange.ts'
import { FrameSocket } from './frame-socket.ts'
import {
  CONTROLLER_SESSION,
  type DialEvents,
  type Hello,
  type KeyFinding,
  type Session,
  type SessionDialer,
  type SessionEvents,
  type SessionKind,
} from './session.ts'
import type { Dial } from './tls/node-dialer.ts'
import { ownConnection } from './tls/node-dialer.ts'
import { refusalOf, refuse } from './upgrade-refusal.ts'

const CONNECT_TIMEOUT_MS = 2_000
/** Limits for a dialer that has not proved the key yet: it gets little memory and little time. */
const PROOF_BYTES_MAX = 64
const PROOF_TIMEOUT_MS = 2_000

/** Reason why a storage node is refused: a row of the error table, and its HTTP status. */
export type Refused = { readonly status: number; readonly code: string; readonly message: string }

export type AcceptorEvents = {
  /** Called before the key is proved: it may read state, and must change nothing. Null: the storage node is accepted. */
  refusal(hello: Hello): Refused | null
  /** The other side has proved the key. The returned object gets all events that follow. */
  proven(hello: Hello, session: Session): Omit<SessionEvents, 'opened'>
}

/**
 * Sessions opened as HTTP on the REST port and upgraded. Both sides prove the cluster key before the first frame:
 *
 * ```
 * storage node -> GET /api/v1/metadata/session, Upgrade: dmq-session, DMQ-Broker: 101 7 (id, epoch),
 *                 DMQ-Incarnation: uuid, DMQ-Nonce: a
 * acceptor     -> 101, DMQ-Nonce: b, DMQ-Proof: hash(key, "session acceptor", hello, a, b)
 * storage node -> first frame: hash(key, "session dialer", hello, a, b)
 * ```
 *
 * A refusal with another status carries `DMQ-Nonce: b, DMQ-Proof: hash(key, "session refuser", hello, a, b)`: a storage node
 * that is refused learns whether the key is the reason.
 *
 * The nonces are fresh on both sides, and the hashed text begins differently from that of the Raft streams.
 */
export class SessionNetwork implements SessionDialer {
  readonly #key: ClusterKey
  readonly #kind: SessionKind
  readonly #dial: Dial | null

  constructor(key: ClusterKey, kind = CONTROLLER_SESSION, dial: Dial | null = null) {
    this.#dial = dial
    this.#key = key
    this.#kind = kind
  }

  dial(url: string, hello: Hello, events: DialEvents): { close(reason: string): void } {
    const dialerNonce = ClusterKey.nonce()
    let exchange: Exchange | null = null
    let over = false
    const finish = (reason: string, refused = false): void => {
      if (over) return
      over = true
      events.closed(exchange?.ended(reason) ?? reason, refused)
    }

    if (!url.startsWith('http://') || !URL.canParse(url)) {
      queueMicrotask(() => finish(`${JSON.stringify(url)} is not an HTTP address`))
      return { close: finish }
    }

    const { answerMs } = this.#kind
    const dial = request(`${url}${this.#kind.path}`, {
      headers: requestHeaders(this.#kind, hello, dialerNonce),
      timeout: CONNECT_TIMEOUT_MS,
      ...ownConnection(
        this.#dial,
        { kind: this.#kind === CONTROLLER_SESSION ? 'metadata' : 'storage' },
        answerMs,
      ),
    })
    // This takes the place of the first timeout when the socket has connected.
    dial.setTimeout(answerMs)
    dial.on('timeout', () =>
      dial.destroy(new Error(`no answer in ${dial.socket?.connecting ? CONNECT_TIMEOUT_MS : answerMs} ms`)),
    )
    dial.on('error', error =>
      finish(messageOf(error), (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'),
    )

    const shown = (response: IncomingMessage, side: Side): KeyFinding => {
      const finding = this.#finding(response, side, hello, dialerNonce)
      if (!over) events.keyShown?.(finding)
      return finding
    }
    dial.on('response', response => {
      shown(response, 'refuser')
      void refusalOf(response).then(finish)
    })

    dial.on('upgrade', (response, socket, head) => {
      const finding = shown(response, 'acceptor')
      if (over || finding !== 'same') {
        socket.on('error', () => {}).destroy()
        return finish(
          finding === 'other'
            ? 'the other side has another cluster key'
            : 'the other side does not prove the cluster key',
        )
      }

      const acceptorNonce = String(response.headers['dmq-nonce'])
      const stream = new FrameSocket(
        socket as Socket,
        frame => exchange?.take(frame),
        reason => finish(reason),
      )
      stream.frameBytesMax = this.#kind.frameBytesMax
      if (this.#kind.isBinary) stream.readIntoPool()
      stream.send(
        Buffer.from(this.#key.prove(...parts(this.#kind, 'dialer', hello, dialerNonce, acceptorNonce))),
      )

      exchange = new Exchange(this.#kind, stream, events.respond)
      events.opened(exchange)
      stream.accept(head)
    })
    dial.end()

    return {
      close(reason) {
        exchange?.close(reason)
        if (exchange === null) dial.destroy()
        finish(reason)
      },
    }
  }

  compareKeys(url: string, hello: Hello): Promise<KeyFinding | null> {
    return new Promise(resolve => {
      this.dial(url, hello, {
        keyShown: resolve,
        opened: session => session.close('only the key was asked for'),
        respond: async () => ({ status: 404, body: null }),
        closed: () => resolve(null),
      })
    })
  }

  #finding({ headers }: IncomingMessage, side: Side, hello: Hello, dialerNonce: string): KeyFinding {
    const { 'dmq-nonce': nonce, 'dmq-proof': proof } = headers
    if (typeof nonce !== 'string' || typeof proof !== 'string') return 'unproven'
    return this.#key.verify(proof, ...parts(this.#kind, side, hello, dialerNonce, nonce)) ? 'same' : 'other'
  }

  /** The acceptor's half. Calls `events.proven` only for a dialer that has proved the key. */
  accept(incoming: IncomingMessage, socket: Socket, head: Buffer, events: AcceptorEvents): void {
    const { protocol } = this.#kind
    const offer = offerOf(incoming, protocol)
    if (offer === null) return refuse(socket, upgradeExpected(protocol))

    const { hello, dialerNonce } = offer
    const refused = events.refusal(hello)
    const acceptorNonce = ClusterKey.nonce()
    const side = refused === null ? 'acceptor' : 'refuser'
    const proof = this.#key.prove(...parts(this.#kind, side, hello, dialerNonce, acceptorNonce))
    if (refused !== null)
      return refuse(socket, refused.message, refused.code, refused.status, [
        `DMQ-Nonce: ${acceptorNonce}`,
        `DMQ-Proof: ${proof}`,
      ])

    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n` +
        `DMQ-Nonce: ${acceptorNonce}\r\nDMQ-Proof: ${proof}\r\n\r\n`,
    )

    let open: { exchange: Exchange; told: Omit<SessionEvents, 'opened'> } | null = null
    const prove = (frame: Buffer): void => {
      const expected = parts(this.#kind, 'dialer', hello, dialerNonce, acceptorNonce)
      if (!this.#key.verify(frame.toString('latin1'), ...expected)) return stream.close()

      clearTimeout(deadline)
      stream.frameBytesMax = this.#kind.frameBytesMax
      const exchange: Exchange = new Exchange(this.#kind, stream, (name, body) =>
        open!.told.respond(name, body),
      )
      open = { exchange, told: events.proven(hello, exchange) }
    }

    const stream: FrameSocket = new FrameSocket(
      socket,
      frame => (open === null ? prove(frame) : open.exchange.take(frame)),
      reason => {
        clearTimeout(deadline)
        open?.told.closed(open.exchange.ended(reason), false)
      },
    )
    stream.frameBytesMax = PROOF_BYTES_MAX
    // After a long turn the timer comes before the proof is read, however long that has been here.
    const deadline = setTimeout(() => setImmediate(() => open ?? stream.close()), PROOF_TIMEOUT_MS)
    stream.accept(head)
  }
}

type Side = 'dialer' | 'acceptor' | 'refuser'

function parts(
  { protocol }: SessionKind,
  side: Side,
  { brokerId, brokerEpoch, incarnationId }: Hello,
  dialerNonce: string,
  acceptorNonce: string,
): string[] {
  const purpose = `${protocol.replace('dmq-', '')} ${side}`
  return [purpose, String(brokerId), String(brokerEpoch), incarnationId, dialerNonce, acceptorNonce]
}

function requestHeaders(
  { protocol }: SessionKind,
  { brokerId, brokerEpoch, incarnationId, url, to }: Hello,
  nonce: string,
) {
  return {
    Connection: 'Upgrade',
    Upgrade: protocol,
    'DMQ-Broker': `${brokerId} ${brokerEpoch}`,
    'DMQ-Incarnation': incarnationId,
    'DMQ-Nonce': nonce,
    ...(url !== undefined && { 'DMQ-Url': url }),
    ...(to !== undefined && { 'DMQ-To': to }),
  }
}

function upgradeExpected(protocol: string): string {
  return `a session needs the headers "Upgrade: ${protocol}", "DMQ-Broker: <id> <epoch>", "DMQ-Incarnation" and "DMQ-Nonce"`
}

function offerOf(
  { headers }: IncomingMessage,
  protocol: string,
): { hello: Hello; dialerNonce: string } | null {
  const broker = /^(\d{1,10}) (\d{1,16})$/.exec(String(headers['dmq-broker'] ?? ''))
  const incarnationId = headers['dmq-incarnation']
  const dialerNonce = headers['dmq-nonce']
  if (headers.upgrade?.toLowerCase() !== protocol || broker === null) return null
  if (typeof incarnationId !== 'string' || incarnationId.length > 64) return null
  if (typeof dialerNonce !== 'string' || dialerNonce.length > 64) return null
  const hello = { brokerId: Number(broker[1]), brokerEpoch: Number(broker[2]), incarnationId }
  const url = headers['dmq-url']
  const to = headers['dmq-to']
  return {
    hello: {
      ...hello,
      ...(typeof url === 'string' && { url: url.slice(0, 300) }),
      ...(typeof to === 'string' && { to }),
    },
    dialerNonce,
  }
}
