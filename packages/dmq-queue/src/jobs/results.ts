import { setImmediate as nextTurn } from 'node:timers/promises'
import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { AbortWatch } from '../abort-watch.ts'
import { shown } from '../checks.ts'
import { QueueError } from '../errors.ts'
import { type JobCalls, throughOutages } from './job-calls.ts'

/** A purge tells of no single job, so statuses are read again after this time. */
const RECHECK_MS = 5_000
const ENDS: readonly string[] = ['completed', 'failed', 'removed']

type Waiter = {
  readonly id: string
  /** Of the job that was named, or else of the first that was found. No other job with the id counts. */
  runId?: string | undefined
  /** When that one was added, if it was found by its id while a send could still replace it. */
  replaceableSince?: number | undefined
  /** Since it was replaced: no job that was added before this can have taken its place. */
  replacedSince?: number | undefined
  /** Of a watcher. It hears of each status that is read, and of the end of a job that has none. It also waits for a job that is not sent yet. */
  readonly onSeen?: (seen: JobStatus | JobEvent) => void
  readonly signal: AbortSignal | undefined
  readonly resolve: (json: string | null) => void
  readonly reject: (error: unknown) => void
  /** All that is left of a job that was not to be kept. */
  readonly ends: JobEvent[]
  hasHadStatus?: true
  hasHadGap?: true
}

export type WatchedName = Pick<Waiter, 'id' | 'runId'>

/** Waits for the results of one queue's jobs. All who wait share one request for events, which says when to read a status. */
export class Results {
  readonly #calls: JobCalls
  readonly #waiters = new Map<string, Set<Waiter>>()
  readonly #unchecked = new Set<string>()
  readonly #signals = new AbortWatch<Waiter>((waiter, cause) =>
    this.#end(waiter, new QueueError('ABORTED', 'the signal was aborted; the job goes on', { cause })),
  )
  /** Null: nobody waits. */
  #following: { readonly hangUp: AbortController; cursor: string | undefined } | null = null
  #isChecking = false

  constructor(calls: JobCalls) {
    this.#calls = calls
  }

  /** Resolves with the JSON of the result; null: the handler has returned none. */
  wait(
    job: Pick<Waiter, 'id' | 'runId' | 'onSeen'>,
    signal: AbortSignal | undefined,
  ): Promise<string | null> {
    return new Promise((resolve, reject) => {
      const { id } = job
      const waiter = { ...job, signal, resolve, reject, ends: [] }
      this.#waiters.set(id, (this.#waiters.get(id) ?? new Set()).add(waiter))
      if (this.#following === null) void this.#follow()
      this.#check([id])
      if (signal !== undefined) this.#signals.add(signal, waiter)
    })
  }

  failAll(error: unknown): void {
    for (const waiter of [...this.#waiters.values()].flatMap(all => [...all]))
      this.#end(waiter, error as Error)
  }

  async #follow(): Promise<void> {
    const following = { hangUp: new AbortController(), cursor: undefined as string | undefined }
    const { signal } = following.hangUp
    this.#following = following
    try {
      let checkedAt = Number.NEGATIVE_INFINITY
      while (!signal.aborted) {
        // A cluster that has never answered may have another address.
        const { events, next, hasGap } = await throughOutages(
          () => this.#calls.events(following.cursor, signal),
          following.cursor === undefined ? undefined : signal,
        )
        following.cursor = next
        const changed = new Set<string>()
        for (const event of events)
          for (const waiter of this.#waiters.get(idOf(event)) ?? []) {
            if (isEndOf(waiter, event)) waiter.ends.push(event)
            if (waiter.onSeen !== undefined || ENDS.includes(event.event)) changed.add(waiter.id)
          }
        if (hasGap)
          for (const all of this.#waiters.values()) for (const waiter of all) waiter.hasHadGap = true
        const checksAll = hasGap || performance.now() > checkedAt + RECHECK_MS
        if (checksAll) checkedAt = performance.now()
        this.#check(checksAll ? this.#waiters.keys() : changed)
      }
    } catch (error) {
      if (!signal.aborted) this.failAll(error)
    }
  }

  #check(ids: Iterable<string>): void {
    for (const id of ids) this.#unchecked.add(id)
    if (this.#isChecking) return
    this.#isChecking = true
    void this.#checkAll().catch(error => this.failAll(error))
  }

  /** A status is read only after the cursor is known, so no end falls between the two. */
  async #checkAll(): Promise<void> {
    try {
      for (await nextTurn(); this.#unchecked.size > 0 && this.#following?.cursor !== undefined;) {
        const ids = this.#unchecked.values().take(STATUS_LIMITS.page).toArray()
        const all = ids.map(id => [...(this.#waiters.get(id) ?? [])])
        for (const id of ids) this.#unchecked.delete(id)
        const { jobs } = await throughOutages(
          () => this.#calls.read({ ids, withNamesakes: true, withSuccessors: true }),
          this.#following.hangUp.signal,
        )
        for (const id of ids.slice(jobs.length)) this.#unchecked.add(id)
        const ofOtherRuns: Waiter[] = []
        for (const [i, status] of jobs.entries())
          for (const waiter of all[i]!)
            if (waiter.runId !== undefined && waiter.runId !== status?.runId) ofOtherRuns.push(waiter)
            else if (status !== null && mayBeMeant(waiter, status)) this.#withStatus(waiter, status)
            else void this.#withoutStatus(waiter).catch(error => this.#end(waiter, error))
        await this.#checkRuns(ofOtherRuns)
      }
    } finally {
      this.#isChecking = false
    }
  }

  async #checkRuns(waiters: readonly Waiter[]): Promise<void> {
    for (let next = 0; next < waiters.length && this.#following !== null;) {
      const runIds = waiters.slice(next, next + STATUS_LIMITS.page).map(({ runId }) => runId!)
      const { jobs } = await throughOutages(() => this.#calls.read({ runIds }), this.#following.hangUp.signal)
      for (const status of jobs) {
        const waiter = waiters[next++]!
        waiter.hasHadStatus = true
        if (status !== null) this.#withStatus(waiter, status)
        else if (waiter.replaceableSince !== undefined && endOf(waiter) === undefined) {
          // Neither a replacement nor a purge has an event.
          waiter.replacedSince = waiter.replaceableSince
          waiter.runId = undefined
          this.#check([waiter.id])
        } else void this.#withoutStatus(waiter).catch(error => this.#end(waiter, error))
      }
    }
  }

  #withStatus(waiter: Waiter, status: JobStatus): void {
    const { state, failures } = status
    waiter.hasHadStatus = true
    const isScheduled = state === 'delayed' && status.starts === 0
    if (waiter.runId === undefined || !isScheduled)
      waiter.replaceableSince = isScheduled ? status.addedAt : undefined
    waiter.runId = status.runId
    waiter.onSeen?.(status)
    if (state === 'completed') this.#end(waiter, resultOf(waiter.id, status))
    else if (state === 'failed') this.#end(waiter, failure(waiter.id, failures.at(-1)?.reason))
  }

  async #withoutStatus(waiter: Waiter): Promise<void> {
    const { id } = waiter
    if (waiter.onSeen !== undefined && !waiter.hasHadStatus && endOf(waiter) === undefined) return
    // The event of its end may still be on its way.
    const end = endOf(waiter) ?? (await this.#lateEnd(waiter)) ?? endOf(waiter)
    if (end !== undefined && end.event !== 'removed') waiter.onSeen?.(end)
    if (end?.event === 'completed') return this.#end(waiter, resultOf(id, end))
    if (end?.event === 'failed') return this.#end(waiter, failure(id, end.reason))
    if (end === undefined && waiter.hasHadStatus && waiter.hasHadGap)
      return this.#end(
        waiter,
        new QueueError(
          'JOB_REMOVED',
          `the job ${shown(id)} is gone, and the event of its end is lost: it was removed, or has finished and was not kept, or its cluster was restored to a time before it`,
        ),
      )
    if (end !== undefined || waiter.hasHadStatus)
      return this.#end(
        waiter,
        new QueueError(
          'JOB_REMOVED',
          `the job ${shown(id)} was removed before it had a result, or its cluster was restored to a time before it`,
        ),
      )
    this.#end(
      waiter,
      new QueueError('UNKNOWN_JOB', `no job has the id ${shown(id)}; it may be finished and no longer kept`),
    )
  }

  async #lateEnd(waiter: Waiter): Promise<JobEvent | undefined> {
    let found: JobEvent | undefined
    let after = this.#following?.cursor
    // A busy queue always has further events, and none of those can be meant.
    const last = Number((await this.#calls.events(undefined)).next)
    for (let count = 1; after !== undefined && count > 0 && Number(after) !== last;) {
      const { events, next } = await this.#calls.events(after, undefined, 0)
      found = events.findLast(one => isEndOf(waiter, one)) ?? found
      after = next
      count = Number(next) < last ? events.length : 0
    }
    return found
  }

  #end(waiter: Waiter, outcome: string | null | Error): void {
    const all = this.#waiters.get(waiter.id)
    if (!all?.delete(waiter)) return
    if (all.size === 0) this.#waiters.delete(waiter.id)
    if (waiter.signal !== undefined) this.#signals.delete(waiter.signal, waiter)
    if (typeof outcome === 'string' || outcome === null) waiter.resolve(outcome)
    else waiter.reject(outcome)
    if (this.#waiters.size > 0) return
    this.#unchecked.clear()
    this.#following?.hangUp.abort()
    this.#following = null
  }
}

function mayBeMeant(
  { runId, replacedSince }: Waiter,
  job: { readonly runId?: string; readonly addedAt?: number },
): boolean {
  if (runId !== undefined) return job.runId === runId
  return replacedSince === undefined || (job.addedAt ?? 0) >= replacedSince
}

function isEndOf(waiter: Waiter, event: JobEvent): boolean {
  return ENDS.includes(event.event) && idOf(event) === waiter.id && mayBeMeant(waiter, event)
}

/** An end may have come before the waiter knew which job it means. */
function endOf(waiter: Waiter): JobEvent | undefined {
  return waiter.ends.findLast(end => isEndOf(waiter, end))
}

function idOf({ id = '', givenId = id }: JobEvent): string {
  return givenId
}

function resultOf(
  id: string,
  { result = null, resultError }: JobStatus | JobEvent,
): string | null | QueueError {
  if (resultError === undefined) return result
  return new QueueError(
    'RESULT_NOT_STORED',
    `the job ${shown(id)} has completed, but its result was not stored: ${resultError}`,
  )
}

function failure(id: string, reason = ''): QueueError {
  return new QueueError('JOB_FAILED', `the job ${shown(id)} has failed: ${reason}`)
}
