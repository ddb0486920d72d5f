import { lowerBound } from '../../../../shared/base/lower-bound.ts'

const DAY_MS = 86_400_000
const DAYS_KEPT = 1_000

/** A day of UTC. No zone changes its clocks twice in one. `changesAt` is infinite if it does not at all. */
type Day = { readonly before: number; readonly after: number; readonly changesAt: number }

/** By names in lower case, of which there are some hundreds. */
const ZONES = new Map<string, TimeZone>()

/** A zone of the IANA database, as this Node has it. `Intl` takes microseconds for each time, so it is asked about whole days. */
export class TimeZone {
  readonly #format: Intl.DateTimeFormat
  readonly #days = new Map<number, Day>()

  /** Null: there is no such zone. */
  static named(name: string): TimeZone | null {
    const key = name.toLowerCase()
    // `Intl` takes offsets and some abbreviations too. They follow no summer time, or not the one that is meant.
    if (!ZONES.has(key) && /^(utc|gmt|[a-z]+\/[\w+/-]+)$/.test(key))
      try {
        ZONES.set(key, new TimeZone(name))
      } catch (error) {
        if (!(error instanceof RangeError)) throw error
      }
    return ZONES.get(key) ?? null
  }

  private constructor(timeZone: string) {
    this.#format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' })
  }

  /** Returns by how many milliseconds its clocks are ahead of UTC at a time. */
  offsetAt(time: number): number {
    const { before, after, changesAt } = this.#dayOf(time)
    return time < changesAt ? before : after
  }

  /** Returns the times at which its clocks show a wall time, ascending: none if they skip it, and two if they repeat it. */
  timesOf(wallTime: number): number[] {
    const offsets = new Set([this.offsetAt(wallTime - DAY_MS), this.offsetAt(wallTime + DAY_MS)])
    return Array.from(offsets, offset => wallTime - offset).filter(
      time => time + this.offsetAt(time) === wallTime,
    )
  }

  /** Returns the time at which its clocks skip this wall time. */
  endOfGap(wallTime: number): number {
    return Math.min(...[-DAY_MS, 0, DAY_MS].map(shift => this.#dayOf(wallTime + shift).changesAt))
  }

  #dayOf(time: number): Day {
    const start = Math.floor(time / DAY_MS) * DAY_MS
    const known = this.#days.get(start)
    if (known !== undefined) return known
    const before = this.#lookUp(start)
    const after = this.#lookUp(start + DAY_MS)
    const seconds =
      before === after
        ? Number.POSITIVE_INFINITY
        : lowerBound(DAY_MS / 1_000, i => this.#lookUp(start + 1_000 * i) === before)
    const day = { before, after, changesAt: start + 1_000 * seconds }
    if (this.#days.size === DAYS_KEPT) this.#days.clear()
    this.#days.set(start, day)
    return day
  }

  #lookUp(time: number): number {
    const [, sign, hours = 0, minutes = 0] = /GMT(?:([+-])(\d\d):(\d\d))?/.exec(this.#format.format(time))!
    return (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes))
  }
}
