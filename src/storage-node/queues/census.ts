import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { Job } from './job.ts'
import type { ShareState } from './share-state.ts'
import { NO_LIMIT, suspectLimitOf } from './suspects.ts'

/** The state of a job as an operator sees it. */
export type Standing = 'available' | 'running' | 'waiting' | 'blocked' | 'dying' | 'deleted'

/** `now`: epoch milliseconds. `logStart`: the records before it are deleted. */
export type Moment = { readonly rules: ShareRules; readonly now: number; readonly logStart: number }

/**
 * Judges the stored jobs of a partition as its leader would now. A leader stores nothing when a backoff ends, and a partition
 * that nobody fetches from may have no leader that has loaded it.
 */
export class Census {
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
  /** The most jobs that wait for one, and the offset of that one. */
  longestLine: { readonly offset: number; readonly jobs: number } | null = null
  readonly #state: ShareState
  readonly #moment: Moment
  /** By the hash of a key: the job that may run, and the number of those behind it. */
  readonly #lines = new Map<number, { offset: number; jobs: number }>()

  constructor(state: ShareState, moment: Moment) {
    this.#state = state
    this.#moment = moment
    if (moment.rules.isOrdered) for (const [offset, job] of state.jobs) this.#join(offset, job)
    for (const line of this.#lines.values())
      if (line.jobs > (this.longestLine?.jobs ?? 0)) this.longestLine = line
    for (const [offset, job] of state.jobs) {
      const standing = this.standingOf(offset)
      if (standing !== 'dying' && (suspectLimitOf(job, moment.rules) ?? NO_LIMIT) < NO_LIMIT)
        this.isolated += 1
      this.counts[standing] += 1
      if (standing === 'available') this.firstAvailable = Math.min(this.firstAvailable ?? offset, offset)
    }
  }

  #join(offset: number, job: Job): void {
    const key = this.#state.keyOf(offset)
    const standing = this.#alone(offset, job)
    if (key === 0 || standing === 'dying' || standing === 'deleted') return
    const line = this.#lines.get(key)
    if (line === undefined) return void this.#lines.set(key, { offset, jobs: 0 })
    line.jobs += 1
    // A running job heads the line of its key, even if an earlier one was redriven.
    const isHeadHeld = this.#state.jobs.get(line.offset)!.state === 'acquired'
    if (job.state === 'acquired' || (offset < line.offset && !isHeadHeld)) line.offset = offset
  }

  standingOf(offset: number): Standing {
    const standing = this.#alone(offset, this.#state.jobs.get(offset)!)
    if (standing !== 'available' && standing !== 'waiting') return standing
    return (this.#lines.get(this.#state.keyOf(offset))?.offset ?? offset) === offset ? standing : 'blocked'
  }

  /** Returns the standing of a job without regard to its key. */
  #alone(offset: number, job: Job): Standing {
    const { rules, now, logStart } = this.#moment
    if (job.state === 'acquired' && (job.lockExpiresAt > now || job.cause === 'accepted')) return 'running'
    if (job.state === 'dead' || job.deliveryCount >= rules.deliveriesMax) return 'dying'
    if (offset < logStart) return 'deleted'
    return job.state === 'available' && job.dueAt > now ? 'waiting' : 'available'
  }
}
