import { assert } from '../../shared/base/assert.ts'
import type { ShareRules } from '../../shared/metadata/share-config.ts'
import { backoffMs } from '../attempts/backoff.ts'
import type { JobCounters } from '../attempts/job-counters.ts'
import { newJobCounters } from '../attempts/job-counters.ts'
import { afterDelivery, allowanceOf, nextAllowedAt, withinRate } from '../attempts/rate-limit.ts'
import { capacityFor, type LockedSuspects, together } from '../attempts/suspects.ts'
import type { Outcome } from './acknowledgements.ts'
import type { ConsumerEnd } from './consumer-ends.ts'
import {
  type AcquiredJob,
  acquiredJob,
  availableJob,
  type Cause,
  type Consumer,
  deadJob,
  type History,
  isFinal,
  type Job,
  type LockOwner,
  NEW_JOB,
  suspectLimitOf,
} from './job.ts'
import { JobTable } from './job-table.ts'
import type { Progress, ShareChange, ShareState } from './share-state.ts'

/** A partition with so many unfinished jobs hands out no new records. */
export const UNFINISHED_MAX = 100_000
/** Nobody could renew a lock while its partition had no leader. So a new leader lets each last this much longer at least. */
export const GRACE_MS = 5_000
/** More acquisitions than a partition has in a millisecond. */
const LOCKS_PER_MS = 1_000

/** The log in which a new leader goes on. `keptUpTo`: before this offset it has the same records as the log of `nextEpoch` had. */
export type Succession = { readonly leaderEpoch: number; readonly keptUpTo: number }

/** What a partition can hand out now. `suspectLimit`: that of these suspects. */
export type Offer = { readonly ordinary: number; readonly suspects: number; readonly suspectLimit: number }

export const NO_OFFER: Offer = { ordinary: 0, suspects: 0, suspectLimit: 0 }

/** Returns how much of an offer a worker with these suspects may take. */
export function availableIn({ ordinary, suspects, suspectLimit }: Offer, held: LockedSuspects): number {
  return ordinary + Math.min(suspects, capacityFor(suspectLimit, held))
}

/** One acquisition, which may get many records. */
export class Grant {
  readonly owner: LockOwner
  /** The suspects that its worker holds in all partitions, with those that it has got so far. */
  suspects: LockedSuspects
  /** Its number; 0: it has no record yet. */
  lock = 0
  /** The last job that it has made, and the job before that. Neighbours with one history share the new job too. */
  made: { readonly from: Job; readonly job: AcquiredJob } | null = null

  constructor(owner: LockOwner, suspects: LockedSuspects) {
    this.owner = owner
    this.suspects = suspects
  }
}

/**
 * The rules by which a leader hands out the records of one partition to one share group. Its caller stores each change
 * before anybody hears of it, so no step is ever undone.
 */
export class SharePartition {
  #table: JobTable
  readonly #counters: JobCounters
  /** New records are met only while there are fewer jobs. It is lowered when memory is short. */
  unfinishedMax = UNFINISHED_MAX
  /** The first new offset of this leader. */
  #takenOver = { next: 0 }
  /** The records before it are known to be committed. */
  #committedEnd = 0
  /** How many jobs the rate and a hold allow, as of the last {@link applyClock}. */
  #allowance = Number.POSITIVE_INFINITY
  /** What {@link takeChange} has still to add to the progress. */
  #finished = 0
  #failures = 0
  #nextPassedOver = 0

  constructor(state: ShareState, rules: ShareRules, now: number, counters = newJobCounters()) {
    this.#table = new JobTable(state, rules, now)
    this.#counters = counters
    this.applyClock(now)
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
    const { finished, failed } = this.state.progress
    if (this.#finished + this.#failures > 0)
      this.#advance({ finished: finished + this.#finished, failed: failed + this.#failures })
    this.#finished = this.#failures = 0
    return this.#table.takeChange()
  }

  /** Begins the work of a new leader on the stored state. */
  takeOver({ leaderEpoch, keptUpTo }: Succession, now: number): void {
    const { nextOffset: next, stateEpoch, uncommitted } = this.state.progress
    this.#committedEnd = Math.min(keptUpTo, next - uncommitted)
    if (keptUpTo < next) {
      for (const offset of this.state.offsetsIn(keptUpTo, next)) this.#table.set(offset, null)
      this.#table.cutEnds(keptUpTo)
      // Older releases have locked records before they were committed, which a clean election cuts too.
      const isClean = keptUpTo >= next - uncommitted
      this.#advance({ nextOffset: keptUpTo, stateEpoch: isClean ? stateEpoch : stateEpoch + 1 })
    }
    const { removed } = this.state.progress
    if (removed.length > 0 && removed.at(-1)! >= keptUpTo)
      this.#advance({ removed: removed.filter(offset => offset < keptUpTo) })
    const firstLock = Math.max(this.state.progress.locks + 1, Math.floor(now) * LOCKS_PER_MS)
    this.#takenOver = { next: this.state.progress.nextOffset }
    this.#advance({ locks: firstLock - 1 })
    this.noteCommitted(0, leaderEpoch)
    // Share sessions have ended with the old leader, which is no fault of their jobs.
    this.giveBack(owner => owner.isSession, now)
    this.#changeLocks(({ lockExpiresAt, owner }) =>
      Math.max(lockExpiresAt, now + Math.min(GRACE_MS, owner.lockMs)),
    )
    this.#applyLimits(now)
  }

  /** Notes the high watermark, before the state is stored. */
  noteCommitted(end: number, leaderEpoch: number): void {
    const { progress } = this.state
    const isRemovalAhead = progress.removed.length > 0
    this.#committedEnd = Math.max(this.#committedEnd, end, isRemovalAhead ? progress.nextOffset : 0)
    const uncommitted = Math.max(0, progress.nextOffset - this.#committedEnd)
    // While an earlier leader's record is not committed, the next leader may have another one at its offset, from an epoch in between.
    const nextEpoch = this.#committedEnd < this.#takenOver.next ? progress.nextEpoch : leaderEpoch
    if (uncommitted !== progress.uncommitted || nextEpoch !== progress.nextEpoch)
      this.#advance({ uncommitted, nextEpoch })
  }

  setRules(rules: ShareRules, now: number): void {
    this.#table = new JobTable(this.state, rules, now, this.#table)
    this.#applyLimits(now)
  }

  #applyLimits(now: number): void {
    this.applyClock(now)
    for (const [offset, job] of this.state.jobs)
      if (job.state === 'available' && job.deliveryCount >= this.rules.deliveriesMax)
        this.#kill(offset, job, now)
      else if (job.state === 'dead' && this.rules.letterTopic === null) this.#table.set(offset, null)
  }

  #advance(progress: Partial<Progress>): void {
    this.state.progress = Object.assign({ ...this.state.progress }, progress)
  }

  // Handing out.

  /** Returns the offset that a worker with these suspects gets next, which may lie at the end of the log; infinite: it gets nothing now. */
  nextFor(held: LockedSuspects): number {
    if (this.freeLocks <= 0) return Number.POSITIVE_INFINITY
    const ready = this.#table.firstReady(held)
    return this.#space > 0 ? Math.min(ready, this.state.progress.nextOffset) : ready
  }

  get freeLocks(): number {
    const { isPaused, locksMax, runningMax } = this.rules
    return isPaused ? 0 : Math.min(this.#allowance, (runningMax || locksMax) - this.#table.acquired.size)
  }

  /** Works out how many jobs the rate and a hold allow now. */
  applyClock(now: number): void {
    const { rate } = this.rules
    const { heldUntil, allowedAtUs: stored } = this.state.progress
    const allowedAtUs = withinRate(rate, stored, now)
    if (allowedAtUs !== stored) this.#advance({ allowedAtUs })
    if (heldUntil > now) this.#allowance = 0
    else this.#allowance = rate === null ? Number.POSITIVE_INFINITY : allowanceOf(rate, allowedAtUs, now)
  }

  /** Leaves out a job, or all new ones from this offset on, until the returned function is called. Its attempts and its key's order stay. */
  passOver(offset: number): () => void {
    if (offset < this.state.progress.nextOffset) return this.#table.passOver(offset)
    this.#nextPassedOver += 1
    return () => {
      this.#nextPassedOver -= 1
    }
  }

  get #space(): number {
    if (this.#nextPassedOver > 0) return 0
    return Math.max(0, this.unfinishedMax - this.state.jobs.size)
  }

  /** Returns about how many jobs could be acquired from a log that ends here. A new leader may know jobs behind its high watermark. */
  offer(end: number): Offer {
    const { freeLocks } = this
    if (freeLocks <= 0) return NO_OFFER
    const fresh = Math.min(this.#space, Math.max(0, end - this.state.progress.nextOffset))
    const { count = 0, limit = 0 } = this.#table.readySuspects(end) ?? {}
    return {
      ordinary: Math.min(freeLocks, this.#table.readyCount(end) + fresh),
      suspects: Math.min(freeLocks, count),
      suspectLimit: limit,
    }
  }

  suspectsLockedBy(consumer: Consumer): LockedSuspects {
    return this.#table.suspectsLockedBy(consumer)
  }

  /**
   * Locks the record that {@link nextFor} has named. `key`: the hash of its key if the queue limits keys, else 0. `blocked`:
   * the record has to wait for an earlier one with its key.
   */
  acquire(offset: number, key: number, grant: Grant, now: number): AcquiredJob | 'blocked' {
    const from = this.#table.job(offset)
    assert(this.freeLocks > 0, 'a lock is free')
    if (from === undefined) {
      assert(
        offset === this.state.progress.nextOffset,
        'new records are met in their order, and no finished one again',
      )
      this.#advance({ nextOffset: offset + 1 })
      if (key !== 0 && this.#table.isKeyBusy(key)) {
        this.#table.set(offset, NEW_JOB, key)
        return 'blocked'
      }
    }

    const job = this.#locked(from ?? NEW_JOB, grant, now)
    this.#table.set(offset, job, from === undefined ? key : undefined)
    this.#counters.delivered += 1
    const { rate } = this.rules
    if (rate !== null) {
      this.#advance({ allowedAtUs: afterDelivery(rate, this.state.progress.allowedAtUs, now) })
      this.#allowance -= 1
    }
    const limit = suspectLimitOf(job, this.rules)
    if (limit !== null) grant.suspects = together(grant.suspects, { count: 1, limit })
    return job
  }

  #locked(from: Job, grant: Grant, now: number): AcquiredJob {
    if (grant.made?.from === from) return grant.made.job
    assert(from.state === 'available', 'only an available job is acquired')
    assert(from.deliveryCount < this.rules.deliveriesMax, 'an available job has an attempt left')
    if (grant.lock === 0) {
      grant.lock = this.state.progress.locks + 1
      this.#advance({ locks: grant.lock })
    }
    const { owner, lock } = grant
    const { cause, reason } = from
    const job = acquiredJob(
      { deliveryCount: from.deliveryCount + 1, lock, firstLock: from.firstLock || lock, cause, reason },
      owner,
      now + owner.lockMs,
    )
    grant.made = { from, job }
    return job
  }

  /**
   * Finishes the offsets from `first` up to `end`, which have no record for the group. `first` is not behind the next new
   * offset. `areDeleted` false: they are markers, or were aborted.
   */
  skip(first: number, end: number, areDeleted: boolean): void {
    const next = this.state.progress.nextOffset
    assert(first <= next, 'no record before a gap is passed over')
    // A holder may still finish its job, and a dead one gets its letter even without the record.
    const gone = this.state
      .offsetsIn(first, end)
      .filter(offset => this.#table.job(offset)!.state === 'available')
    for (const offset of gone) this.#table.set(offset, null)
    const { removed } = this.state.progress
    const stillRemoved = removed.filter(offset => offset >= end)
    if (end > next) this.#advance({ nextOffset: end, removed: stillRemoved })
    if (areDeleted)
      this.#countDeleted(gone.length + Math.max(0, end - next) - (removed.length - stillRemoved.length))
  }

  #countDeleted(count: number): void {
    if (count === 0) return
    this.#advance({ deleted: this.state.progress.deleted + count })
    this.#counters.deleted += count
  }

  #heldBy(isMeant: (owner: LockOwner) => boolean): number[] {
    const held: number[] = []
    for (const offset of this.#table.acquired)
      if (isMeant(this.#table.acquiredAt(offset).owner)) held.push(offset)
    return held
  }

  // The ends of attempts.

  /** Carries out the outcome of a job. The caller has checked that it comes from one who may say so. */
  acknowledge(offset: number, { type }: Outcome, now: number): void {
    const job = this.#table.job(offset)
    assert(job !== undefined && job.state !== 'dead', 'a job that is done or dead takes no acknowledgement')
    if (isFinal(job.cause) && type !== 'renew') return this.#table.set(offset, null)
    switch (type) {
      case 'gap':
        this.#table.set(offset, null)
        return this.#countDeleted(1)
      case 'accept':
        this.#table.set(offset, null)
        this.#counters.accepted += 1
        this.#finished += 1
        return
      case 'reject':
        this.#counters.rejected += 1
        return this.#kill(offset, this.#failed(job, 'rejected'), now)
    }

    assert(job.state === 'acquired', 'only the owner of a lock renews or releases it')
    switch (type) {
      case 'renew':
        return this.#table.set(offset, acquiredJob(job, job.owner, now + job.owner.lockMs))
      case 'giveBack':
        return this.#retry(offset, { ...job, deliveryCount: job.deliveryCount - 1 }, 0, now)
      case 'release': {
        this.#counters.released += 1
        const waitMs = backoffMs(this.rules.backoff, job.deliveryCount, offset)
        return this.#retry(offset, this.#failed(job, 'released'), waitMs, now)
      }
    }
  }

  /** Notes that a share consumer has finished a record, for the status that its job may have. */
  noteEnd(end: ConsumerEnd, offset: number): void {
    this.#table.rememberEnd(end, offset)
  }

  /** Ends an attempt whose owner has fallen silent. */
  #abandon(offset: number, cause: 'lockExpired' | 'sessionEnded', now: number): void {
    const job = this.#table.acquiredAt(offset)
    if (isFinal(job.cause)) this.#table.set(offset, null)
    else this.#retry(offset, this.#failed(job, cause), 0, now)
  }

  #failed({ deliveryCount, lock, firstLock }: History, cause: Cause): History {
    this.#failures += 1
    return { deliveryCount, lock, firstLock, cause, reason: '' }
  }

  #retry(offset: number, job: History, waitMs: number, now: number): void {
    assert(job.deliveryCount >= 0, 'an attempt is taken back only once')
    if (job.deliveryCount >= this.rules.deliveriesMax) this.#kill(offset, job, now)
    else this.#table.set(offset, availableJob(job, waitMs > 0 ? now + waitMs : 0))
  }

  #kill(offset: number, job: History, now: number): void {
    this.#counters.died += 1
    if (this.rules.storesEnds) this.#table.rememberDeath({ offset, lock: job.lock })
    this.#table.set(offset, this.rules.letterTopic === null ? null : deadJob(job, now))
  }

  /** Makes these owners' jobs available at once, and takes back their attempts. Returns their number. */
  giveBack(isMeant: (owner: LockOwner) => boolean, now: number): number {
    const held = this.#heldBy(isMeant)
    for (const offset of held) this.acknowledge(offset, { type: 'giveBack' }, now)
    return held.length
  }

  /** Ends the locks of a member. Their attempts count: its jobs may be what has ended it. */
  endSession(member: string, now: number): void {
    for (const offset of this.#heldBy(owner => owner.isSession && owner.name === member))
      this.#abandon(offset, 'sessionEnded', now)
  }

  /** The time at which {@link expireTimers} may have something to do. */
  get deadline(): number {
    const ofJobs = Math.min(this.#table.firstLockEnd, this.#table.firstDue)
    if (this.#allowance > 0) return ofJobs
    const { rate } = this.rules
    const { heldUntil, allowedAtUs } = this.state.progress
    return Math.min(ofJobs, Math.max(heldUntil, rate === null ? 0 : nextAllowedAt(rate, allowedAtUs)))
  }

  /** Ends the locks and the backoffs that are over. */
  expireTimers(now: number): void {
    const table = this.#table
    table.expireTimers(now)
    this.applyClock(now)
    if (table.firstLockEnd > now) return
    table.firstLockEnd = Number.POSITIVE_INFINITY
    for (const offset of [...table.acquired]) {
      const job = table.acquiredAt(offset)
      if (job.lockExpiresAt > now) table.firstLockEnd = Math.min(table.firstLockEnd, job.lockExpiresAt)
      else {
        this.#counters.expired += 1
        this.#abandon(offset, 'lockExpired', now)
      }
    }
  }

  /** Lets all locks last longer: the clock is about to leap, and their holders do not know it. */
  extendLocks(ms: number): void {
    this.#changeLocks(({ lockExpiresAt }) => lockExpiresAt + ms)
  }

  #changeLocks(endOf: (job: AcquiredJob) => number): void {
    for (const offset of [...this.#table.acquired]) {
      const job = this.#table.acquiredAt(offset)
      const end = endOf(job)
      if (end !== job.lockExpiresAt) this.#table.set(offset, acquiredJob(job, job.owner, end))
    }
  }

  // For a queue that takes over from its share group.

  /** True if the job at this offset of the log will not run again. */
  isFinished(offset: number): boolean {
    const { progress, jobs } = this.state
    if (offset >= progress.nextOffset) return progress.removed.includes(offset)
    const job = jobs.get(offset)
    return job === undefined || job.state === 'dead' || isFinal(job.cause)
  }

  /** Drops the jobs before `end` that are in a backoff; or else those that no worker holds and no backoff keeps, the unmet ones too. Returns how many it had met. */
  drop(which: 'waiting' | 'available', end: number, now: number): number {
    this.expireTimers(now)
    const { size } = this.state.jobs
    for (const [offset, job] of [...this.state.jobs])
      if (offset < end && job.state === 'available' && job.dueAt > now === (which === 'waiting'))
        this.#table.set(offset, null)
    if (which === 'available') this.skip(this.state.progress.nextOffset, end, false)
    return size - this.state.jobs.size
  }

  // Dead jobs.

  /** Finishes a dead job: its letter is written. */
  archive(offset: number): void {
    if (this.dead.has(offset)) this.#table.set(offset, null)
  }
}
