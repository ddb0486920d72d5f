// The children of a job: as they are sent, and as they are read.

import { backoffMs } from 'dmq-wire/base/backoff'
import { FLOW_LIMITS, flowFault } from 'dmq-wire/rest/flow-limits'
import type { ChildrenBody, ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { Change, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { CHILDREN, checked, shown } from '../checks.ts'
import { invalid, QueueError } from '../errors.ts'
import { Reject, Retry } from '../handler-errors.ts'
import { addOf, checkedJob } from '../job-lines.ts'
import { type Codec, parsed } from '../job-value.ts'
import { traceChildren } from '../tracing.ts'
import type { Child, ChildList, NewChild } from '../types.ts'
import { type JobCalls, throughOutages } from './job-calls.ts'

const FULL_MS = { first: 5_000, max: 300_000 }

const PAGE = 500

/** Returns the descendants of a job in the form of the REST API. Throws if one is wrong, or all are too many. */
export function descendantsOf(
  parent: { readonly queue: string; readonly id: string },
  children: Iterable<NewChild>,
  codec: Codec,
): Descendant[] {
  if (!CHILDREN.fits(children))
    throw invalid(`the children are ${shown(children)}; expected ${CHILDREN.expected}`)
  const all: Descendant[] = []
  const formats = new Map([[parent.queue, codec.format]])
  const codecOf = (queue: ChildQueue): Codec => {
    if (typeof queue !== 'string' && queue.codec !== undefined) formats.set(queue.name, queue.codec.format)
    return { ...codec, format: formats.get(nameOf(queue)) ?? 'json' }
  }
  // Level by level, so a flow that contains itself ends at a limit, and not at the end of the stack.
  const families: { readonly children: Iterable<NewChild>; readonly under?: number }[] = [{ children }]
  for (const { children, under } of families)
    for (const child of children) {
      if (all.length > FLOW_LIMITS.jobs) break
      const one = descendantOf(child, under === undefined ? parent.queue : all[under]!.queue, codecOf)
      if (child.children !== undefined) families.push({ children: child.children, under: all.length })
      all.push(under === undefined ? one : { ...one, under })
    }
  const fault = flowFault(parent, all)
  if (fault !== null) throw invalid(fault)
  return all
}

/** A queue of this library tells its format. */
type ChildQueue = string | { readonly name: string; readonly codec?: Codec }

function nameOf(queue: ChildQueue): string {
  return typeof queue === 'string' ? queue : queue.name
}

function descendantOf(
  child: NewChild,
  usualQueue: string,
  codecOf: (queue: ChildQueue) => Codec,
): Descendant {
  if (typeof child !== 'object' || child === null || !('value' in child))
    throw invalid(`a child is ${shown(child)}; expected { queue, value }, with any options of send beside it`)
  const { queue = usualQueue, value, ifFailed, children: _, ...options } = checked('a child', child)
  const job = checkedJob(value, options, codecOf(queue))
  return {
    ...addOf(job),
    queue: nameOf(queue),
    ...(ifFailed && { ifFailed }),
  }
}

/** Nothing is read until it is awaited or iterated. */
export function childListOf<Result>(
  read: (page: Pick<ChildrenBody, 'after' | 'limit'>) => Promise<ChildrenPage>,
): ChildList<Result> {
  async function* each(): AsyncGenerator<Child<Result>> {
    for (let page = await read({ limit: PAGE }); ; page = await read({ limit: PAGE, after: page.next })) {
      for (const { queue, id, state, hasFailed, result, reason } of page.children)
        yield {
          queue,
          id,
          state: state === 'completed' ? state : hasFailed ? 'failed' : 'unfinished',
          result: parsed(result) as Result,
          reason,
        }
      if (page.next === null) return
    }
  }
  async function all(): Promise<Child<Result>[]> {
    const children: Child<Result>[] = []
    for await (const child of each()) children.push(child)
    return children
  }
  // biome-ignore lint/suspicious/noThenProperty: a promise would read all children, also for a caller who wants pages.
  return { [Symbol.asyncIterator]: each, then: (resolve, reject) => all().then(resolve, reject) }
}

/** What a handler does with the children of its job. These calls outlast an outage, until `signal` aborts. */
export class OwnChildren {
  readonly #calls: JobCalls
  readonly #queue: string
  readonly #status: JobStatus
  readonly #codec: Codec
  readonly #abort: AbortController
  /** A job that had none when it began has only those that its handler has added. */
  #mayHaveAny = false

  constructor(
    calls: JobCalls,
    job: { readonly queue: string; readonly status: JobStatus; readonly codec: Codec },
    abort: AbortController,
  ) {
    this.#calls = calls
    this.#queue = job.queue
    this.#status = job.status
    this.#codec = job.codec
    this.#abort = abort
  }

  list<Result>(): ChildList<Result> {
    return childListOf(async page => {
      if (this.#status.children === undefined && !this.#mayHaveAny)
        return { children: [], next: null, total: 0 }
      return throughOutages(() => this.#calls.children({ ...this.#attempt, ...page }), this.#abort.signal)
    })
  }

  async add(children: Iterable<NewChild>): Promise<number> {
    const descendants = this.#descendantsOf(children)
    if (descendants.length === 0) return 0
    this.#mayHaveAny = true
    return (
      await traceChildren(this.#queue, descendants, traced =>
        this.#change({ attach: { ...this.#attempt, descendants: traced } }),
      )
    ).count!
  }

  /** Ends the attempt. */
  async waitFor(children: Iterable<NewChild>): Promise<void> {
    await traceChildren(this.#queue, this.#descendantsOf(children), descendants =>
      this.#change({ end: { ...this.#attempt, outcome: 'waiting', descendants } }),
    )
  }

  get #attempt(): { readonly id: string; readonly lock: number } {
    return { id: this.#status.id, lock: this.#status.lock! }
  }

  #descendantsOf(children: Iterable<NewChild>): Descendant[] {
    return descendantsOf({ queue: this.#queue, id: this.#attempt.id }, children, this.#codec)
  }

  async #change(change: Change): Promise<ChangeResult> {
    const result = await this.#calls.tryChange(change, 'waits', this.#abort.signal)
    if (result.error === undefined) return result
    const cause = new QueueError(result.error.code, result.error.message)
    if (cause.code === 'NO_ROOM_FOR_CHILDREN') throw new Reject(cause.message, { cause })
    const delayMs = backoffMs(FULL_MS, result.count ?? 0)
    // The job is not at fault, and must free its slot for those whose ends make space.
    const isFull = cause.code === 'KAFKA_STORAGE_ERROR' || cause.code === 'SCHEDULE_FULL'
    throw isFull ? new Retry(cause.message, { delayMs, counts: false, cause }) : cause
  }
}
