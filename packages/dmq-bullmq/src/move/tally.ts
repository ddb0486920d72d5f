import type { JobScheduler } from 'dmq-wire/rest/bullmq-schedulers'
import type { Moved } from '../types.ts'
import type { Plan } from './plan.ts'
import type { Listed, Listing } from './source.ts'

/** Counts what a move has dealt with. */
export class Tally {
  readonly supersededIds = new Set<string>()
  readonly #states = new Map<string, Listed['state']>()
  readonly #found = { waiting: 0, prioritized: 0, delayed: 0, failed: 0, schedulers: 0 }
  #supersededSchedulers = 0

  add(plans: readonly Plan[]): void {
    for (const { id, state, kind } of plans) {
      this.#states.set(id, state)
      if (kind !== 'gone' && state !== 'waiting-children') this.#found[state] += 1
      if (kind === 'superseded') this.supersededIds.add(id)
    }
  }

  /** `inDmq`: the text of the note with its id. */
  addScheduler(scheduler: JobScheduler, inDmq: string | null): void {
    this.#found.schedulers += 1
    if (inDmq !== null && inDmq !== JSON.stringify(scheduler)) this.#supersededSchedulers += 1
  }

  moved(limits: number): Moved {
    const superseded = { jobs: this.supersededIds.size, schedulers: this.#supersededSchedulers, limits }
    return { ...this.#found, ...(Object.values(superseded).some(Boolean) && { superseded }) }
  }

  /** Says how Redis's keys differ from what was counted; null: they do not. Delayed jobs may have become due. */
  differenceTo({ jobs, schedulers }: Listing): string | null {
    const other = jobs.find(({ id, state }) => {
      const counted = this.#states.get(id)
      return counted === undefined || (counted === 'failed') !== (state === 'failed')
    })
    if (other !== undefined) return `the job ${other.id} is ${other.state} there, and was not copied as such`
    if (jobs.length === this.#states.size && schedulers.size === this.#found.schedulers) return null
    return `it has ${jobs.length} jobs and ${schedulers.size} job schedulers there, and the move has counted ${this.#states.size} and ${this.#found.schedulers}`
  }
}
