import type { Socket } from 'node:net'
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers'
import { bodyIn } from 'dmq-wire/base/body-text'
import { FrameReader, frameOf, OPEN_CALLS_MAX, type ResponseHead } from 'dmq-wire/rest/call-frames'
import { attachValues, JOBS_RECEIVED, jsonEndIn } from 'dmq-wire/rest/raw-values'
import type { RestAnswer, RestRequest } from 'dmq-wire/rest/request'
import { AbortWatch } from './abort-watch.ts'
import { QUIET_PERIODS } from './pulse.ts'

/** Far above what a node hands out at once. It only keeps other bytes from being taken for the length of a frame. */
const RESPONSE_BYTES_MAX = 2 ** 29
/** An unused stream closes before its node would close it. */
const IDLE_MS = 30_000
const MANY_CHANGES = 16

/** No call has this id. A node responds at once to a route that it does not know. */
const PING = frameOf([0, 'ping'])

type OpenCall = {
  readonly id: number
  readonly route: string
  readonly resolve: (answer: RestAnswer) => void
  readonly reject: (error: unknown) => void
  readonly timeoutMs: number
  /** What had been read for calls when it was made. */
  readonly bytesRead: number
  /** By `performance.now()`. */
  silentAt: number
  readonly signal: AbortSignal | undefined
}

/** Calls side by side on one connection to a node. Only open calls keep the process alive. */
export class CallStream {
  /** True: its node has said that it takes the data of jobs behind the JSON of a call. */
  takesRawValues = false
  readonly #socket: Socket
  readonly #onSilence: () => void
  readonly #reader = new FrameReader(RESPONSE_BYTES_MAX)
  readonly #open = new Map<number, OpenCall>()
  readonly #aborts = new AbortWatch<OpenCall>((call, reason) => this.#giveUp(call, reason))
  #unsent: Buffer[] = []
  #calls = 0
  #pingBytes = 0
  #isRetired = false
  /** One timer serves all calls, and is rarely set again. It keeps the process alive while one is open. */
  #timer: NodeJS.Timeout | undefined
  #timerAt = Number.POSITIVE_INFINITY

  /**
   * `head`: the bytes that came with the upgrade. `onSilence`: a call has waited in vain, and nothing else came either.
   * `silenceMs`: the stream ends if calls are open, and the node responds to no ping for so long.
   */
  constructor(socket: Socket, head: Buffer, onSilence: () => void, silenceMs: number) {
    this.#socket = socket
    this.#onSilence = onSilence
    let cause: unknown = Object.assign(new Error('the connection was closed'), { code: 'ECONNRESET' })
    socket.setNoDelay().unref()
    socket.setTimeout(IDLE_MS).on('timeout', () => this.#open.size === 0 && this.retire())
    socket.on('data', chunk => this.#read(chunk as Buffer))
    socket.on('error', error => (cause = error))
    socket.once('end', () => socket.destroy())
    socket.once('close', () => {
      for (const call of this.#open.values()) this.#end(call).reject(cause)
      clearTimeout(this.#timer)
    })
    this.#watch(silenceMs)
    if (head.length > 0) this.#read(head)
  }

  /** It counts periods and not time, so a pause of this process is not held against the node. */
  #watch(silenceMs: number): void {
    const socket = this.#socket
    let bytesRead = -1
    let quiet = 0
    const timer = setInterval(() => {
      quiet = this.#open.size > 0 && socket.bytesRead === bytesRead ? quiet + 1 : 0
      bytesRead = socket.bytesRead
      if (quiet === QUIET_PERIODS) {
        this.#onSilence()
        socket.destroy(new Error(`silent for ${silenceMs} ms`))
      } else if (quiet > 0) socket.write(PING)
    }, silenceMs / QUIET_PERIODS).unref()
    socket.once('close', () => clearInterval(timer))
  }

  get isOver(): boolean {
    return this.#isRetired || this.#socket.destroyed
  }

  /** A node that responds to nothing but pings is of no use. */
  get #bytesForCalls(): number {
    return this.#socket.bytesRead - this.#pingBytes
  }

  get isFull(): boolean {
    return this.#open.size >= OPEN_CALLS_MAX
  }

  /** Resolves with a response of any status. Rejects if none comes: `timeoutMs` is the time in which no byte of one arrives. */
  call(
    { route, path, headers, body, changes = 0 }: RestRequest,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<RestAnswer> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const id = ++this.#calls
      const silentAt = performance.now() + timeoutMs
      const call: OpenCall = {
        id,
        route: route.name,
        resolve,
        reject,
        signal,
        timeoutMs,
        silentAt,
        bytesRead: this.#bytesForCalls,
      }
      this.#lookAt(silentAt)
      if (this.#open.size === 0) this.#timer!.ref()
      this.#open.set(id, call)
      this.#write(frameOf([id, route.name, path, headers?.prefer ?? null], body), changes)
      if (signal !== undefined) this.#aborts.add(signal, call)
    })
  }

  #lookAt(at: number): void {
    if (at >= this.#timerAt) return
    clearTimeout(this.#timer)
    this.#timerAt = at
    this.#timer = setTimeout(() => this.#giveUpSilent(), Math.max(1, Math.ceil(at - performance.now())))
  }

  #giveUpSilent(): void {
    const now = performance.now()
    this.#timerAt = Number.POSITIVE_INFINITY
    for (const call of this.#open.values()) {
      if (call.silentAt > now) {
        this.#lookAt(call.silentAt)
        continue
      }
      if (this.#bytesForCalls === call.bytesRead) {
        this.retire()
        this.#onSilence()
      }
      this.#giveUp(call, new Error(`silent for ${call.timeoutMs} ms`))
    }
  }

  /** The calls of one turn of the event loop arrive together, and so share a sync: a send, say, and an acknowledgement. */
  #write(frame: Buffer, changes = 0): void {
    const count = this.#unsent.push(frame)
    // The node works on a large call while this process prepares the next one.
    if (changes >= MANY_CHANGES) this.#flush()
    else if (count === 1) setImmediate(this.#flush)
  }

  readonly #flush = (): void => {
    const frames = this.#unsent
    if (frames.length === 0) return

    this.#unsent = []
    this.#socket.write(frames.length === 1 ? frames[0]! : Buffer.concat(frames))
  }

  /** Closes the stream when its open calls are over. */
  retire(): void {
    this.#isRetired = true
    if (this.#open.size === 0) this.close()
  }

  close(): void {
    this.#socket.destroy()
  }

  #read(chunk: Buffer): void {
    const reader = this.#reader
    reader.push(chunk)
    try {
      for (let frame = reader.next(); frame !== null; frame = reader.next()) {
        const [id, status, headers] = frame.head as ResponseHead
        if (id === 0) this.#pingBytes += frameOf([id, status, headers], frame.body).length
        const call = this.#open.get(id)
        if (call === undefined) continue
        const body = parseResponse(call.route, frame.body)
        this.#end(call).resolve({ status, headers, body })
      }
    } catch (error) {
      this.#socket.destroy(error as Error)
    }
    // A long response on a slow link may be that of any call, and the others wait behind it.
    if (reader.isInFrame)
      for (const call of this.#open.values()) call.silentAt = performance.now() + call.timeoutMs
  }

  #giveUp(call: OpenCall, reason: unknown): void {
    this.#write(frameOf([call.id]))
    this.#end(call).reject(reason)
  }

  #end(call: OpenCall): OpenCall {
    this.#open.delete(call.id)
    if (this.#open.size === 0) this.#timer?.unref()
    if (call.signal !== undefined) this.#aborts.delete(call.signal, call)
    if (this.#isRetired) this.retire()
    return call
  }
}

function parseResponse(route: string, bytes: Buffer): unknown {
  const jsonEnd = jsonEndIn(bytes)
  const body = bodyIn(bytes.toString('utf8', 0, jsonEnd))
  if (
    jsonEnd < bytes.length &&
    !attachValues(JOBS_RECEIVED[route]!(body), bytes, jsonEnd, (from, end) =>
      bytes.toString('utf8', from, end),
    )
  )
    throw new Error('the values of a response are not as many as its jobs')
  return body
}
