import { messageOf } from 'dmq-wire/base/errors'
import { ByteReader, ByteWriter } from '../base/bytes.ts'
import type { FrameSocket } from './frame-socket.ts'
import { bodyBytesMax, type Respond, type Session, type SessionAnswer, type SessionKind } from './session.ts'

const REQUEST = 1
const ANSWER = 2
const GOODBYE = 3

/** Requests of this side that wait for their answers, at most. */
const WAITING_MAX = 64
/** Requests of the other side that are being answered, at most: it may have given up on some that this side still answers. */
const ANSWERING_MAX = 4 * WAITING_MAX

type Waiting = { readonly answer: PromiseWithResolvers<SessionAnswer>; readonly timer: NodeJS.Timeout }

/**
 * Requests and answers on a stream of frames, both ways and in any order:
 *
 * ```
 * request   u8 1, u32 id, u8 length of the name, name, body (JSON, or bytes)
 * answer    u8 2, u32 id of the request, u16 HTTP status, body (the same; empty: none)
 * goodbye   u8 3, why the stream ends now (text)
 * ```
 *
 * A later release may only add new values of the first byte. A malformed frame ends the stream, with the reason as a goodbye.
 */
export class Exchange implements Session {
  readonly #kind: SessionKind
  readonly #stream: FrameSocket
  readonly #respond: Respond
  readonly #waiting = new Map<number, Waiting>()
  #lastId = 0
  #answering = 0
  #over: string | null = null

  constructor(kind: SessionKind, stream: FrameSocket, respond: Respond) {
    this.#kind = kind
    this.#stream = stream
    this.#respond = respond
  }

  request(name: string, body: string | Uint8Array, timeoutMs: number): Promise<SessionAnswer> {
    const refused = this.#refusal(body)
    if (refused !== null) return Promise.reject(new Error(refused))
    this.#lastId = (this.#lastId + 1) % 2 ** 32
    const id = this.#lastId
    const answer = Promise.withResolvers<SessionAnswer>()
    const late = (): void => this.#settle(id)?.answer.reject(new Error(`no answer in ${timeoutMs} ms`))
    this.#waiting.set(id, { answer, timer: setTimeout(late, timeoutMs) })
    if (!this.#stream.send(...requestFrame(id, name, body)))
      this.#settle(id)?.answer.reject(new Error('too much is queued on the session'))
    return answer.promise
  }

  #refusal(body: string | Uint8Array): string | null {
    if (this.#over !== null) return `the session has ended: ${this.#over}`
    if (this.#waiting.size >= WAITING_MAX) return `${WAITING_MAX} requests wait for their answers already`
    const bytes = Buffer.byteLength(body)
    const most = bodyBytesMax(this.#kind)
    return bytes > most ? `a body of ${bytes} bytes is over the limit of ${most}` : null
  }

  #settle(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id)
    if (waiting === undefined) return undefined
    this.#waiting.delete(id)
    clearTimeout(waiting.timer)
    return waiting
  }

  close(reason: string): void {
    if (this.#over !== null) return
    this.ended(reason)
    this.#stream.finish(Buffer.concat([Buffer.from([GOODBYE]), Buffer.from(reason.slice(0, 1_000))]))
  }

  /** Rejects the requests that wait: the stream is over. Returns the first reason that this side or the other gave. */
  ended(reason: string): string {
    this.#over ??= reason
    for (const id of [...this.#waiting.keys()])
      this.#settle(id)?.answer.reject(new Error(`the session has ended: ${this.#over}`))
    return this.#over
  }

  /** Takes a frame of the other side. Never throws. */
  take(frame: Buffer): void {
    if (this.#over !== null) return
    try {
      this.#take(new ByteReader(frame))
    } catch (error) {
      this.close(`a frame is malformed: ${messageOf(error)}`)
    }
  }

  #take(reader: ByteReader): void {
    const kind = reader.u8()
    if (kind === GOODBYE) {
      this.ended(`the other side ended it: ${reader.bytes(reader.remaining).toString()}`)
      return this.#stream.close()
    }
    if (kind !== REQUEST && kind !== ANSWER) throw new Error(`kind ${kind} is not known`)

    const id = reader.u32()
    if (kind === ANSWER) {
      const status = reader.u8() + reader.u8() * 256
      // The caller may have given up already.
      return this.#settle(id)?.answer.resolve({ status, body: this.#bodyOf(reader) })
    }

    const name = reader.bytes(reader.u8()).toString()
    if (this.#answering >= ANSWERING_MAX) throw new Error(`more than ${ANSWERING_MAX} requests at once`)
    void this.#answer(id, name, this.#bodyOf(reader))
  }

  async #answer(id: number, name: string, body: unknown): Promise<void> {
    this.#answering += 1
    try {
      const answer = await this.#respond(name, body)
      const isSent = this.#over === null && this.#stream.sendPieces(this.#answerFrame(id, answer))
      if (isSent && answer.sent !== undefined) this.#stream.whenWritten(answer.sent)
    } catch (error) {
      this.close(`${name} could not be answered: ${messageOf(error)}`)
    } finally {
      this.#answering -= 1
    }
  }

  #answerFrame(id: number, { status, body }: SessionAnswer): Buffer[] {
    const pieces = this.#kind.isBinary ? ((body ?? []) as Buffer[]) : [Buffer.from(jsonOf(body))]
    const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0)
    if (bytes > bodyBytesMax(this.#kind)) {
      const message = `the answer of ${bytes} bytes does not fit into a frame; ask over REST`
      const error = { error: { code: 'BODY_TOO_LARGE', message } }
      return this.#answerFrame(id, { status: 413, body: this.#kind.isBinary ? [] : error })
    }

    const writer = new ByteWriter(7)
    writer.u8(ANSWER)
    writer.u32(id)
    writer.u8(status % 256)
    writer.u8(Math.floor(status / 256))
    return [writer.finish(), ...pieces]
  }

  #bodyOf(reader: ByteReader): unknown {
    const bytes = reader.bytes(reader.remaining)
    if (this.#kind.isBinary) return bytes
    return bytes.length === 0 ? null : JSON.parse(bytes.toString())
  }
}

function jsonOf(body: unknown): string {
  return body === null || body === undefined ? '' : JSON.stringify(body)
}

function requestFrame(id: number, name: string, body: string | Uint8Array): Buffer[] {
  const writer = new ByteWriter(6 + name.length)
  writer.u8(REQUEST)
  writer.u32(id)
  writer.u8(name.length)
  writer.bytes(Buffer.from(name))
  return [writer.finish(), typeof body === 'string' ? Buffer.from(body) : asBuffer(body)]
}

function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer as ArrayBuffer, byteOffset, byteLength)
}
