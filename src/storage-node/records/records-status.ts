import { isPassing } from './patience.ts'

/** Tells whether the records of a disk are closed, or have failed. Both are final. */
export class RecordsStatus {
  readonly #failed: (error: unknown) => void
  #isClosed = false
  #failure: { readonly error: unknown } | null = null

  /** `failed`: {@link RecordsEvents.failed}. */
  constructor(failed: (error: unknown) => void) {
    this.#failed = failed
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get hasFailed(): boolean {
    return this.#failure !== null
  }

  close(): void {
    this.#isClosed = true
  }

  /** Reports the first failure. */
  readonly fail = (error: unknown): void => {
    if (this.#failure !== null) return
    this.#failure = { error }
    // A stop does not wait for space. The journal keeps what could not be flushed.
    if (!this.#isClosed || !isPassing(error)) this.#failed(error)
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error
  }
}
