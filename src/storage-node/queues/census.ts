import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { Job } from './job.ts'
import { isFinal } from './job.ts'
import { isUsedUp } from './rate-limit.ts'
import type { ShareState } from './share-state.ts'
import { NO_LIMIT, suspectLimitOf } from './suspects.ts'

/** The state of a job as an operator sees it. */
export type Standing = 'available' | 'running' | 'waiting' | 'blocked' | 'dying' | 'deleted'

export type LimitedBy = 'hold' | 'running' | 'rate'

/** `now`: epoch milliseconds. `logStart`: the records before it are deleted. */
export type Moment = { readonly rules: ShareRules; readonly now: number; readonly logStart: number }

/**
 * Judges the stored jobs of a partition as its leader would now. A leader stores nothing when a backoff ends, and a partition
 * that nobody fetches from may have no leader that has loaded it.
 */
export class Standings {
  /** The most jobs that wait for one, and the offset of that one. */
  longestLine: { readonly offset: number; readonly jobs: number } | null = null
  readonly #state: ShareState
  readonly #moment: Moment
  readonly #blocked = new Set<number>()

  constructor(state: ShareState, moment: Moment) {
    this.#state = state
    this.#moment = moment
    if (moment.rules.runningPerKey > 0) this.#findBlocked()
  }

  #findBlocked(): void {
    const state = this.#state
    const { runningPerKey } = this.#moment.rules
    const inLines = state.jobs.keys().filter(offset => {
      const standing = this.#alone(offset, state.jobs.get(offset)!)
      return state.keyOf(offset) !== 0 && standing !== 'dying' && standing !== 'deleted'
    })
    // Running jobs head the line of their key, even if an earlier one was redriven.
    const rankOf = (offset: number): number => (state.jobs.get(offset)!.state === 'acquired' ? 0 : 1)
    for (const line of Map.groupBy(inLines, offset => state.keyOf(offset)).values()) {
      const behind = line.sort((a, b) => rankOf(a) - rankOf(b) || a - b).slice(runningPerKey)
      for (const offset of behind) this.#blocked.add(offset)
      if (behind.length > (this.longestLine?.jobs ?? 0))
        this.longestLine = { offset: line[0]!, jobs: behind.length }
    }
  }

  standingOf(offset: number, job: Job = this.#state.jobs.get(offset)!): Standing {
    const standing = this.#alone(offset, job)
    // A job in a backoff stays in that state behind another with its key, since a purge and a retry take it as that.
    return standing === 'available' && this.#blocked.has(offset) ? 'blocked' : standing
  }

  /** Returns the standing of a job without regard to its key. */
  #alone(offset: number, job: Job): Standing {
    const { rules, now, logStart } = this.#moment
    if (job.state === 'acquired' && (job.lockExpiresAt > now || isFinal(job.cause))) return 'running'
    if (job.state === 'dead' || job.deliveryCount >= rules.deliveriesMax) return 'dying'
    if (offset < logStart) return 'deleted'
    return job.state === 'available' && job.dueAt > now ? 'waiting' : 'available'
  }
}

/** Counts the jobs of a partition by their standings. It looks at each, which a list has no need for. */
export class Census extends Standings {
  readonly counts: Record<Standing, number> = {
    available: 0,
    running: 0,
    waiting: 0,
    blocked: 0,
    dying: 0,
    deleted: 0,
  }
  /** Jobs that are kept apart from others, since their workers have died. */
  isolated = 0
  /** The lowest offset of an available job. */
  firstAvailable: number | null = null
  firstBlocked: number | null = null
  /** How long the oldest attempt has been running. */
  oldestRunningMs = 0
  readonly #state: ShareState
  readonly #moment: Moment

  constructor(state: ShareState, moment: Moment) {
    super(state, moment)
    this.#state = state
    this.#moment = moment
    for (const [offset, job] of state.jobs) {
      const standing = this.standingOf(offset, job)
      if (standing !== 'dying' && (suspectLimitOf(job, moment.rules) ?? NO_LIMIT) < NO_LIMIT)
        this.isolated += 1
      this.counts[standing] += 1
      if (standing === 'available') this.firstAvailable = Math.min(this.firstAvailable ?? offset, offset)
      if (standing === 'blocked') this.firstBlocked = Math.min(this.firstBlocked ?? offset, offset)
      if (standing === 'running' && job.state === 'acquired' && job.owner.since)
        this.oldestRunningMs = Math.max(this.oldestRunningMs, Math.round(moment.now - job.owner.since))
    }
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
