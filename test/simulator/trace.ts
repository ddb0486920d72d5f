import { crc32 } from 'node:zlib'
import type { Timeline } from './world/timeline.ts'

/**
 * The story of a run, one line per event. The digest is kept even when nobody reads the lines: two runs of one seed must
 * have the same one.
 */
export class Trace {
  readonly #timeline: Timeline
  readonly #write: ((line: string) => void) | null
  #digest = 0

  constructor(timeline: Timeline, write: ((line: string) => void) | null) {
    this.#timeline = timeline
    this.#write = write
  }

  get digest(): string {
    return (this.#digest >>> 0).toString(16).padStart(8, '0')
  }

  /** Notes an event at a node (0: in the world). The text is made only for readers. */
  note(node: number, kind: string, text: () => string): void {
    this.#mix(`${this.#timeline.now} ${node} ${kind}`)
    this.remark(node, kind, text)
  }

  /** Writes a line that is no part of the digest. */
  remark(node: number, kind: string, text: () => string): void {
    if (this.#write === null) return
    const source = node === 0 ? 'world ' : `node ${node}`
    this.#write(`${this.#timeline.now.toFixed(3).padStart(11)} ${source} ${kind.padEnd(9)} ${text()}`)
  }

  /** Adds to the digest what must be the same in each run, such as the bytes that a node sends. */
  #mix(text: string): void {
    this.#digest = crc32(text, this.#digest)
  }

  bytes(bytes: Buffer): void {
    this.#digest = crc32(bytes, this.#digest)
  }
}
