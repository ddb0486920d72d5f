import { MalformedMessage, WireReader } from './wire-reader.ts'

/** Limit for the items of all lists and the tagged fields together. An entry of one byte becomes objects of a thousand. */
const ENTRIES_MAX = 100_000
/** Limit for the longest text times the entries. A text may be copied for each entry, as the id of a group is for each of its offsets. */
const COPIED_BYTES_MAX = 32 * 1024 * 1024
/** Limit for all texts together. V8 hashes a very long text by its length alone, so a map compares each of them with all others. */
const TEXT_BYTES_MAX = 8 * 1024 * 1024

/** A reader for the bytes of clients. It refuses a message that would take far more memory and time than its size shows. */
export class BoundedReader extends WireReader {
  #entries = 0
  #longestText = 0
  #textBytes = 0

  override count(count: number): number | null {
    this.#entries += Math.max(0, count)
    this.#check()
    return super.count(count)
  }

  override text(length: number): string | null {
    this.#textBytes += Math.max(0, length)
    this.#longestText = Math.max(this.#longestText, length)
    this.#check()
    return super.text(length)
  }

  #check(): void {
    if (this.#textBytes > TEXT_BYTES_MAX) throw new MalformedMessage(`${this.#textBytes} bytes of text`)
    if (this.#entries <= ENTRIES_MAX && this.#entries * this.#longestText <= COPIED_BYTES_MAX) return
    throw new MalformedMessage(`${this.#entries} entries, with texts of up to ${this.#longestText} bytes`)
  }
}
