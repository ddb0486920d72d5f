import { DmqError } from 'dmq-wire/base/errors'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { byteStream, endWhenIdle } from '../io/byte-stream.ts'
import type { Clock } from '../io/clock.ts'
import { Answer, ByteParts, TextParts } from './answer.ts'

/** Characters that are made in one turn of the event loop: under a millisecond's worth. */
const PIECE_CHARACTERS = 32 * 1024
/** An answer up to this length is sent as a whole. */
const WHOLE_CHARACTERS = 4 * PIECE_CHARACTERS
const LONG_ANSWERS_MAX = 64
/**
 * A client that reads nothing for this long is cut off. An unfinished answer costs memory: the old values of rows that
 * change are kept for it.
 */
const IDLE_MS = 30_000

/**
 * Sends what endpoints return. Answers whose length grows with the cluster are made piece by piece, as fast as the client reads,
 * and between two pieces everything else goes on: a node that made them at once would miss its heartbeats.
 */
export class Answers {
  readonly #clock: Pick<Clock, 'afterPending'>
  #longAnswers = 0
  /** By what is read. */
  readonly #readers = new Map<string, number>()

  constructor(clock: Pick<Clock, 'afterPending'>) {
    this.#clock = clock
  }

  send(request: FastifyRequest, reply: FastifyReply, returned: unknown): FastifyReply {
    const isAnswer = returned instanceof Answer
    const body = isAnswer ? returned.body : returned
    if (isAnswer) void reply.status(returned.status)
    if (body instanceof TextParts) return this.#sendText(request, reply, body)
    if (body instanceof ByteParts) return this.#sendBytes(request, reply, body)
    return reply.send(body)
  }

  #sendText(request: FastifyRequest, reply: FastifyReply, { texts, type }: TextParts): FastifyReply {
    const { text, isWhole } = next(texts, WHOLE_CHARACTERS)
    void reply.type(type)
    if (isWhole) return reply.send(text)

    if (this.#longAnswers >= LONG_ANSWERS_MAX) {
      texts.return(undefined)
      throw new DmqError(
        'OVERLOADED',
        `${LONG_ANSWERS_MAX} long answers are being read from this node; try again`,
      )
    }

    this.#longAnswers += 1
    const stream = byteStream(this.#pieces(text, texts))
    stream.once('close', () => {
      this.#longAnswers -= 1
      texts.return(undefined)
    })

    endWhenIdle(stream, request.raw.socket, IDLE_MS)
    return reply.send(stream)
  }

  #sendBytes(request: FastifyRequest, reply: FastifyReply, parts: ByteParts): FastifyReply {
    const { type, make, what, readersMax } = parts
    const count = (more: number): void => void this.#readers.set(what, (this.#readers.get(what) ?? 0) + more)
    if ((this.#readers.get(what) ?? 0) >= readersMax)
      throw new DmqError(
        'OVERLOADED',
        `${readersMax} ${what} are being read from this node; try again, or another node`,
      )

    count(1)
    const stream = byteStream(make(leaving(reply)))
    stream.once('close', () => count(-1))
    endWhenIdle(stream, request.raw.socket, IDLE_MS)
    return reply.header('connection', 'close').type(type).send(stream)
  }

  async *#pieces(first: string, texts: Generator<string>): AsyncGenerator<Buffer> {
    yield Buffer.from(first)
    for (;;) {
      await new Promise<void>(resolve => this.#clock.afterPending(resolve))
      const { text, isWhole } = next(texts, PIECE_CHARACTERS)
      yield Buffer.from(text)
      if (isWhole) return
    }
  }
}

/** Joins the next parts until they have `characters`; `isWhole`: there are no more. */
function next(texts: Generator<string>, characters: number): { text: string; isWhole: boolean } {
  let text = ''
  while (text.length < characters) {
    const part = texts.next()
    if (part.done === true) return { text, isWhole: true }
    text += part.value
  }
  return { text, isWhole: false }
}

/** Without a reason, each abort would make an error with its stack. */
export const LEFT = new DOMException('the answer is over, or its client is gone', 'AbortError')

/** Returns a signal that is aborted when the answer is over, or its client is gone. */
export function leaving({ raw }: FastifyReply): AbortSignal {
  const left = new AbortController()
  if (raw.closed) left.abort(LEFT)
  else raw.once('close', () => left.abort(LEFT))
  return left.signal
}
