import { FatalError } from 'dmq-wire/base/errors'
import type { Bucket, Guard } from '../../../shared/io/bucket.ts'
import { type Clock, sleep, type Timer } from '../../../shared/io/clock.ts'
import { LockLost } from '../patience.ts'

const KEY = 'lock'
const LOOKS = 36
const RENEWALS_A_LEASE = 3
/** The share of a lease in which a write that another run has begun arrives, or never will. */
const SETTLING = 1 / 12

export type LeaseOptions = {
  readonly clock: Clock
  /** Names this run for people. No other run has the same. */
  readonly owner: string
  /** A lock that has not changed for this long is that of a run which is gone. */
  readonly leaseMs: number
  readonly tell: (note: string) => void
}

/**
 * Keeps other writers out of a backup in a bucket. The holder rewrites the object `lock` again and again, each time on the
 * condition that nobody else has. Others only watch whether it changes, so no two clocks are compared. Where the server
 * has no conditions, the last of two writes wins: a run that has written the lock waits a little, and looks whether it is still its own.
 */
export class BucketLease {
  readonly #bucket: Bucket
  readonly #options: LeaseOptions
  #beats = 0
  #timer: Timer | undefined
  #renewal: Promise<unknown> = Promise.resolve()
  #isReleased = false

  /** Throws {@link FatalError} if another run holds it. */
  static async acquire(bucket: Bucket, options: LeaseOptions): Promise<BucketLease> {
    const lease = new BucketLease(bucket, options)
    await lease.#take()
    lease.#renewLater()
    return lease
  }

  private constructor(bucket: Bucket, options: LeaseOptions) {
    this.#bucket = bucket
    this.#options = options
  }

  async #take(): Promise<void> {
    const { clock, leaseMs, owner, tell } = this.#options
    const first = await this.#read()
    let seen = first
    if (first !== null && first.owner !== owner) {
      tell(
        `${this.#bucket.locate(KEY)} is held by ${first.owner}. Waiting ${leaseMs / 1_000} s to see whether that run is gone`,
      )
      for (let look = 0; look < LOOKS && seen !== null; look++) {
        await sleep(clock, leaseMs / LOOKS)
        seen = await this.#read()
        if (seen !== null && seen.etag !== first.etag) throw this.#heldBy(seen.owner)
      }
    }

    await this.#write(seen?.etag ?? null)
    if (!(await this.#bucket.hasConditions())) await sleep(clock, leaseMs * SETTLING)
    const lock = await this.#read()
    if (lock?.owner !== owner) throw this.#heldBy(lock?.owner ?? 'it has ended meanwhile')
  }

  /** Resolves with the ETag of the lock. Throws {@link LockLost} if another run has taken it. */
  async confirm(): Promise<string> {
    const lock = await this.#read()
    if (lock?.owner === this.#options.owner) return lock.etag
    throw new LockLost(
      `another dmq copy writes to ${this.#bucket.locate('')} (${lock?.owner ?? 'it has ended meanwhile'}): it has taken the lock while this run could not renew it. Run this again`,
    )
  }

  /** Returns what keeps a write from taking place after the lock is lost. Undefined: the write's own condition does. */
  async guard(): Promise<Guard | undefined> {
    return (await this.#bucket.hasConditions()) ? undefined : () => this.confirm()
  }

  #renewLater(): void {
    if (this.#isReleased) return
    this.#timer = this.#options.clock.timer(this.#options.leaseMs / RENEWALS_A_LEASE, () => {
      // A renewal may fail: every write that replaces something confirms the lease for itself.
      this.#renewal = this.confirm()
        .then(async etag => this.#write(etag, await this.guard()))
        .catch(() => {})
        .then(() => this.#renewLater())
    })
  }

  /** A lock that cannot be removed expires. */
  async release(): Promise<void> {
    this.#isReleased = true
    this.#timer?.cancel()
    await this.#renewal
    await this.confirm()
      .then(() => this.#bucket.remove(KEY))
      .catch(() => {})
  }

  async #read(): Promise<{ readonly owner: string; readonly etag: string } | null> {
    const lock = await this.#bucket.get(KEY)
    return lock && { owner: lock.content.toString('utf8', 0, 500).split('\n')[0]!, etag: lock.etag }
  }

  /** The count makes each content, and so each ETag, a new one. */
  #write(etag: string | null, guard?: Guard): Promise<boolean> {
    return this.#bucket.put(KEY, Buffer.from(`${this.#options.owner}\n${++this.#beats}\n`), etag, guard)
  }

  #heldBy(owner: string): FatalError {
    return new FatalError(
      `another dmq copy writes to ${this.#bucket.locate('')} (${owner}). A backup has one writer at a time: run this again when that has ended`,
    )
  }
}
