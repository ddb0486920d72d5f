// Calls of REST routes on one long-lived connection, which spares both ends the work of HTTP.
// A frame is the lengths of its head and its body, the head as JSON, and the body as HTTP would carry it.

export const CALL_STREAM = { path: '/api/v1/storage/calls', protocol: 'dmq-calls/1' }

/** The routes that each job takes. By name, since the library's bundle must not load their schemas. */
export const STREAMED_ROUTES: ReadonlySet<string> = new Set([
  'writeRecords',
  'sendUniqueJobs',
  'receiveJobs',
  'receiveInOrder',
  'acknowledgeJobs',
  'changeTrackedJobs',
  'readTrackedJobs',
  'readJobEvents',
  'readChildren',
])

/** A larger call goes as a plain request: on a slow link it would hold up the renewals of locks behind it. */
export const CALL_BYTES_MAX = 256 * 1024
export const OPEN_CALLS_MAX = 64
/** The status of a call that was not carried out, and is to be sent as a plain request. */
export const SEND_PLAINLY = 421

const LENGTHS_BYTES = 8
const SMALL_BYTES = 512

/** `path` follows the route's prefix, and has the query. An id alone says that nobody waits for that call any more. */
export type CallHead = readonly [id: number, route?: string, path?: string, prefer?: string | null]
export type ResponseHead = readonly [id: number, status: number, headers: Readonly<Record<string, string>>]

/** `values`: each follows the body behind a zero byte. */
export function frameOf(
  head: CallHead | ResponseHead,
  body: string | Buffer = '',
  values: readonly Buffer[] = [],
): Buffer {
  const text = JSON.stringify(head)
  const headBytes = Buffer.byteLength(text)
  let at = LENGTHS_BYTES + headBytes + Buffer.byteLength(body)
  const frame = Buffer.allocUnsafe(values.reduce((sum, { length }) => sum + 1 + length, at))
  frame.writeUInt32BE(headBytes)
  frame.writeUInt32BE(frame.length - LENGTHS_BYTES - headBytes, 4)
  frame.write(text, LENGTHS_BYTES)
  if (typeof body === 'string') frame.write(body, LENGTHS_BYTES + headBytes)
  else frame.set(body, LENGTHS_BYTES + headBytes)
  for (const value of values) {
    frame[at] = 0
    frame.set(value, at + 1)
    at += 1 + value.length
  }
  return frame
}

export type Frame = { readonly head: readonly unknown[]; readonly body: Buffer }

/** Cuts the bytes of a connection into frames. */
export class FrameReader {
  readonly #bytesMax: number
  #pieces: Buffer[] = []
  #length = 0
  #needed = LENGTHS_BYTES

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  get isInFrame(): boolean {
    return this.#length > 0
  }

  /** The bytes of a frame that is not whole yet, and of those behind it. */
  get bytes(): number {
    return this.#length
  }

  push(chunk: Buffer): void {
    const last = this.#pieces.at(-1)
    // A buffer costs far more than a few bytes, and a slow client may send them one by one.
    if (last !== undefined && last.length + chunk.length <= SMALL_BYTES)
      this.#pieces[this.#pieces.length - 1] = copyOf(last, chunk)
    else this.#pieces.push(chunk)
    this.#length += chunk.length
  }

  /** Lets go of the frames that were read, in whose buffer the beginning of the next one lies. */
  compact(): void {
    const [first] = this.#pieces
    if (first !== undefined && first.byteOffset > first.length) this.#pieces[0] = copyOf(first)
  }

  /** Null: the next frame is not whole yet. Throws if the bytes are no frame, or a longer one than the limit. */
  next(): Frame | null {
    if (this.#length < this.#needed) return null
    const bytes = this.#pieces.length === 1 ? this.#pieces[0]! : Buffer.concat(this.#pieces)
    const headEnd = LENGTHS_BYTES + bytes.readUInt32BE(0)
    const end = headEnd + bytes.readUInt32BE(4)
    if (end > this.#bytesMax) throw new Error(`a frame has ${end} bytes; expected at most ${this.#bytesMax}`)
    if (bytes.length < end) {
      this.#pieces = [bytes]
      this.#needed = end
      return null
    }

    this.#pieces = bytes.length === end ? [] : [bytes.subarray(end)]
    this.#length -= end
    this.#needed = LENGTHS_BYTES
    const head: unknown = JSON.parse(bytes.toString('utf8', LENGTHS_BYTES, headEnd))
    if (!Array.isArray(head) || !Number.isSafeInteger(head[0]))
      throw new Error('the head of a frame is not a list that begins with the id of a call')
    return { head, body: bytes.subarray(headEnd, end) }
  }
}

/** The copy is no part of a pool, all of which it would keep alive. */
function copyOf(first: Buffer, second: Buffer = Buffer.alloc(0)): Buffer {
  const copy = Buffer.allocUnsafeSlow(first.length + second.length)
  copy.set(first)
  copy.set(second, first.length)
  return copy
}
