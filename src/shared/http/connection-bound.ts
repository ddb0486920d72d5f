import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { Closing, OnClosing } from '../io/closing.ts'
import { connectionsMax } from '../io/descriptors.ts'

/** In place of a number of bytes: the connection was not checked since it began to wait. */
const NOT_LOOKED_AT = -1
const IDLE: Closing = {
  reason: 'idle',
  text: 'it has neither sent a request nor read an answer for more than a minute',
}

/**
 * Bounds the connections to a server, so that descriptors are left for the rest of the process. When there are too many, one
 * is closed for each new one: a new client always gets in. First go those that keep the node waiting.
 *
 * ```
 *              whole request is here
 *   waiting -------------------------> working       a connection that is upgraded leaves both
 *           <-------------------------
 *                answer is made
 * ```
 */
export class ConnectionBound {
  readonly #max: number
  readonly #full: (connections: number) => void
  readonly #onClosing: OnClosing
  /**
   * Connections that wait for their clients: for a request, for the rest of it, or until an answer is read. Longest first.
   * Each has the number of bytes that it had moved at the last check.
   */
  readonly #waiting = new Map<Socket, number>()
  /** Connections of which a request is being answered. Longest first. */
  readonly #working = new Set<Socket>()
  #open = 0
  #isTold = false

  /** `full` is called when it begins to close connections, and again only after their number has fallen below half. */
  constructor(full: (connections: number) => void, onClosing: OnClosing, max = connectionsMax()) {
    this.#onClosing = onClosing
    this.#max = max
    this.#full = full
  }

  watch(app: FastifyInstance): void {
    app.server.on('connection', socket => this.#opened(socket))
    app.server.on('upgrade', (_, socket) => this.#forget(socket as Socket))
    app.server.on('timeout', socket => {
      if (!this.#working.has(socket)) this.#close(socket, IDLE)
    })

    // The first hook after the body has been read.
    app.addHook('preValidation', ({ raw: { socket } }, _, done) => {
      if (this.#waiting.delete(socket)) this.#working.add(socket)
      done()
    })
    app.addHook('onSend', ({ raw: { socket } }, _, __, done) => {
      if (this.#working.delete(socket)) this.#waiting.set(socket, NOT_LOOKED_AT)
      done()
    })
  }

  #opened(socket: Socket): void {
    this.#open += 1
    socket.once('close', () => {
      this.#open -= 1
      this.#forget(socket)
      if (this.#open < this.#max / 2) this.#isTold = false
    })
    if (this.#open > this.#max) this.#makeSpace(socket)
    if (!socket.destroyed) this.#waiting.set(socket, NOT_LOOKED_AT)
  }

  #forget(socket: Socket): void {
    this.#waiting.delete(socket)
    this.#working.delete(socket)
  }

  /** Closes `newest` only if all others were upgraded. */
  #makeSpace(newest: Socket): void {
    const [longestWorking] = this.#working
    const closed = this.#longestStill() ?? longestWorking ?? newest
    const text = `${this.#max} connections are open, as many as the REST port takes. Raise ulimit -Hn, of which they get a quarter, or use fewer clients`
    this.#close(closed, { reason: 'too_many', text })
    // The socket's `close` event comes later. The next connection may arrive before it, and must not count this one.
    this.#forget(closed)
    if (!this.#isTold) this.#full(this.#max)
    this.#isTold = true
  }

  #close(socket: Socket, closing: Closing): void {
    this.#onClosing(closing, socket.remoteAddress ?? '')
    socket.destroy()
  }

  /** Returns the waiting connection on which nothing has moved for longest. Those on which something has go to the end. */
  #longestStill(): Socket | undefined {
    for (const [socket, bytes] of this.#waiting) {
      const moved = socket.bytesRead + socket.bytesWritten
      if (moved === bytes) return socket
      this.#waiting.delete(socket)
      this.#waiting.set(socket, moved)
    }
    return undefined
  }
}
