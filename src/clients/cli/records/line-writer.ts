import { counted } from 'dmq-wire/base/counted'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { WrittenLine } from 'dmq-wire/rest/record-schemas'
import { isUndecided, WRITE_BYTES_MAX } from 'dmq-wire/rest/record-writes'
import { sizeText } from '../../../shared/base/size-text.ts'
import { Rate } from '../rate.ts'
import type { LineReader } from './line-records.ts'
import type { RecordSender } from './record-sender.ts'

/** Limits for the records, and the bytes, of one request. A single record may be larger. */
const RECORDS = 5_000
const BYTES = 1_000_000

/** A record as it is sent, and the line of the input that it comes from. */
type Ready = { readonly line: number; readonly json: string; readonly bytes: number }

/** Writes the lines of an input in their order, and knows at any time how far it has come. */
export class LineWriter {
  readonly #sender: RecordSender
  readonly #read: LineReader
  readonly #rate = new Rate()
  #linesRead = 0
  /** All lines up to this one are written. */
  #writtenUpTo = 0
  /** Lines after those, up to this one, may be written or not. */
  #sentUpTo = 0
  /** Records for the next request. Fewer where a topic's batches are so small that a node takes few at a time. */
  #recordsMax = RECORDS
  written = 0

  constructor(sender: RecordSender, read: LineReader) {
    this.#sender = sender
    this.#read = read
  }

  /** Writes these lines. At a bad one it throws, after those before it are written. */
  async write(lines: readonly Buffer[]): Promise<void> {
    const ready: Ready[] = []
    let fault: RequestFailed | null = null
    for (const bytes of lines) {
      const prepared = this.#prepare(bytes, ++this.#linesRead)
      if (prepared instanceof RequestFailed) {
        fault = prepared
        break
      }
      if (prepared !== null) ready.push(prepared)
    }

    for (let at = 0; at < ready.length;) at += await this.#send(this.#nextRequest(ready, at))
    this.#writtenUpTo = this.#linesRead - (fault === null ? 0 : 1)
    if (fault !== null) throw fault
  }

  #prepare(given: Buffer, line: number): Ready | RequestFailed | null {
    const tooLong = (): RequestFailed =>
      atLine(
        line,
        'MESSAGE_TOO_LARGE',
        `it takes over ${sizeText(WRITE_BYTES_MAX)} as JSON, which is all that dmq produce sends at a time; a Kafka client can write more`,
      )
    if (given.length > WRITE_BYTES_MAX) return tooLong()
    const record = this.#read(given, line === 1)
    if (record === null) return null
    if (typeof record === 'string') return atLine(line, 'INVALID_REQUEST', record)
    const json = JSON.stringify(record)
    const bytes = Buffer.byteLength(json) + 1
    return bytes > WRITE_BYTES_MAX ? tooLong() : { line, json, bytes }
  }

  #nextRequest(ready: readonly Ready[], first: number): Ready[] {
    const last = Math.min(ready.length, first + this.#recordsMax)
    let end = first + 1
    for (let bytes = ready[first]!.bytes; end < last && bytes + ready[end]!.bytes <= BYTES; end++)
      bytes += ready[end]!.bytes
    return ready.slice(first, end)
  }

  /** Resolves with the number of records that the node took. */
  async #send(records: readonly Ready[]): Promise<number> {
    this.#sentUpTo = records.at(-1)!.line
    const results = await this.#sender.send(records.map(({ json }) => json))
    const failed = results.findIndex(result => 'error' in result)
    const taken = failed < 0 ? results.length : failed

    this.written += taken
    this.#rate.add(taken)
    this.#writtenUpTo = (records[taken]?.line ?? this.#sentUpTo + 1) - 1
    this.#sentUpTo = records[results.findLastIndex(mayBeWritten)]?.line ?? 0
    this.#recordsMax = Math.min(RECORDS, 2 * Math.max(taken, taken < records.length ? 1 : this.#recordsMax))

    const result = results[failed]
    if (result !== undefined && 'error' in result)
      throw atLine(records[failed]!.line, result.error.code, result.error.message)
    return taken
  }

  /** Returns an error that also says how far writing has come, and where to go on. */
  withProgress({ code, message, details }: RequestFailed): RequestFailed {
    const linesWritten = this.#writtenUpTo
    const linesSent = Math.max(this.#sentUpTo, this.#writtenUpTo)
    const done = `${counted(this.written, 'record')} written before${linesWritten === 0 ? '' : `, up to line ${linesWritten}`}`
    const open =
      linesSent === linesWritten
        ? 'no later line is written'
        : `lines ${linesWritten + 1} to ${linesSent} may be written or not`
    return new RequestFailed(code, `${message} (${done}; ${open})`, {
      ...details,
      written: this.written,
      linesWritten,
      linesSent,
    })
  }

  close(): void {
    this.#rate.end()
    this.#sender.close()
  }
}

function mayBeWritten(result: WrittenLine): boolean {
  return !('error' in result) || isUndecided(result)
}

function atLine(line: number, code: string, message: string): RequestFailed {
  return new RequestFailed(code, `line ${line}: ${message}`, { line })
}
