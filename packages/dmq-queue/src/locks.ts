import { clearTimeout, setTimeout } from 'node:timers'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import type { QueueError } from './errors.ts'
import { ANSWER_MS, ANSWER_MS_MIN, mayRetry, type Nodes, queueErrorOf } from './nodes.ts'

const REPEAT_MS = 100

/** Times are those of `performance.now()`. */
type Lock = {
  readonly receipt: string
  readonly lockMs: number
  readonly onLost: (why: string) => void
  endsAt: number
  /** Infinite while a renewal is under way. */
  renewsAt: number
}

type Parts = {
  readonly nodes: Nodes
  readonly queue: string
  /** Aborts when the worker has ended. */
  readonly signal: AbortSignal
  readonly report: (error: QueueError) => void
}

/** Renews the locks of running jobs when a third of their time is over, and says when one is lost. One timer serves all. */
export class Locks {
  readonly #parts: Parts
  readonly #held = new Set<Lock>()
  #timer: { readonly at: number; readonly timeout: NodeJS.Timeout } | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    parts.signal.addEventListener('abort', () => clearTimeout(this.#timer?.timeout))
  }

  /** Keeps a lock that has just begun. Returns a function that lets go of it. */
  keep(receipt: string, lockMs: number, onLost: Lock['onLost']): () => void {
    const now = performance.now()
    const lock = { receipt, lockMs, onLost, endsAt: now + lockMs, renewsAt: now + lockMs / 3 }
    this.#held.add(lock)
    this.#watch(lock)
    return () => void this.#held.delete(lock)
  }

  #watch({ endsAt, renewsAt }: Lock): void {
    const at = Math.min(endsAt, renewsAt)
    if (this.#timer !== null && this.#timer.at <= at) return
    clearTimeout(this.#timer?.timeout)
    this.#timer = { at, timeout: setTimeout(() => this.#look(), Math.max(1, at - performance.now())) }
  }

  #look(): void {
    this.#timer = null
    const now = performance.now()
    const due: Lock[] = []
    for (const lock of this.#held) {
      if (lock.endsAt <= now)
        this.#lose(
          lock,
          `it was not renewed for ${lock.lockMs} ms: the event loop was blocked, or no node answered`,
        )
      // Those that are nearly due come along, so that jobs of different ages share their requests.
      else if (lock.renewsAt <= now + lock.lockMs / 12) due.push(lock)
    }
    for (const lock of due) lock.renewsAt = Number.POSITIVE_INFINITY
    for (const lock of this.#held) this.#watch(lock)
    while (due.length > 0) void this.#renew(due.splice(0, JOBS_MAX), now)
  }

  #lose(lock: Lock, why: string): void {
    if (this.#held.delete(lock)) lock.onLost(why)
  }

  async #renew(locks: readonly Lock[], now: number): Promise<void> {
    const { nodes, queue, signal, report } = this.#parts
    const renew = locks.map(({ receipt }) => receipt)
    const request = requestOf(routes.acknowledgeJobs, { params: { groupId: queue }, body: { renew } })
    // A silent node must leave time to ask another.
    const answerMs = Math.round(Math.min(ANSWER_MS, Math.max(ANSWER_MS_MIN, locks[0]!.lockMs / 4)))
    try {
      const { body } = await nodes.askAboutJobs(request, { answerMs, signal })
      const lost = new Set(body.lost)
      const undecided = new Set(body.undecided)
      for (const lock of locks) {
        if (lost.has(lock.receipt))
          this.#lose(lock, 'it has expired, or the job was removed, or the queue was purged')
        else if (undecided.has(lock.receipt)) lock.renewsAt = performance.now() + REPEAT_MS
        else {
          lock.endsAt = now + lock.lockMs
          lock.renewsAt = now + lock.lockMs / 3
        }
      }
    } catch (error) {
      if (mayRetry(error)) for (const lock of locks) lock.renewsAt = performance.now() + REPEAT_MS
      else {
        report(queueErrorOf(error))
        for (const lock of locks) lock.renewsAt = now + lock.lockMs / 3
      }
    }
    for (const lock of locks) if (this.#held.has(lock)) this.#watch(lock)
  }
}
