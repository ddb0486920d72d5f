import { assert } from '../../shared/base/assert.ts'
import { Heap } from '../../shared/base/heap.ts'
import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { LockedSuspects, SuspectLimit } from '../attempts/suspects.ts'
import { capacityFor, NO_SUSPECTS, SUSPECT_LIMITS, together } from '../attempts/suspects.ts'
import { type ConsumerEnd, ConsumerEnds, type EndsChange } from './consumer-ends.ts'
import type { AcquiredJob, AvailableJob } from './job.ts'
import { type Consumer, isHeldBy, type Job, type LockOwner, suspectLimitOf } from './job.ts'
import { KeyLines } from './key-lines.ts'
import type { Death } from './recent-deaths.ts'
import type { Progress, ShareChange, ShareState } from './share-state.ts'

type Waiting = { readonly offset: number; readonly job: AvailableJob }

export function requestKey({ name, request }: Pick<LockOwner, 'name' | 'request'>): string {
  return `${request} ${name}`
}

/** The heap of waiting jobs may have so many entries beyond twice the number of jobs. */
const SPARE_ENTRIES = 1_000

const ascending = (a: number, b: number): boolean => a < b
const isDueBefore = (a: Waiting, b: Waiting): boolean => a.job.dueAt < b.job.dueAt

/**
 * The state of a share partition at its leader, with the indexes that find the next job, and the offsets that have changed.
 * A job is not taken out of a heap when it changes: an entry is checked when it comes first.
 */
export class JobTable {
  readonly state: ShareState
  readonly rules: ShareRules
  readonly acquired = new Set<number>()
  readonly dead = new Set<number>()
  /** The number of acquired jobs by {@link requestKey}. Most requests are no repeats, and then look at no job. */
  readonly requests = new Map<string, number>()
  readonly #changed: Set<number>
  readonly #newDeaths: Death[]
  /** The ends that the next change has to store. `all`: also those that are stored already. */
  #newEnds: ConsumerEnds | 'all' | null
  readonly #ready = new Heap<number>([], ascending)
  /** By their limits, the highest first. */
  readonly #readySuspects = new Map(SUSPECT_LIMITS.map(limit => [limit, new Heap<number>([], ascending)]))
  readonly #lockedSuspects = new Set<number>()
  /** False: the heaps of suspects are empty, as they nearly always are. */
  #mayHaveSuspects = false
  #waiting = new Heap<Waiting>([], isDueBefore)
  readonly #lines: KeyLines
  readonly #isRunning = (offset: number): boolean => this.job(offset)?.state === 'acquired'
  readonly #passedOver = new Set<number>()
  /** Jobs that are due by this time are ready. */
  #now: number
  #stored: Progress
  /** No lock ends before this time. */
  firstLockEnd = Number.POSITIVE_INFINITY

  /** `before`: the table of the same state under other rules. */
  constructor(state: ShareState, rules: ShareRules, now: number, before?: JobTable) {
    this.state = state
    this.rules = rules
    this.#now = now
    this.#lines = new KeyLines(rules.runningPerKey)
    this.#changed = before === undefined ? new Set() : before.#changed
    this.#newDeaths = before === undefined ? [] : before.#newDeaths
    this.#newEnds = before === undefined ? null : before.#newEnds
    this.#stored = before === undefined ? state.progress : before.#stored

    // A running job heads the line of its key, even if an earlier one was redriven.
    const all = [...Float64Array.from(state.jobs.keys()).sort()]
    for (const wanted of ['acquired', 'available', 'dead'])
      for (const offset of all) {
        const job = state.jobs.get(offset)!
        if (job.state !== wanted) continue
        if (wanted !== 'dead') this.#join(offset, state.keyOf(offset))
        this.#index(offset, job)
      }
  }

  job(offset: number): Job | undefined {
    return this.state.jobs.get(offset)
  }

  /** Returns a job that the caller knows to be acquired. */
  acquiredAt(offset: number): AcquiredJob {
    const job = this.job(offset)
    assert(job?.state === 'acquired', 'the job is acquired')
    return job
  }

  /** Changes a job; null: it is done. `key` is given for an offset that has no job yet. */
  set(offset: number, job: Job | null, key = this.state.keyOf(offset)): void {
    const before = this.job(offset)
    assert(before?.state !== 'dead' || job === null, 'a dead job can only be archived')
    this.state.set(offset, job, job?.state === 'dead' ? 0 : key)
    this.#changed.add(offset)
    if (before?.state === 'acquired') {
      this.acquired.delete(offset)
      this.#countRequest(before, -1)
      this.#lockedSuspects.delete(offset)
    } else if (before?.state === 'dead') this.dead.delete(offset)

    if (job === null || job.state === 'dead') this.#leave(offset, key)
    else if (before === undefined) this.#join(offset, key)
    else if (before.state === 'acquired' && job.state === 'available') this.#giveWay(key)
    if (job !== null) this.#index(offset, job)
    if (this.#waiting.size > 2 * this.state.jobs.size + SPARE_ENTRIES) this.#pruneWaiting()
  }

  /** Makes a finished job available again, before the later ones of its key that do not run. */
  reopen(offset: number, job: Job, key: number): void {
    assert(this.job(offset) === undefined && job.state === 'available', 'only a finished job is reopened')
    this.state.set(offset, job, key)
    this.#changed.add(offset)
    if (key !== 0 && this.rules.runningPerKey > 0) this.#lines.rejoin(key, offset, this.#isRunning)
    this.#index(offset, job)
    this.#giveWay(key)
  }

  rememberDeath(death: Death): void {
    this.state.deaths.add(death)
    this.#newDeaths.push(death)
  }

  rememberEnd(end: ConsumerEnd, offset: number): void {
    if (!this.rules.storesEnds) return
    this.state.ends.add(end, offset)
    this.#newEnds ??= new ConsumerEnds()
    if (this.#newEnds !== 'all') this.#newEnds.add(end, offset)
  }

  /** Forgets the ends from an offset on, where the log has other records now. */
  cutEnds(offset: number): void {
    if (this.rules.storesEnds && this.state.ends.size > 0) this.#newEnds = 'all'
    this.state.ends.cut(offset)
  }

  #takeEnds(): EndsChange | undefined {
    const unstored = this.#newEnds
    this.#newEnds = null
    return unstored === 'all' ? this.state.ends.asChange(true) : unstored?.asChange(false)
  }

  /** The entry of a job that is finished during its backoff may come first only after a day. */
  #pruneWaiting(): void {
    const waiting: Waiting[] = []
    for (const [offset, job] of this.state.jobs)
      if (job.state === 'available' && job.dueAt > this.#now && this.#isAdmitted(offset))
        waiting.push({ offset, job })
    this.#waiting = new Heap(waiting, isDueBefore)
  }

  #countRequest({ owner }: AcquiredJob, more: number): void {
    if (owner.request === '') return
    const request = requestKey(owner)
    const count = (this.requests.get(request) ?? 0) + more
    assert(count >= 0, 'a request holds no fewer jobs than none')
    if (count === 0) this.requests.delete(request)
    else this.requests.set(request, count)
  }

  #join(offset: number, key: number): void {
    if (key !== 0 && this.rules.runningPerKey > 0) this.#lines.join(key, offset)
  }

  #leave(offset: number, key: number): void {
    const following = key === 0 ? null : this.#lines.leave(key, offset)
    if (following !== null) this.#index(following, this.job(following)!)
  }

  #giveWay(key: number): void {
    const earlier = key === 0 ? null : this.#lines.giveWay(key, this.#isRunning)
    if (earlier !== null) this.#index(earlier, this.job(earlier)!)
  }

  #index(offset: number, job: Job): void {
    if (job.state === 'dead') this.dead.add(offset)
    else if (job.state === 'acquired') {
      if (!this.acquired.has(offset)) this.#countRequest(job, 1)
      this.acquired.add(offset)
      if (suspectLimitOf(job, this.rules) !== null) this.#lockedSuspects.add(offset)
      this.firstLockEnd = Math.min(this.firstLockEnd, job.lockExpiresAt)
    } else if (!this.#isAdmitted(offset)) return
    else if (job.dueAt > this.#now) this.#waiting.add({ offset, job })
    else this.#makeReady(offset, suspectLimitOf(job, this.rules))
  }

  #makeReady(offset: number, limit: SuspectLimit | null): void {
    if (limit === null) return this.#ready.add(offset)
    this.#readySuspects.get(limit)!.add(offset)
    this.#mayHaveSuspects = true
  }

  /** Takes a job for not ready, until the returned function is called. */
  passOver(offset: number): () => void {
    this.#passedOver.add(offset)
    return () => {
      const job = this.job(offset)
      if (this.#passedOver.delete(offset) && job?.state === 'available') this.#index(offset, job)
    }
  }

  #isAdmitted(offset: number): boolean {
    if (this.#passedOver.size > 0 && this.#passedOver.has(offset)) return false
    const key = this.rules.runningPerKey > 0 ? this.state.keyOf(offset) : 0
    return key === 0 || this.#lines.isAdmitted(key, offset)
  }

  isKeyBusy(key: number): boolean {
    return this.#lines.isFull(key)
  }

  suspectsLockedBy(consumer: Consumer): LockedSuspects {
    let held = NO_SUSPECTS
    for (const offset of this.#lockedSuspects) {
      const job = this.acquiredAt(offset)
      if (isHeldBy(job, consumer))
        held = together(held, { count: 1, limit: suspectLimitOf(job, this.rules)! })
    }
    return held
  }

  /** Returns the lowest offset of a job that a worker with these suspects can acquire now; infinite: there is none. */
  firstReady(held: LockedSuspects): number {
    let first = this.#firstIn(this.#ready, null)
    if (!this.#mayHaveSuspects) return first
    for (const [limit, heap] of this.#readySuspects)
      if (capacityFor(limit, held) > 0) first = Math.min(first, this.#firstIn(heap, limit))
    this.#mayHaveSuspects = this.#readySuspects.values().some(heap => heap.size > 0)
    return first
  }

  #firstIn(heap: Heap<number>, limit: SuspectLimit | null): number {
    for (; heap.size > 0; heap.removeFirst()) {
      const job = this.job(heap.first)
      if (job?.state !== 'available' || suspectLimitOf(job, this.rules) !== limit) continue
      // It was ready until the clock was set back.
      if (job.dueAt > this.#now) this.#waiting.add({ offset: heap.first, job })
      else if (this.#isAdmitted(heap.first)) return heap.first
    }
    return Number.POSITIVE_INFINITY
  }

  /** Returns about how many jobs are ready that are no suspects. 0: none is before `end`. */
  readyCount(end: number): number {
    return this.#firstIn(this.#ready, null) < end ? this.#ready.size : 0
  }

  /** Returns about how many suspects are ready, of those with the highest limit. Null: none is before `end`. */
  readySuspects(end: number): { readonly count: number; readonly limit: number } | null {
    if (this.#mayHaveSuspects)
      for (const [limit, heap] of this.#readySuspects)
        if (this.#firstIn(heap, limit) < end) return { count: heap.size, limit }
    return null
  }

  /** The time at which the next waiting job is due. */
  get firstDue(): number {
    return this.#waiting.size === 0 ? Number.POSITIVE_INFINITY : this.#waiting.first.job.dueAt
  }

  /** Makes the jobs ready that are due. */
  expireTimers(now: number): void {
    this.#now = now
    while (this.firstDue <= now) {
      const { offset, job } = this.#waiting.first
      this.#waiting.removeFirst()
      if (this.job(offset) === job) this.#index(offset, job)
    }
  }

  get hasChanged(): boolean {
    return this.#changed.size > 0 || this.state.progress !== this.#stored || this.#newEnds !== null
  }

  /** Returns all that has changed since the last call. */
  takeChange(): ShareChange {
    const ends = this.#takeEnds()
    const ofJobs = this.state.changeOf(this.#changed)
    const change = ends === undefined ? ofJobs : { ...ofJobs, ends }
    this.#changed.clear()
    this.#stored = change.progress
    return this.#newDeaths.length === 0
      ? change
      : { ...change, deaths: this.state.deaths.changeOf(this.#newDeaths.splice(0)) }
  }
}
