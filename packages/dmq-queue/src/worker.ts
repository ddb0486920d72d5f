import { AsyncResource } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { hostname } from 'node:os'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { printable } from 'dmq-wire/base/printable'
import { exactTextOf } from 'dmq-wire/rest/exact-text'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { Acknowledger } from './acknowledger.ts'
import { Attempt, type AttemptParts } from './attempt.ts'
import { Batch, type Outcome } from './batch.ts'
import { checked } from './checks.ts'
import { QueueError } from './errors.ts'
import type { JobCalls } from './jobs/job-calls.ts'
import { Locks } from './locks.ts'
import { mayRetry, type Nodes } from './nodes.ts'
import { Poller } from './poller.ts'
import type { JobQueue } from './queue.ts'
import { messageOf, reasonOf } from './reasons.ts'
import type { BatchHandler, Handler, Job, StopOptions, Worker, WorkerStatus, WorkOptions } from './types.ts'
import type { Verdict } from './verdicts.ts'

/** It leaves time for the last acknowledgements within the 30 s that Kubernetes grants a pod. */
const GRACE_MS = 25_000
const NAME_LENGTH = 80

type Source<Value> = Pick<JobQueue<Value>, 'name' | 'topic' | 'parse' | 'codec'>

export type Batching<Value> = {
  readonly handler: BatchHandler<Value>
  readonly size: number
  readonly waitMs: number
}

type Parts<Value> = {
  readonly nodes: Nodes
  /** The most urgent first. */
  readonly queues: readonly Source<Value>[]
  /** Batches are of one queue. */
  readonly handler: Handler<Value> | Batching<Value>
  readonly callsOf: (queue: string) => JobCalls
}

/** What a worker has for each of its queues. `prefetched`: jobs that wait for a slot, in the order in which they came. */
type Lane<Value> = Omit<Source<Value>, 'parse' | 'codec'> & {
  readonly acknowledger: Acknowledger
  readonly attemptParts: AttemptParts<Value>
  readonly prefetched: Set<Attempt<Value>>
}

/** Keeps the slots of a worker filled with jobs. Whatever happens calls `#changed`, and `#step` decides what comes next. */
export class QueueWorker<Value> implements Worker {
  readonly #nodes: Nodes
  readonly #lanes: readonly Lane<Value>[]
  readonly #name: string
  #concurrency: number
  readonly #prefetch: number
  readonly #onError: NonNullable<WorkOptions<Value>['onError']>
  readonly #poller: Poller
  /** Each with its batch, if the worker has those. */
  readonly #running = new Map<Attempt<Value>, Batch<Value> | null>()
  /** Without batches, each job takes a slot. With them, each batch does. */
  readonly #handler: Parts<Value>['handler']
  #batches = 0
  /** Set while jobs wait for a batch to fill. */
  #gathering: { readonly timer: NodeJS.Timeout | undefined; isOver: boolean } | null = null
  /** The asynchronous context of the caller of `work`. */
  readonly #context = new AsyncResource('dmq.worker')
  /** Ends all requests and timers. */
  readonly #giveUp = new AbortController()
  readonly #stopped = Promise.withResolvers<void>()
  readonly #stopTimers: NodeJS.Timeout[] = []
  #phase: 'working' | 'stopping' | 'leaving' = 'working'
  /** Null: it is not paused. It resolves when no job runs. */
  #pause: PromiseWithResolvers<void> | null = null
  #isStepDue = false
  #isReceiving = false
  #isFilling = false

  constructor({ nodes, queues, handler, callsOf }: Parts<Value>, options: WorkOptions<Value>) {
    const {
      concurrency = 1,
      prefetch = 0,
      name = `${hostname()}-${process.pid}`,
      timeoutMs,
      lockMs,
      onError,
    } = options
    this.#nodes = nodes
    this.#handler = handler
    // `leave` and repeats go by the name, so no two workers may share one.
    this.#name = `${name.slice(0, NAME_LENGTH)}-${randomUUID().slice(0, 8)}`
    this.#concurrency = concurrency
    this.#prefetch = prefetch
    this.#onError = onError ?? ((error, job) => this.#print(error, job))

    const { signal } = this.#giveUp
    setMaxListeners(0, signal)
    const report = (error: unknown, job?: Job<Value>): void => this.#report(error, job)
    const common = { nodes, signal, report, changed: () => this.#changed() }
    this.#lanes = queues.map(({ name: queue, topic, parse, codec }) => {
      const ended = (attempt: Attempt<Value>, verdict: Verdict): void => this.#ended(lane, attempt, verdict)
      const lane: Lane<Value> = {
        name: queue,
        topic,
        acknowledger: new Acknowledger({ ...common, queue }),
        attemptParts: {
          queue,
          parse,
          codec,
          timeoutMs,
          locks: new Locks({ ...common, queue }),
          calls: callsOf(queue),
          report,
          ended,
        },
        prefetched: new Set(),
      }
      return lane
    })
    this.#poller = new Poller({ ...common, queues: this.#lanes, worker: this.#name, lockMs })

    this.#stopWith(options.signal)
    this.#changed()
  }

  /** Resolves when the worker has stopped. */
  get stopped(): Promise<void> {
    return this.#stopped.promise
  }

  status(): WorkerStatus {
    const { hasAnswered, trouble } = this.#poller
    const state = this.#giveUp.signal.aborted ? 'stopped' : this.#phase === 'working' ? 'working' : 'stopping'
    const isConnected = state !== 'stopped' && hasAnswered && trouble === null
    return {
      state,
      isConnected,
      error: trouble,
      running: this.#running.size,
      concurrency: this.#concurrency,
      isPaused: this.#pause !== null,
    }
  }

  get concurrency(): number {
    return this.#concurrency
  }

  set concurrency(concurrency: number) {
    this.#concurrency = checked('work', { concurrency: concurrency ?? null }).concurrency
    this.#fill()
    this.#changed()
  }

  /** The most jobs that it holds, running or prefetched. */
  get #capacity(): number {
    return this.#concurrency * (typeof this.#handler === 'function' ? 1 : this.#handler.size) + this.#prefetch
  }

  get #takesJobs(): boolean {
    return this.#phase === 'working' && this.#pause === null
  }

  pause(): Promise<void> {
    this.#pause ??= Promise.withResolvers<void>()
    this.#fill()
    this.#changed()
    return Promise.race([this.#pause.promise, this.stopped])
  }

  resume(): void {
    this.#pause?.resolve()
    this.#pause = null
    this.#changed()
  }

  #sum(countOf: (lane: Lane<Value>) => number): number {
    return this.#lanes.reduce((sum, lane) => sum + countOf(lane), 0)
  }

  #stopWith(signal: AbortSignal | undefined): void {
    const stop = (): void => void this.stop()
    if (signal?.aborted) return stop()
    signal?.addEventListener('abort', stop)
    void this.stopped.then(() => signal?.removeEventListener('abort', stop))
  }

  /** All handlers that end in one turn of the event loop share a request. */
  #changed(): void {
    if (this.#isStepDue) return
    this.#isStepDue = true
    setImmediate(() => {
      this.#isStepDue = false
      this.#step()
    })
  }

  #step(): void {
    if (this.#phase === 'leaving') return
    const unconfirmed = this.#sum(({ acknowledger }) => acknowledger.unconfirmed)
    const undecided = this.#sum(({ acknowledger }) => acknowledger.undecided)
    const free = this.#capacity - this.#running.size - this.#sum(({ prefetched }) => prefetched.size)
    // While outcomes do not get through, more jobs would only be more that run twice. One absent partition is no reason to stop.
    const isStuck = unconfirmed - undecided > 2 * this.#capacity || undecided > JOBS_MAX + 2 * this.#capacity
    const awaitsOutcome = this.#lanes.some(({ acknowledger }) => acknowledger.hasApart)
    const mayReceive = this.#takesJobs && free > 0 && !isStuck && !awaitsOutcome
    if (mayReceive && !this.#isReceiving) void this.#receive(Math.min(free, JOBS_MAX))
    // While a prompt request is open, outcomes wait for the next one: they then share its commit.
    if (this.#poller.state !== 'prompt') for (const { acknowledger } of this.#lanes) acknowledger.flush()
    if (this.#running.size === 0) this.#pause?.resolve()
    if (this.#phase === 'stopping' && this.#running.size + unconfirmed === 0 && !this.#isReceiving)
      void this.#leave()
  }

  async #receive(max: number): Promise<void> {
    this.#isReceiving = true
    for (const [i, records] of (await this.#poller.receive(max)).entries()) {
      const { prefetched, attemptParts } = this.#lanes[i]!
      for (const record of records) prefetched.add(new Attempt(record, attemptParts))
    }
    this.#isReceiving = false
    this.#fill()
    this.#changed()
  }

  /** Gives the free slots to the most urgent jobs. A worker that stops or pauses gives all back that have not begun. */
  #fill(): void {
    // An attempt may end before `run` returns.
    if (this.#isFilling) return
    this.#isFilling = true
    const handler = this.#handler
    for (const { prefetched } of this.#lanes) {
      if (typeof handler !== 'function') this.#beginBatches(prefetched, handler)
      else
        for (const attempt of prefetched) {
          if (this.#running.size >= this.#concurrency || !this.#takesJobs) break
          prefetched.delete(attempt)
          this.#running.set(attempt, null)
          this.#begin(attempt, handler)
        }
    }
    // A handler that has just begun may have paused its worker.
    if (!this.#takesJobs)
      for (const { prefetched } of this.#lanes) for (const attempt of prefetched) attempt.giveBack()
    if (this.#gathering !== null && this.#lanes[0]!.prefetched.size === 0) {
      clearTimeout(this.#gathering.timer)
      this.#gathering = null
    }
    this.#isFilling = false
  }

  #beginBatches(prefetched: Set<Attempt<Value>>, { handler, size, waitMs }: Batching<Value>): void {
    if (prefetched.size > 0) this.#gathering ??= this.#gather(waitMs)
    while (
      this.#batches < this.#concurrency &&
      this.#takesJobs &&
      prefetched.size >= (this.#gathering?.isOver ? 1 : size)
    ) {
      const attempts = prefetched.values().take(size).toArray()
      const batch = new Batch(attempts, handler)
      this.#batches += 1
      for (const attempt of attempts) {
        prefetched.delete(attempt)
        this.#running.set(attempt, batch)
      }
      for (const attempt of attempts)
        this.#begin(
          attempt,
          job => batch.join(attempt, job),
          () => batch.outcomeOf(attempt),
        )
    }
  }

  #gather(waitMs: number): { readonly timer: NodeJS.Timeout | undefined; isOver: boolean } {
    const end = (): void => {
      this.#gathering!.isOver = true
      this.#fill()
    }
    return { timer: waitMs === 0 ? undefined : setTimeout(end, waitMs), isOver: waitMs === 0 }
  }

  #begin(attempt: Attempt<Value>, handler: Handler<Value>, earlyOutcome?: () => Outcome | undefined): void {
    // This code runs in the context of the job that ended last. No store of an AsyncLocalStorage may pass from there to the next.
    this.#context
      .runInAsyncScope(() => new AsyncResource('dmq.job'))
      .runInAsyncScope(() => void attempt.run(() => this.#takesJobs, handler, earlyOutcome))
  }

  #ended({ acknowledger, prefetched }: Lane<Value>, attempt: Attempt<Value>, verdict: Verdict): void {
    const batch = this.#running.get(attempt)
    const hasBegun = this.#running.delete(attempt)
    batch?.leave(attempt)
    if (batch?.isEmpty) this.#batches -= 1
    prefetched.delete(attempt)
    const onLost = (): void => {
      if (hasBegun) attempt.lose('when its outcome arrived, the job was dead, purged, or with another worker')
    }
    const { receipt, status } = attempt.record
    acknowledger.add({
      receipt,
      verdict,
      isChild: status.parent !== undefined,
      onLost,
      onRefused: reason => attempt.refused(reason),
    })
    if (verdict.type === 'release' && (verdict.holdsQueue || verdict.holdsKey)) {
      const key = exactTextOf(attempt.record.key)
      const held = [...prefetched].filter(
        ({ record }) => verdict.holdsQueue || exactTextOf(record.key) === key,
      )
      // All leave first, since the end of each fills the free slot.
      for (const other of held) prefetched.delete(other)
      for (const other of held) other.giveBack()
    }
    this.#fill()
    this.#changed()
  }

  async stop(options: StopOptions = {}): Promise<void> {
    // `process.once('SIGTERM', worker.stop.bind(worker))` passes the name of the signal, which is no mistake.
    const { graceMs = GRACE_MS } =
      typeof options === 'string' && /^SIG/.test(options) ? {} : checked('stop', options)
    if (this.#giveUp.signal.aborted) return this.stopped
    if (this.#phase === 'working') this.#phase = 'stopping'
    this.#poller.stop()
    this.#fill()
    this.#stopTimers.push(setTimeout(() => this.#endGrace(), graceMs))
    this.#changed()
    return this.stopped
  }

  #endGrace(): void {
    this.#stopTimers.push(setTimeout(() => this.#end(), this.#nodes.timeoutMs))
    this.#poller.hangUp()
    for (const attempt of this.#running.keys()) attempt.giveBack()
  }

  /** Gives back the jobs of a receive whose answer never arrived. Without this they would wait for their locks to end. */
  async #leave(): Promise<void> {
    this.#phase = 'leaving'
    await Promise.all(this.#lanes.map(lane => this.#leaveQueue(lane)))
    this.#end()
  }

  async #leaveQueue({ name: groupId, topic }: Lane<Value>): Promise<void> {
    const { signal } = this.#giveUp
    const request = requestOf(routes.acknowledgeJobs, {
      params: { groupId },
      body: { leave: { worker: this.#name, topic } },
    })
    for (let failures = 1; !signal.aborted; failures++) {
      const isRepeatable = await this.#nodes.ask(request, { signal }).then(() => false, mayRetry)
      if (!isRepeatable || this.#nodes.hasTriedAll(failures)) break
    }
  }

  #end(): void {
    if (this.#giveUp.signal.aborted) return
    this.#phase = 'leaving'
    this.#giveUp.abort()
    for (const timer of this.#stopTimers) clearTimeout(timer)
    const unconfirmed = this.#sum(({ acknowledger }) => acknowledger.unconfirmed)
    const message = `the worker has stopped, and no node has confirmed the outcomes of ${unconfirmed} jobs; they may run again`
    if (unconfirmed > 0) this.#report(new QueueError('UNREACHABLE', message))
    this.#stopped.resolve()
  }

  #report(error: unknown, job?: Job<Value>): void {
    const own = (fault: unknown): void => this.#print(`onError has failed: ${reasonOf(fault)}`, job)
    try {
      Promise.resolve(this.#onError(error, job)).catch(own)
    } catch (fault) {
      own(fault)
    }
  }

  #print(error: unknown, job?: Job<Value>): void {
    const which = job === undefined ? '' : `, job ${job.id}, attempt ${job.attempt}`
    const text = error instanceof QueueError ? messageOf(error) : reasonOf(error)
    console.error(
      printable(
        `dmq/queue: ${job?.queue ?? this.#lanes.map(({ name }) => name).join(', ')}${which}: ${text}`,
      ),
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
