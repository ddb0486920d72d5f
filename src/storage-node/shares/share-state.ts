import { ConsumerEnds, type EndsChange } from './consumer-ends.ts'
import type { Job } from './job.ts'
import { RANGE_BYTES } from './offset-ranges.ts'
import type { DeathsChange } from './recent-deaths.ts'
import { DEATH_BYTES, RecentDeaths } from './recent-deaths.ts'

/** What is known of a share partition beside its jobs. */
export type Progress = {
  /** Changes when offsets get another meaning: at a reset, and when committed records were cut. Older receipts are void. */
  readonly stateEpoch: number
  /** The first offset that the group has not met. All before it is done, except for the jobs. */
  readonly nextOffset: number
  /** The leader epoch in whose log `nextOffset` lies. A later leader learns from it whether its log has lost those records. */
  readonly nextEpoch: number
  /** So many offsets before `nextOffset` were locked before their records were committed. A clean election may cut them. */
  readonly uncommitted: number
  /** The number of the last acquisition. Each leader counts on from the time, so a restored cluster repeats none. */
  readonly locks: number
  /** Offsets that were deleted or compacted before the group had finished them. */
  readonly deleted: number
  /** Offsets from `nextOffset` on that an operator has removed, ascending. They are done as soon as they are met. */
  readonly removed: readonly number[]
  /** The time by which the rate would have allowed all deliveries so far, in epoch microseconds. `rate-limit.ts` explains it. */
  readonly allowedAtUs: number
  /** No job is handed out before this time: a handler has said so. */
  readonly heldUntil: number
  /** Jobs that were accepted, and attempts that have failed, since the last reset. */
  readonly finished: number
  readonly failed: number
}

export const NO_PROGRESS: Progress = {
  stateEpoch: 0,
  nextOffset: 0,
  nextEpoch: 0,
  uncommitted: 0,
  locks: 0,
  deleted: 0,
  removed: [],
  allowedAtUs: 0,
  heldUntil: 0,
  finished: 0,
  failed: 0,
}

/** Consecutive offsets in one state. `job` null: they are done. `key`: the hash of their key; 0: they wait for no other job. */
export type JobRange = {
  readonly first: number
  readonly count: number
  readonly job: Job | null
  readonly key: number
}

/** Sets the progress and the state of some offsets. To apply it twice does no harm. */
export type ShareChange = {
  readonly progress: Progress
  readonly ranges: readonly JobRange[]
  readonly deaths?: DeathsChange
  readonly ends?: EndsChange
}

/** The memory of a job without its texts, and more than it takes in a log. */
export const JOB_BYTES = 120

/**
 * One share group in one partition, as its coordinator stores it. Only what is unfinished is kept, so neither a stuck job
 * nor the millions that are done behind it cost anything.
 */
export class ShareState {
  progress: Progress
  readonly deaths = new RecentDeaths()
  readonly ends = new ConsumerEnds()
  readonly #jobs = new Map<number, Job>()
  readonly #keys = new Map<number, number>()
  #reasonLength = 0
  #watchedUpTo = 0
  #beforeChange: ((offset: number) => void) | null = null

  constructor(whole: ShareChange) {
    this.progress = whole.progress
    this.apply(whole)
  }

  /** Jobs by their offsets, in no order. */
  get jobs(): ReadonlyMap<number, Job> {
    return this.#jobs
  }

  /** The first offset that is not done. It takes a look at all jobs. */
  get start(): number {
    let start = this.progress.nextOffset
    for (const offset of this.#jobs.keys()) if (offset < start) start = offset
    return start
  }

  /** Characters in the reasons of all jobs. */
  get reasonLength(): number {
    return this.#reasonLength
  }

  get bytes(): number {
    const ofEnds = DEATH_BYTES * this.deaths.size + RANGE_BYTES * this.ends.size
    return JOB_BYTES * this.#jobs.size + 2 * this.#reasonLength + ofEnds
  }

  /** Returns the number of offsets before `end` that are not done. */
  lagAt(end: number): number {
    const { nextOffset, removed } = this.progress
    return this.#jobs.size + Math.max(0, end - nextOffset - removed.length)
  }

  keyOf(offset: number): number {
    return this.#keys.get(offset) ?? 0
  }

  /** Returns the offsets of the jobs from `first` up to `end`, in their order. */
  offsetsIn(first: number, end: number): number[] {
    const { jobs, progress } = this
    const length = Math.max(0, Math.min(end, progress.nextOffset) - first)
    if (length <= jobs.size) return Array.from({ length }, (_, i) => first + i).filter(one => jobs.has(one))
    return [...jobs.keys().filter(one => one >= first && one < end)].sort((a, b) => a - b)
  }

  /** Calls back before each change of an offset below `end`. A state has one watcher at most. */
  watch(end: number, beforeChange: (offset: number) => void): void {
    this.#watchedUpTo = end
    this.#beforeChange = beforeChange
  }

  unwatch(): void {
    this.#watchedUpTo = 0
    this.#beforeChange = null
  }

  set(offset: number, job: Job | null, key: number): void {
    if (offset < this.#watchedUpTo) this.#beforeChange!(offset)
    this.#reasonLength += (job?.reason.length ?? 0) - (this.#jobs.get(offset)?.reason.length ?? 0)
    if (job === null) this.#jobs.delete(offset)
    else this.#jobs.set(offset, job)
    if (job !== null && key !== 0) this.#keys.set(offset, key)
    else if (this.#keys.size > 0) this.#keys.delete(offset)
  }

  apply({ progress, ranges, deaths, ends }: ShareChange): void {
    if (ends !== undefined) this.ends.apply(ends)
    if (deaths !== undefined) this.deaths.apply(deaths)
    this.progress = progress
    for (const { first, count, job, key } of ranges)
      for (let offset = first; offset < first + count; offset++) this.set(offset, job, key)
  }

  /** Returns the change that makes this state from nothing. */
  whole(): ShareChange {
    return {
      ...this.changeOf(this.#jobs.keys()),
      ...(this.deaths.size > 0 && { deaths: this.deaths.changeOf() }),
      ...(this.ends.size > 0 && { ends: this.ends.asChange(true) }),
    }
  }

  /** Returns the change that gives these offsets their present state. */
  changeOf(offsets: Iterable<number>): ShareChange {
    const ranges: { first: number; count: number; job: Job | null; key: number }[] = []
    for (const offset of ascending(offsets)) {
      const last = ranges.at(-1)
      const job = this.#jobs.get(offset) ?? null
      const key = this.keyOf(offset)
      if (last?.job === job && last.key === key && last.first + last.count === offset) last.count += 1
      else ranges.push({ first: offset, count: 1, job, key })
    }
    return { progress: this.progress, ranges }
  }
}

/** Most changes have an offset or two, for which a typed array would cost more than the rest. */
function ascending(offsets: Iterable<number>): Iterable<number> {
  const all = [...offsets]
  return all.length <= 16 ? all.sort((a, b) => a - b) : Float64Array.from(all).sort()
}
