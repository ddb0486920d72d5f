import { ERRORS } from 'dmq-wire/base/errors'
import { HEAD_BYTES_MAX } from 'dmq-wire/rest/named-path'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Closing, OnClosing } from '../io/closing.ts'
import { beginsTls, TLS_AT_PLAIN_PORT } from '../io/closing.ts'
import { bodyOf, type Problem } from './problem.ts'

type Socket = FastifyRequest['raw']['socket']
type Response = FastifyReply['raw']
type ClientError = Error & { code?: string; reason?: string; rawPacket?: unknown }

/**
 * Answers input that is not HTTP: it never becomes a request, so no endpoint can answer it. The answer has the one
 * error shape all the same, and the connection is closed. No answer is sent while an earlier request on the
 * connection waits for its own: the client would mistake this one for it, and believe that a write was refused which
 * was done.
 */
export class MalformedHttp {
  /** Response to the latest request of each connection; requests are answered in order. */
  readonly #responses = new WeakMap<Socket, Response>()
  readonly #metadataVersion: () => number
  readonly #onClosing: OnClosing

  constructor(metadataVersion: () => number, onClosing: OnClosing = () => {}) {
    this.#onClosing = onClosing
    this.#metadataVersion = metadataVersion
  }

  watch(app: FastifyInstance): void {
    app.addHook('onRequest', (request, reply, done) => {
      this.#responses.set(request.raw.socket, reply.raw)
      done()
    })
  }

  answer(error: ClientError, socket: Socket): void {
    if (error.code === 'ECONNRESET' || !socket.writable || isAwaited(this.#responses.get(socket))) {
      socket.destroySoon()
      return
    }
    this.#onClosing(closingOf(error), socket.remoteAddress ?? '')
    const body = JSON.stringify(bodyOf(problemOf(error)))
    socket.end(
      `HTTP/1.1 ${ERRORS.INVALID_REQUEST.status} Bad Request\r\nConnection: close\r\n` +
        `X-Metadata-Version: ${this.#metadataVersion()}\r\n` +
        `Content-Type: application/json; charset=utf-8\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
      () => socket.destroy(),
    )
  }
}

/**
 * Returns whether the client waits for this response. It does if its whole request has arrived, or if the response is
 * queued behind others (it has no socket yet).
 */
function isAwaited(response: Response | undefined): boolean {
  if (response === undefined || response.writableFinished) return false
  return response.req.complete || response.socket === null
}

function closingOf(error: ClientError): Closing {
  const { code } = error
  const rawPacket = Buffer.isBuffer(error.rawPacket) ? error.rawPacket : Buffer.alloc(0)
  if (beginsTls(rawPacket)) return TLS_AT_PLAIN_PORT
  // A request of Kafka's protocol begins with its length, and the first one is short.
  if (rawPacket.length > 8 && rawPacket.readUInt16BE() === 0)
    return {
      reason: 'wrong_protocol',
      text: "it speaks Kafka's protocol, and this is a port of the REST API. Give the client the --kafka-port of a storage node, such as localhost:19092 after npm start",
    }
  const reason =
    code === 'HPE_HEADER_OVERFLOW'
      ? 'too_large'
      : code === 'ERR_HTTP_REQUEST_TIMEOUT'
        ? 'stalled'
        : 'malformed'
  return { reason, text: problemOf(error).message }
}

function problemOf({ code, reason, message }: ClientError): Problem {
  if (code === 'HPE_HEADER_OVERFLOW')
    return {
      code: 'INVALID_REQUEST',
      message: `the request line and the headers are over ${HEAD_BYTES_MAX / 1024} KiB`,
    }
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT')
    return { code: 'INVALID_REQUEST', message: 'the request did not arrive in time' }
  return { code: 'INVALID_REQUEST', message: `this is not HTTP/1.1: ${reason ?? message}` }
}
