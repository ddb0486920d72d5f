import { encodingOf, textDecoder } from 'dmq-wire/base/decode-text'
import { WRITE_BYTES_MAX } from 'dmq-wire/rest/record-writes'
import { LineSplitter } from '../../../shared/base/line-splitter.ts'

/** A line waits so long for others. */
const LINGER_MS = 20
/** No more is read ahead. */
const GROUP_BYTES = 1_000_000

const TIME_IS_UP = Symbol()

/**
 * Yields the lines of an input in groups: when many have come, when the first has waited a moment, and at the end.
 * `stop` ends it before the input does; a line that is not complete by then is left out. A line that grows beyond all
 * that could be written is the last one.
 */
export async function* lineGroups(input: AsyncIterable<Buffer>, stop: AbortSignal): AsyncGenerator<Buffer[]> {
  const chunks = input[Symbol.asyncIterator]()
  const splitter = new LineSplitter()
  let coming: Promise<IteratorResult<Buffer>> | null = null

  for (let isOver = false; !isOver;) {
    let lines: Buffer[] = []
    let bytes = 0
    let due: number | null = null
    while (!isOver && (lines.length === 0 || bytes < GROUP_BYTES)) {
      coming ??= chunks.next()
      // After a stop, what is in the pipe already still counts.
      const next = await before(coming, stop.aborted ? (due ?? performance.now() + LINGER_MS) : due, stop)
      if (next === TIME_IS_UP) break
      coming = null
      if (!next.done) lines = lines.concat(splitter.push(next.value))
      isOver = next.done === true || splitter.heldBytes > WRITE_BYTES_MAX
      if (isOver && !stop.aborted) lines.push(...splitter.end())
      bytes += next.value?.length ?? 0
      if (lines.length > 0) due ??= performance.now() + LINGER_MS
    }
    isOver ||= stop.aborted
    if (lines.length > 0) yield lines
  }
}

/** Resolves with what comes, unless the time is up or a stop comes first. `due` null: there is no time limit. */
async function before<T>(
  coming: Promise<T>,
  due: number | null,
  stop: AbortSignal,
): Promise<T | typeof TIME_IS_UP> {
  const { promise, resolve, reject } = Promise.withResolvers<T | typeof TIME_IS_UP>()
  const giveUp = (): void => resolve(TIME_IS_UP)
  const timer = due === null ? undefined : setTimeout(giveUp, Math.max(0, due - performance.now()))
  stop.addEventListener('abort', giveUp)
  coming.then(resolve, reject)
  try {
    return await promise
  } finally {
    clearTimeout(timer)
    stop.removeEventListener('abort', giveUp)
  }
}

/** Passes an input on as it is, or as UTF-8 if its byte order mark says UTF-16. */
export async function* withoutUtf16(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let start: Buffer | null = Buffer.alloc(0)
  let decode: ReturnType<typeof textDecoder> | null = null
  for await (let chunk of input) {
    if (start !== null) {
      chunk = Buffer.concat([start, chunk])
      // A mark may come in two pieces.
      start = chunk.length === 1 && chunk[0]! >= 0xfe ? chunk : null
      if (start !== null) continue
      if (encodingOf(chunk) !== 'utf-8') decode = textDecoder(encodingOf(chunk))
    }
    yield decode === null ? chunk : Buffer.from(decode(chunk))
  }
  yield start ?? Buffer.from(decode?.() ?? '')
}
