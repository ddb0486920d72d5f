import { backoffMs } from 'dmq-wire/base/backoff'
import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { LoginBusy } from './scram.ts'
import type { SecurityClock } from './security.ts'

/** People mistype. */
const FREE_FAILURES = 5
const FIRST_PAUSE_MS = 100
const PAUSE_MS_MAX = 2_000
/** A login that would wait longer is told that the node is busy, whether it is right or wrong. */
const WAIT_MS_MAX = 10_000
const FORGOTTEN_AFTER_MS = 600_000
const LANES_MAX = 10_000

/** The failed logins of one name from one address. `lastWrong`: a digest of the last password. */
type Lane = { failures: number; failedAt: number; freeAt: number; lastWrong: string | null }

/**
 * Slows guessing down, and locks nobody out. After a few failures, the verdicts for one name and address come one at a
 * time, up to two seconds apart. A right guess waits as long as a wrong one, so guessing side by side gains nothing.
 */
export class LoginBrake {
  readonly #clock: SecurityClock
  readonly #lanes = new BoundedMap<string, Lane>(LANES_MAX)

  constructor(clock: SecurityClock) {
    this.#clock = clock
  }

  /** Throws {@link LoginBusy} if too many verdicts wait. */
  admit(address: string, name: string): void {
    if (this.#waitMs(this.#lanes.get(`${address} ${name}`)) > WAIT_MS_MAX) throw new LoginBusy()
  }

  /**
   * Resolves when the verdict may be told. `wrong`: null for a right password; else a digest of it, or the empty text
   * where the mechanism hides it. Rejects with {@link LoginBusy}.
   */
  async turn(address: string, name: string, wrong: string | null): Promise<void> {
    this.admit(address, name)
    const key = `${address} ${name}`
    const waitMs = this.#waitMs(this.#lanes.get(key))
    if (wrong !== null) this.#countFailure(key, wrong)
    if (waitMs > 0) await new Promise<void>(resolve => this.#clock.timer(waitMs, resolve))
  }

  #waitMs(lane: Lane | undefined): number {
    return lane === undefined ? 0 : lane.freeAt - this.#clock.monotonic()
  }

  #countFailure(key: string, wrong: string): void {
    const now = this.#clock.monotonic()
    const known = this.#lanes.get(key)
    const isRecent = known !== undefined && now - known.failedAt < FORGOTTEN_AFTER_MS
    const lane = isRecent ? known : { failures: 0, failedAt: now, freeAt: now, lastWrong: null }
    // A client that repeats an outdated password is not guessing.
    if (wrong === lane.lastWrong && wrong !== '') return
    const pauseMs =
      ++lane.failures <= FREE_FAILURES
        ? 0
        : backoffMs({ first: FIRST_PAUSE_MS, max: PAUSE_MS_MAX }, lane.failures - FREE_FAILURES - 1)
    lane.freeAt = Math.max(now, lane.freeAt) + pauseMs
    lane.failedAt = now
    lane.lastWrong = wrong
    this.#lanes.setNewest(key, lane)
  }
}
