import { durationText } from '../../shared/base/duration.ts'

/** Time over which progress is measured: earlier progress says little about now. */
const WINDOW_MS = 30_000
/** Shortest time that is shown. */
const SHOWN_MS_MIN = 2_000

type Look = { readonly left: number; readonly at: number }

/** Estimates how long something still takes, by how much of it was done lately. Times are milliseconds of one clock. */
export class Countdown {
  #looks: Look[] = []

  /**
   * Estimates the remaining time from recent progress. `left`: the amount still to do at time `at`. Null: there was no
   * progress lately.
   */
  remainingMs(left: number, at: number): number | null {
    this.#looks = [...this.#looks.filter(look => look.at >= at - WINDOW_MS), { left, at }]
    const [first] = this.#looks as [Look]
    const gone = first.left - left
    return gone <= 0 ? null : Math.round((left / gone) * (at - first.at))
  }
}

/** Returns a text such as `about 3 minutes`. */
export function remainingText(remainingMs: number | null): string | null {
  return remainingMs === null ? null : `about ${durationText(Math.max(SHOWN_MS_MIN, remainingMs))}`
}
