/** Bytes are trusted for this long after they were written or checked. */
export const TRUSTED_MS = 300_000
/** Neighbours within this time become one range, which has the earlier time. */
const JOINED_MS = 60_000
const RANGES_MAX = 16

type Range = { from: number; to: number; readonly since: number }

/**
 * The parts of a segment that this process has written or checked in the last minutes. Only these may go to a
 * consumer unread. Times are epoch milliseconds.
 */
export class TrustedBytes {
  #ranges: Range[] = []

  add(from: number, to: number, now: number): void {
    const near = this.#ranges.findLast(
      one => isWithin(one, now, JOINED_MS) && one.from <= to && from <= one.to,
    )
    if (near !== undefined) {
      near.from = Math.min(near.from, from)
      near.to = Math.max(near.to, to)
      return
    }
    const fresh = this.#ranges.filter(one => isWithin(one, now, TRUSTED_MS))
    this.#ranges = [...fresh.slice(1 - RANGES_MAX), { from, to, since: now }]
  }

  /** Returns the position up to which all bytes from this one on are trusted. */
  endFrom(position: number, now: number): number {
    const next = this.#ranges.find(
      one => one.from <= position && position < one.to && isWithin(one, now, TRUSTED_MS),
    )
    return next === undefined ? position : this.endFrom(next.to, now)
  }
}

/** False if the clock was set back. */
function isWithin({ since }: Range, now: number, ms: number): boolean {
  return now >= since && now - since < ms
}
