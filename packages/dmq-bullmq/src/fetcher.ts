import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { WorkerOptions } from 'bullmq'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import type { RateWindow } from 'dmq-wire/rest/take-schemas'
import { workerText } from './job-json.ts'
import type { Link } from './link.ts'

/** A short wait, because a node that has gone silent is noticed only after it. */
const WAIT_MS = 5_000
/** A worker with free slots takes its jobs within a turn. One that has not by now is slow, was paused, or has fewer slots. */
const SPARE_MS = 50
const LOCK_MS = { min: 1_000, usual: 30_000, max: 12 * 3_600_000 }
const TOKEN_OF_LOOP = /^([0-9a-f-]{36}):\d+$/

type LockedJob = Pick<ReceivedJob, 'receipt' | 'lockMs' | 'key' | 'value' | 'status' | 'resultBytesMax'>
/** `heldMs`: no job may begin for so long. */
export type Fetched = { readonly job: LockedJob | null; readonly heldMs: number }

/** Returns the id of the worker whose own loop has made a token. Null: a program has, which fetches its jobs by hand. */
export function ownerOf(token: string): string | null {
  return TOKEN_OF_LOOP.exec(token)?.[1] ?? null
}

/**
 * Receives jobs for one worker. BullMQ asks for one at a time, and waits without taking any. DMQ hands out many at once, and a wait
 * ends with locked jobs. So those are kept here for the calls that follow.
 */
export class Fetcher {
  readonly lockMs: number
  readonly #link: Link
  readonly #options: Partial<WorkerOptions>
  readonly #running: () => number
  #worker: string | null = null
  /** The most jobs that the worker is thought to run at a time. */
  #slots = 1
  #requests = 0
  readonly #spare: LockedJob[] = []
  #spareTimer: NodeJS.Timeout | undefined
  readonly #asking: PromiseWithResolvers<Fetched>[] = []
  #serving: Promise<void> | null = null
  #wait: { readonly hangUp: AbortController; readonly ended: Promise<unknown> } | null = null
  #interrupts = 0
  #heldMs = 0
  /** True: a response with jobs may have been lost. */
  #isInDoubt = false
  /** True: one of those who ask has just ended a job. */
  #isBesideEnd = false
  /** BullMQ asks for a job after each wait. If that has found none, its loop may as well wait again at once. */
  #hasWaitedInVain = false

  /** `running`: how many jobs the worker has that have not ended. */
  constructor(link: Link, options: Partial<WorkerOptions>, running: () => number) {
    this.#link = link
    this.#options = options
    this.#running = running
    this.lockMs = Math.ceil(
      Math.min(LOCK_MS.max, Math.max(LOCK_MS.min, options.lockDuration ?? LOCK_MS.usual)),
    )
  }

  /** `isBeside`: the job takes the slot of one that is still counted as running. */
  next(token: string, isBeside = false): Promise<Fetched> {
    if (this.#worker === null) {
      const owner = ownerOf(token)
      this.#worker = workerText(this.#options.name, owner ?? randomUUID())
      if (owner !== null) this.#slots = this.#options.concurrency ?? 1
    }
    if (!isBeside) this.#noteFreeSlot(token)
    const job = this.#spare.shift() ?? null
    // While a wait is open, it gets the next job.
    const waitsAgain = this.#hasWaitedInVain && ownerOf(token) !== null
    this.#hasWaitedInVain = false
    if (job !== null || this.#heldMs > 0 || this.#wait !== null || waitsAgain)
      return Promise.resolve({ job, heldMs: job === null ? this.#takeHeldMs() : 0 })
    const asking = Promise.withResolvers<Fetched>()
    this.#asking.push(asking)
    this.#isBesideEnd ||= isBeside
    this.#serving ??= this.#serve()
    return asking.promise
  }

  /**
   * A worker that asks while it seems full has more slots: it was only slow or paused, or its concurrency was raised. BullMQ begins no
   * job and renews no lock until it has filled them all, so it must not get them one by one. A guess that is too high falls again.
   */
  #noteFreeSlot(token: string): void {
    const running = this.#running()
    if (running >= this.#slots && ownerOf(token) !== null)
      this.#slots = Math.max(this.#options.concurrency ?? 1, 2 * running)
  }

  #takeHeldMs(): number {
    const heldMs = this.#heldMs
    this.#heldMs = 0
    return heldMs
  }

  /** For a job that was fetched for a call which has then failed. */
  keep(...jobs: readonly LockedJob[]): void {
    this.#spare.push(...jobs)
    if (this.#spare.length === 0) return
    this.#spareTimer ??= setTimeout(() => void this.#giveBackIfStale(this.#spare[0]), SPARE_MS)
  }

  async #giveBackIfStale(first: LockedJob | undefined): Promise<void> {
    // The timer may be late because the process was busy, and the worker about to go on.
    await nextTurn()
    this.#spareTimer = undefined
    if (first === undefined || first !== this.#spare[0]) return this.keep()
    this.#slots = Math.max(1, this.#running())
    await this.#giveBack()
  }

  /** If that fails, their locks end by themselves. */
  async #giveBack(): Promise<void> {
    const giveBack = async ({ status, receipt }: LockedJob): Promise<void> => {
      const end = { id: status.id, lock: status.lock!, outcome: 'postponed', wasUnseen: true } as const
      const { error } = await this.#link.tryChange('work', { end })
      if (error?.code === 'UNKNOWN_JOB') await this.#link.giveBackRemoved(receipt)
    }
    await Promise.allSettled(this.#spare.splice(0).map(giveBack))
  }

  async #serve(): Promise<void> {
    if (!this.#isBesideEnd) await nextTurn()
    // The next jobs come in the request that ends the last ones.
    while (this.#asking.length > 0)
      await (this.#isBesideEnd
        ? this.#link.calls.sender.withNextWrite(() => this.#serveSome(true))
        : this.#serveSome(false))
    this.#serving = null
  }

  async #serveSome(takes: boolean): Promise<void> {
    const asking = this.#asking.splice(0, JOBS_MAX)
    this.#isBesideEnd = false
    try {
      if (!takes || !(await this.#take(asking.length))) await this.#receive(asking.length, 0)
      const heldMs = this.#takeHeldMs()
      for (const { resolve } of asking)
        resolve(this.#spare.length > 0 ? { job: this.#spare.shift()!, heldMs: 0 } : { job: null, heldMs })
      while (this.#spare.length > 0 && this.#asking.length > 0)
        this.#asking.shift()!.resolve({ job: this.#spare.shift()!, heldMs: 0 })
    } catch (error) {
      for (const { reject } of asking) reject(error)
    }
  }

  /** Resolves with false if the change was refused. A request for jobs then tells why. */
  async #take(wanted: number): Promise<boolean> {
    const link = this.#link
    const take = {
      worker: this.#worker!,
      request: (this.#requests++).toString(36),
      max: this.#maxFor(wanted),
      lockMs: this.lockMs,
      window: windowOf(this.#options),
    }
    // It waits as long as the ends beside it do. Given up earlier, it would lock jobs that nobody gets.
    const { taken } = await link.tryChange('work', { take }).catch(error => {
      this.#isInDoubt = true
      throw error
    })
    if (taken === undefined) return false
    this.#heldMs = taken.heldMs
    this.keep(
      ...taken.jobs.map(({ receipt, lockMs, key, value, status }) => ({
        receipt,
        lockMs,
        key,
        value,
        status,
        resultBytesMax: taken.resultBytesMax,
      })),
    )
    return true
  }

  #maxFor(wanted: number): number {
    return Math.min(JOBS_MAX, Math.max(wanted, Math.floor(this.#slots) - this.#running()))
  }

  /** Resolves with whether there is a job, or word of a rate limit. */
  async wait(ms: number): Promise<boolean> {
    const interrupts = this.#interrupts
    await this.#serving
    // An interrupt that has come meanwhile has found no wait to end, and its close would wait for this one.
    if (this.#spare.length === 0 && this.#wait === null && interrupts === this.#interrupts) {
      const hangUp = new AbortController()
      const waitMs = Math.ceil(Math.min(ms, WAIT_MS, this.#link.nodes.timeoutMs / 3))
      const ended = this.#receive(1, waitMs, hangUp.signal).finally(() => {
        this.#wait = null
      })
      this.#wait = { hangUp, ended: ended.catch(() => {}) }
      await ended.catch(error => (hangUp.signal.aborted ? undefined : Promise.reject(error)))
      this.#hasWaitedInVain = !hangUp.signal.aborted && this.#spare.length === 0
    }
    return this.#spare.length > 0 || this.#heldMs > 0
  }

  async #receive(wanted: number, waitMs: number, signal?: AbortSignal): Promise<void> {
    const link = this.#link
    this.#worker ??= workerText(this.#options.name, randomUUID())
    const max = this.#maxFor(wanted)
    const requestId = (this.#requests++).toString(36)
    const body = {
      worker: this.#worker,
      requestId,
      max,
      waitMs,
      lockMs: this.lockMs,
      window: windowOf(this.#options),
    }
    const request = requestOf(routes.receiveJobs, { params: link.params, body })
    const { records, heldMs = 0 } = await link
      .ask('work', request, waitMs + link.nodes.answerMs, signal)
      .catch(error => {
        this.#isInDoubt = true
        throw error
      })
    // An add and the lock of its job share a commit, so their responses come together. As on Redis, the add must resolve first.
    if (records.length > 0) await nextTurn()
    this.#heldMs = heldMs
    this.keep(...records)
  }

  async interrupt(): Promise<void> {
    this.#interrupts += 1
    this.#wait?.hangUp.abort()
    await this.#wait?.ended
  }

  /** Gives back what was received and has not begun. */
  async release(): Promise<void> {
    await this.#serving
    clearTimeout(this.#spareTimer)
    this.#spareTimer = undefined
    await this.#giveBack()
    if (!this.#isInDoubt || this.#running() > 0 || this.#wait !== null) return
    this.#isInDoubt = false
    const request = requestOf(routes.acknowledgeJobs, {
      params: this.#link.params,
      body: { leave: { worker: this.#worker! } },
    })
    await this.#link.nodes.ask(request, { answerMs: this.#link.nodes.answerMs }).catch(() => {})
  }
}

function windowOf({ limiter }: Partial<WorkerOptions>): RateWindow {
  return limiter?.max
    ? { max: Math.max(1, Math.floor(limiter.max)), ms: Math.floor(Math.abs(limiter.duration ?? 0)) }
    : {}
}
