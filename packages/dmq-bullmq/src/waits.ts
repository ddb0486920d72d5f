// BullMQ's `waitUntilFinished` reads a job's state once, and then only listens for its event. After a gap that may never come.

import type { EventsAnswer } from 'dmq-wire/rest/job-read-schemas'
import { parsed } from '../../dmq-queue/src/internal.ts'
import { failedReasonOf } from './job-json.ts'
import type { Link } from './link.ts'

/** A purge tells of no single job, so ids can stay behind. With this many, they are looked up without a gap too. */
const SWEEP_FROM = 10_000

/**
 * By the names of their queues. A wait asks the backend of its job, and listens at that of a `QueueEvents`. The two may come from
 * different factories, and from two copies of this package.
 */
const ALL = sharedInProcess()

function sharedInProcess(): Map<string, Set<Waits>> {
  const shared = globalThis as unknown as Record<symbol, Map<string, Set<Waits>> | undefined>
  const key = Symbol.for('dmq.bullmq.waits')
  shared[key] ??= new Map()
  return shared[key]
}

/** Names and values in turn, as BullMQ reads an event. */
type Entry = unknown[]

/** Tells the readers of a queue's events in this process of a wait. Returns a function that takes that back. */
export function announceWait(queue: string, id: string): () => void {
  const all = [...(ALL.get(queue) ?? [])].map(waits => waits.add(id))
  return () => {
    for (const takeBack of all) takeBack()
  }
}

/** The jobs whose ends may be awaited at one `QueueEvents`. */
export class Waits {
  readonly #link: Link
  readonly #open = new Map<string, Set<object>>()
  /** Those without a status, each with the last write that can have the event of its end: a job need not be kept. */
  readonly #missing = new Map<string, number>()
  #sweepAt = SWEEP_FROM

  constructor(link: Link, closing: AbortSignal) {
    this.#link = link
    const { queue } = link
    if (closing.aborted) return
    const all = ALL.get(queue) ?? new Set()
    ALL.set(queue, all.add(this))
    closing.addEventListener('abort', () => all.delete(this) && all.size === 0 && ALL.delete(queue))
  }

  add(id: string): () => void {
    const wait = {}
    const all = this.#open.get(id) ?? new Set()
    this.#open.set(id, all.add(wait))
    return () => void (all.delete(wait) && all.size === 0 && this.#open.get(id) === all && this.#end(id))
  }

  /** True: only the events that are there already should be read, since waits fail after those. */
  get isCatchingUp(): boolean {
    return this.#missing.size > 0
  }

  /**
   * Resolves with events for the waits that `answer` and those after it would leave open. Each has the name that only the waits of its
   * job listen for, so other listeners get no event twice. If it throws, the same events can be read again.
   */
  async after({ events, next, hasGap }: EventsAnswer, signal: AbortSignal): Promise<Entry[]> {
    const looksUp = hasGap || this.#open.size >= this.#sweepAt
    const outcomes = looksUp ? await this.#lookUp(signal) : []
    const entries: Entry[] = []
    for (const { event, id = '' } of events) if (event === 'completed' || event === 'failed') this.#end(id)
    for (const [id, entry] of outcomes) if (this.#end(id)) entries.push(entry)
    for (const [id, last] of this.#missing)
      if ((events.length === 0 || Number(next) >= last) && this.#end(id))
        entries.push(
          failure(
            id,
            `Missing key for job ${id}: it was removed, or has finished and is no longer kept, and the event of that is lost`,
          ),
        )
    if (looksUp) this.#sweepAt = Math.max(SWEEP_FROM, 2 * this.#open.size)
    return entries
  }

  async #lookUp(signal: AbortSignal): Promise<(readonly [id: string, entry: Entry])[]> {
    const link = this.#link
    const ids = [...this.#open.keys()]
    const statuses = await Promise.all(ids.map(id => link.status(id)))
    const missing = ids.filter((id, i) => statuses[i] === null && !this.#missing.has(id))
    if (missing.length > 0) {
      const { next } = await link.call('manage', () => link.calls.events(undefined, signal))
      for (const id of missing) if (this.#open.has(id)) this.#missing.set(id, Number(next))
    }
    return statuses.flatMap(status => {
      if (status?.state !== 'completed' && status?.state !== 'failed') return []
      const { id, state, result } = status
      const entry =
        state === 'failed'
          ? failure(id, failedReasonOf(status) ?? '')
          : ['event', `completed:${id}`, 'returnvalue', parsed(result ?? 'null', JSON.parse)]
      return [[id, entry] as const]
    })
  }

  /** Returns whether somebody has waited. */
  #end(id: string): boolean {
    this.#missing.delete(id)
    return this.#open.delete(id)
  }
}

function failure(id: string, reason: string): Entry {
  return ['event', `failed:${id}`, 'failedReason', reason]
}
