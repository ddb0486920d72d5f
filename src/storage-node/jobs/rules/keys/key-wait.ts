// How long the backlog of a key has waited for workers, and not for a limit.

/** Workers come a moment after a limit lets a job begin. That is forgiven up to this part of the time for which the limit has held. */
const GRACE = { part: 0.25, msMax: 1_000 }
/** A key that has run at its limit for so long lacks no workers any more, whatever it has lost before. */
const AT_LIMIT = { ms: 60_000, starts: 10 }

export class KeyWait {
  /** False: no limit has held this backlog, so the age of its jobs says it all. */
  wasHeld = false
  /** When the key last finished a job or began one that it had not tried before, or else when its backlog began. */
  movedAt: number
  #lostMs = 0
  #graceMs = 0
  #countedAt: number
  #heldUntil = 0
  /** Of the newest job that has begun. */
  #lastPriority = 0
  #lastSequence = 0
  #atLimitMs = 0
  #startsAtLimit = 0

  constructor(now: number) {
    this.movedAt = this.#countedAt = now
  }

  lostMsAt(now: number): number {
    const ms = Math.max(0, now - this.#countedAt)
    const heldMs = Math.min(ms, Math.max(0, this.#heldUntil - this.#countedAt))
    const graceMs = Math.min(GRACE.msMax, this.#graceMs + GRACE.part * heldMs) - (ms - heldMs)
    this.#countedAt = now
    this.#graceMs = Math.max(0, graceMs)
    this.#atLimitMs += ms
    if (graceMs < 0) {
      this.#lostMs -= graceMs
      this.#atLimitMs = this.#startsAtLimit = 0
    } else if (this.#atLimitMs >= AT_LIMIT.ms && this.#startsAtLimit >= AT_LIMIT.starts) this.#lostMs = 0
    return this.#lostMs
  }

  /** Notes until when a limit holds the key, unless something changes. */
  holdUntil(until: number, now: number): void {
    if (until === this.#heldUntil) return
    this.lostMsAt(now)
    this.#heldUntil = until
    this.wasHeld ||= until > now
  }

  /** A job that comes again has its old sequence number, or a negative one. Several may come again and again, if they run at once. */
  firstJobLeft(priority: number, sequence: number, now: number): void {
    this.#startsAtLimit += 1
    if (sequence < 0 || (priority === this.#lastPriority && sequence <= this.#lastSequence)) return
    this.#lastPriority = priority
    this.#lastSequence = sequence
    this.movedAt = now
  }
}
