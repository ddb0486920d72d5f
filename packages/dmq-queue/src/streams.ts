import type { ClientRequest } from 'node:http'
import { CALL_BYTES_MAX, CALL_STREAM, STREAMED_ROUTES } from 'dmq-wire/rest/call-frames'
import { RAW_VALUES_HEADER, RAW_VALUES_TYPE } from 'dmq-wire/rest/raw-values'
import type { RestRequest } from 'dmq-wire/rest/request'
import { CallStream } from './call-stream.ts'

/** Even at three bytes for each character, such a call fits a frame. */
const CALL_LENGTH_MAX = CALL_BYTES_MAX / 4
/** At one node. Each waiting worker keeps a call open, and a process may have thousands. */
const STREAMS_MAX = 64
const UPGRADE_MS = 10_000
/** Between two requests for a stream at one address. The short pause is for a token that changes with every call. */
const PAUSE_MS = { opened: 1_000, refused: 60_000 }

type Login = string | undefined
/** `mayGrow`: the last request for a stream has brought one. */
type Link = { streams: CallStream[]; readonly login: Login; nextAttemptAt: number; mayGrow: boolean }

export type StreamsParts = {
  /** Makes a request on a connection of its own. */
  readonly request: (url: string, headers: Readonly<Record<string, string>>) => ClientRequest
  readonly onSilence: () => void
  readonly silenceMs: number
}

/**
 * A stream of calls for each node, and more while all are full. No call ever waits for one: a stream is asked for after a plain request has succeeded, and
 * calls go plainly until it is there. So a proxy that does not upgrade and a wrong login need no handling here.
 */
export class Streams {
  readonly #parts: StreamsParts
  readonly #links = new Map<string, Link>()
  /** Requests for streams, and streams, among them retired ones with open calls. */
  readonly #closers = new Set<() => void>()
  /** The addresses whose last stream has said that plain requests may have raw values too. */
  readonly takeRawValues = new Set<string>()
  #isClosed = false

  constructor(parts: StreamsParts) {
    this.#parts = parts
  }

  /** Returns the stream that takes this call now, if there is one. */
  for(url: string, login: Login, request: RestRequest): CallStream | null {
    const link = this.#links.get(url)
    if (link === undefined || !STREAMED_ROUTES.has(request.route.name)) return null
    if (link.login !== login) for (const stream of link.streams) stream.retire()
    if (!fitsFrame(request)) return null
    for (const stream of link.streams) if (!stream.isOver && !stream.isFull) return stream
    link.streams = link.streams.filter(({ isOver }) => !isOver)
    if (link.mayGrow && link.streams.length > 0 && link.streams.length < STREAMS_MAX && !this.#isClosed)
      this.#open(url, link)
    return null
  }

  /** Notes that a node has served a plain request with this login. */
  served(url: string, login: Login, { route }: RestRequest): void {
    const known = this.#links.get(url)
    if (this.#isClosed || !STREAMED_ROUTES.has(route.name) || known?.streams.some(({ isOver }) => !isOver))
      return
    if (known === undefined || performance.now() >= known.nextAttemptAt)
      this.#open(url, { streams: [], login, nextAttemptAt: 0, mayGrow: false })
  }

  #open(url: string, link: Link): void {
    const { login } = link
    link.nextAttemptAt = Number.POSITIVE_INFINITY
    link.mayGrow = false
    this.#links.set(url, link)
    const asking = this.#parts.request(`${url}${CALL_STREAM.path}`, {
      connection: 'upgrade',
      upgrade: CALL_STREAM.protocol,
      [RAW_VALUES_HEADER]: '1',
      ...(login !== undefined && { authorization: login }),
    })
    const giveUp = (): void => void asking.destroy()
    this.#closers.add(giveUp)
    let pauseMs = PAUSE_MS.refused
    asking.on('socket', socket => socket.unref())
    asking.setTimeout(UPGRADE_MS, giveUp).on('response', giveUp)
    asking.on('error', () => {})
    asking.once('upgrade', ({ headers }, socket, head) => {
      if (headers.upgrade !== CALL_STREAM.protocol || this.#isClosed) return void socket.destroy()
      const stream = new CallStream(socket, head, this.#parts.onSilence, this.#parts.silenceMs)
      stream.takesRawValues = headers[RAW_VALUES_HEADER] !== undefined
      if (headers[RAW_VALUES_HEADER] === RAW_VALUES_TYPE) this.takeRawValues.add(url)
      else this.takeRawValues.delete(url)
      const close = (): void => stream.close()
      this.#closers.add(close)
      socket.once('close', () => this.#closers.delete(close))
      link.streams.push(stream)
      link.mayGrow = true
      pauseMs = PAUSE_MS.opened
    })
    asking.once('close', () => {
      this.#closers.delete(giveUp)
      link.nextAttemptAt = performance.now() + pauseMs
    })
    asking.end()
  }

  close(): void {
    this.#isClosed = true
    for (const close of this.#closers) close()
  }
}

export function fitsFrame({ path, body = '' }: RestRequest): boolean {
  if (path.length + body.length <= CALL_LENGTH_MAX) return true
  return body.length <= 3 * CALL_LENGTH_MAX && path.length + Buffer.byteLength(body) <= 3 * CALL_LENGTH_MAX
}
