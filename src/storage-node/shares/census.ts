import { isUsedUp } from '../attempts/rate-limit.ts'
import type { AcquiredJob } from './job.ts'
import { JobTally, type LongestLine, type Moment, type Standing } from './job-tally.ts'
import type { ShareState } from './share-state.ts'

export type LimitedBy = 'hold' | 'running' | 'rate'

/** The figures of a partition's jobs at one moment. Unlike their tally, they stay as they are. */
export class Census {
  readonly counts: Readonly<Record<Standing, number>>
  /** {@link JobTally.isolated} */
  readonly isolated: number
  /** The lowest offset of an available job. */
  readonly firstAvailable: number | null
  readonly firstBlocked: number | null
  /** {@link ShareState.start} */
  readonly start: number
  readonly longestLine: LongestLine | null
  /** The jobs that have a lock. The rules limit their number. */
  readonly running: readonly AcquiredJob[]
  readonly dyingOffsets: readonly number[]
  readonly #state: ShareState
  readonly #moment: Moment

  constructor(state: ShareState, moment: Moment) {
    this.#state = state
    this.#moment = moment
    const tally = JobTally.at(state, moment)
    const { available, running, waiting, blocked, dying, deleted } = tally.of
    this.counts = {
      available: available.size,
      running: running.size,
      waiting: waiting.size,
      blocked: blocked.size,
      dying: dying.size,
      deleted: deleted.size,
    }
    this.isolated = tally.isolated.size
    this.firstAvailable = available.first ?? null
    this.firstBlocked = blocked.first ?? null
    this.start = tally.start
    this.longestLine = tally.longestLine
    this.running = Array.from(running.from(0), offset => state.jobs.get(offset) as AcquiredJob)
    this.dyingOffsets = [...dying.from(0)]
  }

  /** How long the oldest attempt has been running. */
  get oldestRunningMs(): number {
    const { now } = this.#moment
    return this.running.reduce((most, { owner }) => Math.max(most, Math.round(now - (owner.since || now))), 0)
  }

  /** Returns what keeps workers from the available jobs, if that is intended. Null: no limit does. */
  get limitedBy(): LimitedBy | null {
    const { rules, now } = this.#moment
    const { heldUntil, allowedAtUs } = this.#state.progress
    if (heldUntil > now) return 'hold'
    if (rules.runningMax > 0 && this.counts.running >= rules.runningMax) return 'running'
    return rules.rate !== null && isUsedUp(rules.rate, allowedAtUs, now) ? 'rate' : null
  }
}
