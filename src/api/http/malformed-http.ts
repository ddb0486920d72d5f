import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { ERRORS } from '../../base/errors.ts'
import { HEAD_BYTES_MAX } from '../../protocol/rest/named-path.ts'
import { bodyOf, type Problem } from './problem.ts'

type Socket = FastifyRequest['raw']['socket']
type Response = FastifyReply['raw']
type ClientError = Error & { code?: string; reason?: string }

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

  constructor(metadataVersion: () => number) {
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
