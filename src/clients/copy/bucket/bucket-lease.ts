import { FatalError } from '../../../shared/base/errors.ts'
import type { Bucket } from '../../../shared/io/bucket.ts'
import { type Clock, sleep, type Timer } from '../../../shared/io/clock.ts'

const KEY = 'lock'
const LOOKS = 12

export type LeaseOptions = {
  readonly clock: Clock
  /** Names this run for people. No other run has the same. */
  readonly owner: string
  /** A lock that has not changed for so long is that of a run which is gone. */
  readonly leaseMs: number
  readonly tell: (note: string) => void
}

/**
 * Keeps other writers out of a backup in a bucket. The holder rewrites the object `lock` again and again, each time on the
 * condition that nobody else has. Others only watch whether it changes, so no two clocks are compared.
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
    await this.confirm()
    if (await this.#write(null))
      tell(
        'this server ignores conditional writes. Two runs that begin at the same moment could damage the backup',
      )
  }

  /** Resolves with the ETag of the lock. Throws {@link FatalError} if another run has taken it. */
  async confirm(): Promise<string> {
    const lock = await this.#read()
    if (lock?.owner === this.#options.owner) return lock.etag
    throw this.#heldBy(lock?.owner ?? 'it has ended meanwhile')
  }

  #renewLater(): void {
    if (this.#isReleased) return
    this.#timer = this.#options.clock.timer(this.#options.leaseMs / 4, () => {
      // A renewal may fail: every write that replaces something confirms the lease for itself.
      this.#renewal = this.confirm()
        .then(etag => this.#write(etag))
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
  #write(etag: string | null): Promise<boolean> {
    return this.#bucket.put(KEY, Buffer.from(`${this.#options.owner}\n${++this.#beats}\n`), etag)
  }

  #heldBy(owner: string): FatalError {
    return new FatalError(
      `another dmq copy writes to ${this.#bucket.locate('')} (${owner}). A backup has one writer at a time: run this again when that has ended`,
    )
  }
}
