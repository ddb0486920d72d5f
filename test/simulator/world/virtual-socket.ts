import type { InPlaceReader } from '../../../src/shared/io/in-place-reads.ts'
import type { ClientSocket } from '../../../src/shared/io/request-client.ts'

export type VirtualSocketParts = {
  /** Runs something in the next turn of the process that has the socket. */
  readonly soon: (run: () => void) => void
  readonly send: (bytes: Buffer) => void
  /** Tells the other side that nothing more comes. */
  readonly hangUp: () => void
}

/** The end of a stream of bytes that a server has accepted. It delivers them as Node's sockets do. */
export class VirtualSocket implements ClientSocket {
  readonly writableNeedDrain = false
  readonly #parts: VirtualSocketParts
  readonly #listeners = new Map<string, () => void>()
  #reader: InPlaceReader | null = null
  readonly #unread: Buffer[] = []
  #isPaused = false
  #hasPeerEnded = false
  #isClosed = false

  constructor(parts: VirtualSocketParts) {
    this.#parts = parts
  }

  /** Called when bytes have arrived. Null: the other side has closed its end. */
  arrived(bytes: Buffer | null): void {
    if (bytes === null) this.#hasPeerEnded = true
    else this.#unread.push(bytes)
    this.#deliver()
  }

  #deliver(): void {
    while (!this.#isPaused && !this.#isClosed) {
      const bytes = this.#unread.shift()
      if (bytes !== undefined) this.#reader?.took(bytes, false)
      else if (this.#hasPeerEnded) this.destroy()
      else return
    }
  }

  read(reader: InPlaceReader): void {
    this.#reader = reader
  }

  on(event: string, listener: () => void): void {
    this.#listeners.set(event, listener)
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#parts.soon(() => this.#deliver())
  }

  unshift(bytes: Buffer): void {
    this.#unread.unshift(bytes)
  }

  cork(): void {}

  uncork(): void {}

  write(bytes: Buffer, written?: () => void): void {
    if (!this.#isClosed) this.#parts.send(Buffer.from(bytes))
    if (written !== undefined) this.#parts.soon(written)
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#parts.hangUp()
    this.#parts.soon(() => this.#listeners.get('close')?.())
  }
}
