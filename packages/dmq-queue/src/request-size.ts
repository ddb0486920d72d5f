import { RequestFailed } from 'dmq-wire/rest/client/request-failed'

/** Even at three bytes for each character, the first request passes nginx with its defaults, and the largest a node. */
const LENGTH = { min: 2 ** 14, first: 2 ** 18, max: 2 ** 21 }

/** How many characters go into one request. It follows the speed of the link, and stays below what a proxy has refused. */
export class RequestSize {
  #ceiling = LENGTH.max
  #length = LENGTH.first

  get max(): number {
    return Math.min(this.#ceiling, this.#length)
  }

  /** `share`: of the time after which a node counts as silent. What waits in the buffers of a slow link looks like silence. */
  took(length: number, share: number): void {
    if (share > 1 / 4 && length > LENGTH.min) this.#length = Math.max(LENGTH.min, length / 2)
    else if (share < 1 / 16 && length > this.#length / 2)
      this.#length = Math.min(LENGTH.max, 2 * this.#length)
  }

  refused(length: number): void {
    this.#ceiling = Math.min(this.#ceiling, length / 2)
  }
}

export function isTooLarge(failure: unknown): boolean {
  return failure instanceof RequestFailed && failure.answer?.status === 413
}
