import { printable } from 'dmq-wire/base/printable'

const KEPT = 5_000
const TOLD = 20

/** The last lines that the nodes of a cluster have logged. */
export class LogLines {
  #lines: string[] = []

  add(line: string): void {
    this.#lines.push(printable(line))
    if (this.#lines.length > 2 * KEPT) this.#lines = this.all
  }

  get all(): string[] {
    return this.#lines.slice(-KEPT)
  }

  /** The last events, for people who wonder why nothing happens. */
  get last(): string {
    return `Last in the cluster:\n${this.#lines.slice(-TOLD).join('\n')}`
  }
}
