import type { ShareRules } from '../../shared/metadata/share-config.ts'
import type { Outcome } from './acknowledgements.ts'
import { backoffMs } from './backoff.ts'
import { type Cause, type Hold, type Holder, type Job, NEW_JOB } from './job.ts'
import { JobTable, requestKey } from './job-table.ts'
import type { Progress, ShareChange, ShareState } from './share-state.ts'

/** A partition with so many unfinished jobs hands out no new records. */
export const UNFINISHED_MAX = 100_000
/** The longest reason that is kept, and the length of all reasons of a partition from which on none is. */
export const REASON_LENGTH_MAX = 1_024
const REASONS_LENGTH_MAX = 2_000_000
/** Nobody could renew a lock while its partition had no leader. So a new leader lets each last this much longer at least. */
export const GRACE_MS = 5_000
/** More acquisitions than a partition has in a millisecond. */
const LOCKS_PER_MS = 1_000

/** Counts of what has happened to jobs. */
export type Tally = Record<
  'delivered' | 'accepted' | 'released' | 'rejected' | 'expired' | 'died' | 'deleted',
  number
>

export function newTally(): Tally {
  return { delivered: 0, accepted: 0, released: 0, rejected: 0, expired: 0, died: 0, deleted: 0 }
}

/** The log in which a new leader goes on. `keptUpTo`: before this offset it has the same records as the log of `nextEpoch` had. */
export type Succession = { readonly leaderEpoch: number; readonly keptUpTo: number }

/** One acquisition, which may get many records. */
export class Grant {
  readonly hold: Hold
  /** Its number; 0: it has no record yet. */
  lock = 0
  /** The last job that it has made, and the job before that. Neighbours with one history share the new job too. */
  made: { readonly from: Job; readonly job: Job } | null = null

  constructor(hold: Hold) {
    this.hold = hold
  }
}

/**
 * The rules by which a leader hands out the records of one partition to one share group. Its caller stores each change
 * before anybody hears of it, so no step is ever undone.
 */
export class SharePartition {
  #table: JobTable
  readonly #tally: Tally
  /** New records are met only while there are fewer jobs. It is lowered when memory is short. */
  unfinishedMax = UNFINISHED_MAX
  /** The first new offset and the first lock of this leader. */
  #takenOver = { next: 0, firstLock: 0 }

  constructor(state: ShareState, rules: ShareRules, now: number, tally = newTally()) {
    this.#table = new JobTable(state, rules, now)
    this.#tally = tally
  }

  get state(): ShareState {
    return this.#table.state
  }

  get rules(): ShareRules {
    return this.#table.rules
  }

  /** The offsets of jobs that wait for their dead letter. */
  get dead(): ReadonlySet<number> {
    return this.#table.dead
  }

  get hasChanged(): boolean {
    return this.#table.hasChanged
  }

  takeChange(): ShareChange {
    return this.#table.takeChange()
  }

  /** Begins the work of a new leader on the stored state. */
  takeOver({ leaderEpoch, keptUpTo }: Succession, now: number): void {
    const { next, stateEpoch } = this.state.progress
    if (keptUpTo < next) {
      for (const offset of this.#offsetsIn(keptUpTo, next)) this.#table.set(offset, null)
      this.#advance({ next: keptUpTo, stateEpoch: stateEpoch + 1 })
    }
    const firstLock = Math.max(this.state.progress.locks + 1, Math.floor(now) * LOCKS_PER_MS)
    this.#takenOver = { next: this.state.progress.next, firstLock }
    this.#advance({ nextEpoch: leaderEpoch, locks: firstLock - 1 })
    // Share sessions have ended with the old leader, which is no fault of their jobs.
    this.giveBack(hold => hold.isSession, now)
    this.#changeLocks(({ until, hold }) => Math.max(until, now + Math.min(GRACE_MS, hold!.lockMs)))
    this.#applyLimits(now)
  }

  /**
   * Returns whether this log can have handed out the offset under that lock. Every acquisition is committed before it is answered,
   * so an earlier lock of an offset that this leader was the first to hand out is of a cluster that was restored since.
   */
  hasHandedOut(offset: number, lock: number): boolean {
    const { next, locks } = this.state.progress
    if (offset >= next || lock > locks) return false
    return offset < this.#takenOver.next || this.isOwnLock(lock)
  }

  /** Returns whether this leader has given out the lock. An earlier one may be of a cluster that was restored since. */
  isOwnLock(lock: number): boolean {
    return lock >= this.#takenOver.firstLock
  }

  setRules(rules: ShareRules, now: number): void {
    this.#table = new JobTable(this.state, rules, now, this.#table)
    this.#applyLimits(now)
  }

  #applyLimits(now: number): void {
    for (const [offset, job] of this.state.jobs)
      if (job.state === 'available' && job.count >= this.rules.deliveriesMax) this.#kill(offset, job, now)
      else if (job.state === 'dead' && this.rules.letterTopic === null) this.#table.set(offset, null)
  }

  #advance(progress: Partial<Progress>): void {
    this.state.progress = { ...this.state.progress, ...progress }
  }

  // Handing out.

  /** Returns the offset that this holder gets next, which may lie at the end of the log; infinite: it gets nothing now. */
  nextFor(holder: Holder): number {
    if (this.freeLocks <= 0) return Number.POSITIVE_INFINITY
    const ready = this.#table.firstReady(holder)
    return this.#room > 0 ? Math.min(ready, this.state.progress.next) : ready
  }

  get freeLocks(): number {
    return this.rules.isPaused ? 0 : this.rules.locksMax - this.#table.acquired.size
  }

  get #room(): number {
    return Math.max(0, this.unfinishedMax - this.state.jobs.size)
  }

  /** Returns about how many jobs this holder could acquire from a log that ends here. */
  availableFor(holder: Holder, end: number): number {
    if (this.nextFor(holder) >= end) return 0
    const fresh = Math.min(this.#room, Math.max(0, end - this.state.progress.next))
    return Math.min(this.freeLocks, this.#table.readyCount + fresh)
  }

  /** True if the job at this offset is to be the only one of its acquisition. */
  goesAlone(offset: number): boolean {
    const job = this.#table.job(offset)
    return job !== undefined && this.#table.isSuspect(job)
  }

  /**
   * Locks the record that {@link nextFor} has named. `key`: the hash of its key under order by key, else 0. Returns null if
   * the record has to wait for an earlier one with its key.
   */
  acquire(offset: number, key: number, grant: Grant, now: number): Job | null {
    const from = this.#table.job(offset)
    if (from === undefined) {
      this.#advance({ next: offset + 1 })
      if (key !== 0 && this.#table.isKeyBusy(key)) {
        this.#table.set(offset, NEW_JOB, key)
        return null
      }
    }

    const job = this.#locked(from ?? NEW_JOB, grant, now)
    this.#table.set(offset, job, from === undefined ? key : undefined)
    this.#tally.delivered += 1
    return job
  }

  #locked(from: Job, grant: Grant, now: number): Job {
    if (grant.made?.from === from) return grant.made.job
    if (grant.lock === 0) {
      grant.lock = this.state.progress.locks + 1
      this.#advance({ locks: grant.lock })
    }
    const { hold, lock } = grant
    const job: Job = {
      ...from,
      state: 'acquired',
      count: from.count + 1,
      until: now + hold.lockMs,
      lock,
      hold,
    }
    grant.made = { from, job }
    return job
  }

  /**
   * Finishes the offsets from `first` up to `end`, which have no record for the group. `first` is not behind the next new
   * offset. `areDeleted` false: they are markers, or were aborted.
   */
  skip(first: number, end: number, areDeleted: boolean): void {
    const { next } = this.state.progress
    // A holder may still finish its job, and a dead one gets its letter even without the record.
    const gone = this.#offsetsIn(first, end).filter(offset => this.#table.job(offset)!.state === 'available')
    for (const offset of gone) this.#table.set(offset, null)
    if (end > next) this.#advance({ next: end })
    if (areDeleted) this.#countDeleted(gone.length + Math.max(0, end - next))
  }

  #countDeleted(count: number): void {
    if (count === 0) return
    this.#advance({ deleted: this.state.progress.deleted + count })
    this.#tally.deleted += count
  }

  /** Returns the offsets of the jobs from `first` up to `end`, in their order. */
  #offsetsIn(first: number, end: number): number[] {
    const { jobs, progress } = this.state
    const length = Math.max(0, Math.min(end, progress.next) - first)
    if (length <= jobs.size) return Array.from({ length }, (_, i) => first + i).filter(one => jobs.has(one))
    return [...jobs.keys().filter(one => one >= first && one < end)].sort((a, b) => a - b)
  }

  /** Returns the offsets that a worker has got for this request, and still holds. */
  heldFor({ name, request }: Pick<Hold, 'name' | 'request'>): number[] {
    if (!this.#table.requests.has(requestKey({ name, request }))) return []
    return this.#heldBy(hold => hold.request === request && hold.name === name && !hold.isSession)
  }

  /** Returns those jobs for a repeat of the request. Their locks begin anew, since the worker counts from now. */
  recall(asked: Hold, now: number): [offset: number, job: Job][] {
    const { call } = asked
    return this.heldFor(asked).map(offset => {
      const known = this.#table.job(offset)!
      const hold = { ...known.hold!, call: known.hold!.call === call ? call : '' }
      const job = { ...known, hold, until: now + hold.lockMs }
      this.#table.set(offset, job)
      return [offset, job]
    })
  }

  #heldBy(isMeant: (hold: Hold) => boolean): number[] {
    const held: number[] = []
    for (const offset of this.#table.acquired) if (isMeant(this.#table.job(offset)!.hold!)) held.push(offset)
    return held
  }

  // The ends of attempts.

  /** Carries out the outcome of a job. The caller has checked that it comes from one who may say so. */
  settle(offset: number, { type, delayMs, reason = '' }: Outcome, now: number): void {
    const job = this.#table.job(offset)!
    switch (type) {
      case 'gap':
        this.#table.set(offset, null)
        return this.#countDeleted(1)
      case 'accept':
        this.#table.set(offset, null)
        this.#tally.accepted += 1
        return
      case 'renew':
        return this.#table.set(offset, { ...job, until: now + job.hold!.lockMs })
      case 'giveBack':
        return this.#retry(offset, { ...job, count: job.count - 1 }, delayMs ?? 0, now)
      case 'release': {
        this.#tally.released += 1
        const waitMs = delayMs ?? backoffMs(this.rules.backoff, job.count, offset)
        return this.#retry(offset, this.#failed(job, 'released', reason), waitMs, now)
      }
      case 'reject':
        this.#tally.rejected += 1
        return this.#kill(offset, this.#failed(job, 'rejected', reason), now)
    }
  }

  #failed(job: Job, cause: Cause, reason = ''): Job {
    const hasRoom = this.state.reasonLength < REASONS_LENGTH_MAX
    return { ...job, cause, reason: hasRoom ? reason.slice(0, REASON_LENGTH_MAX).toWellFormed() : '' }
  }

  #retry(offset: number, job: Job, waitMs: number, now: number): void {
    if (job.count >= this.rules.deliveriesMax) this.#kill(offset, job, now)
    else
      this.#table.set(offset, {
        ...job,
        state: 'available',
        hold: null,
        until: waitMs > 0 ? now + waitMs : 0,
      })
  }

  #kill(offset: number, job: Job, now: number): void {
    this.#tally.died += 1
    const dead: Job = { ...job, state: 'dead', hold: null, until: now }
    this.#table.set(offset, this.rules.letterTopic === null ? null : dead)
  }

  /** Makes these holders' jobs available at once, and takes back their attempts. Returns their number. */
  giveBack(isMeant: (hold: Hold) => boolean, now: number): number {
    const held = this.#heldBy(isMeant)
    for (const offset of held) this.settle(offset, { type: 'giveBack' }, now)
    return held.length
  }

  /** Ends the locks of a member. Their attempts count: its jobs may be what has ended it. */
  endSession(member: string, now: number): void {
    for (const offset of this.#heldBy(hold => hold.isSession && hold.name === member))
      this.#retry(offset, this.#failed(this.#table.job(offset)!, 'sessionEnded'), 0, now)
  }

  /** The time at which {@link pass} may have something to do. */
  get deadline(): number {
    return Math.min(this.#table.firstLockEnd, this.#table.firstDue)
  }

  /** Ends the locks and the backoffs that are over. */
  pass(now: number): void {
    const table = this.#table
    table.pass(now)
    if (table.firstLockEnd > now) return
    table.firstLockEnd = Number.POSITIVE_INFINITY
    for (const offset of [...table.acquired]) {
      const job = table.job(offset)!
      if (job.until > now) table.firstLockEnd = Math.min(table.firstLockEnd, job.until)
      else {
        this.#tally.expired += 1
        this.#retry(offset, this.#failed(job, 'lockExpired'), 0, now)
      }
    }
  }

  /** Lets all locks last longer: the clock is about to leap, and their holders do not know it. */
  extendLocks(ms: number): void {
    this.#changeLocks(({ until }) => until + ms)
  }

  #changeLocks(endOf: (job: Job) => number): void {
    for (const offset of [...this.#table.acquired]) {
      const job = this.#table.job(offset)!
      const until = endOf(job)
      if (until !== job.until) this.#table.set(offset, { ...job, until })
    }
  }

  // Dead jobs.

  /** Finishes a dead job: its letter is written. */
  bury(offset: number): void {
    if (this.dead.has(offset)) this.#table.set(offset, null)
  }

  /** Makes a finished record available again, with all its attempts. Returns false if that is not possible yet. */
  reopen(offset: number, key: number): boolean {
    const job = this.#table.job(offset)
    if (job !== undefined) return job.state !== 'dead'
    if (offset >= this.state.progress.next) return true
    if (this.#room === 0) return false
    this.#table.set(offset, NEW_JOB, key)
    return true
  }
}
