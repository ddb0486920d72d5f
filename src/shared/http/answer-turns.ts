import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'
import type { OnClosing } from '../io/closing.ts'
import { nodeClock } from '../io/node-clock.ts'

/** Requests of one connection that may wait for their turn. Each takes 2 KB. One more ends the connection. */
const WAITING_MAX = 100

/**
 * Answers the requests of a connection one after the other. Each waits until the answer to the one before it is sent. So a client
 * that asks a lot and reads nothing takes the memory of one answer. Node's own limit comes too late: over a thousand short
 * requests arrive in one piece, and Node hands over all of them before it stops reading.
 */
export function answerInTurn(app: FastifyInstance, onClosing: OnClosing): void {
  const waiting = new WeakMap<Socket, number>()
  app.addHook('onRequest', ({ raw: { socket } }, { raw: response }, done) => {
    // Node gives a response its socket when all earlier ones are sent.
    if (response.socket !== null) return done()

    const count = (waiting.get(socket) ?? 0) + 1
    if (count > WAITING_MAX) {
      const text = `more than ${WAITING_MAX} of its requests wait for the answers before them. Let it read answers before it asks more`
      if (!socket.destroyed) onClosing({ reason: 'too_many', text }, socket.remoteAddress ?? '')
      return void socket.destroy()
    }

    waiting.set(socket, count)
    response.once('socket', () => {
      waiting.set(socket, waiting.get(socket)! - 1)
      nodeClock.afterPending(done)
    })
  })
}
