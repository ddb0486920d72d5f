import { AsyncResource } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { hostname } from 'node:os'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { deferred } from '../../shared/base/deferred.ts'
import { printable } from '../../shared/base/printable.ts'
import { JOBS_MAX } from '../../shared/protocol/rest/job-limits.ts'
import type { ReceivedJob } from '../../shared/protocol/rest/job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { Acknowledger } from './acknowledger.ts'
import { Attempt, type AttemptParts, GIVE_BACK } from './attempt.ts'
import { checked } from './checks.ts'
import { QueueError } from './errors.ts'
import { Intake } from './intake.ts'
import { Locks } from './locks.ts'
import { mayRetry, type Nodes } from './nodes.ts'
import { messageOf, reasonOf } from './reasons.ts'
import type { Handler, Job, QueueOptions, StopOptions, Worker, WorkOptions } from './types.ts'
import type { Verdict } from './verdicts.ts'

/** It leaves time for the last acknowledgements within the 30 s that Kubernetes grants a pod. */
const GRACE_MS = 25_000
const NAME_LENGTH = 80

type Parts<Value> = {
  readonly nodes: Nodes
  readonly queue: string
  readonly topic: string | undefined
  readonly parse: QueueOptions<Value>['parse']
  readonly handler: Handler<Value>
}

/** Keeps the places of a worker filled with jobs. Whatever happens calls `#changed`, and `#step` decides what comes next. */
export class QueueWorker<Value> implements Worker {
  readonly #nodes: Nodes
  readonly #queue: string
  readonly #topic: string | undefined
  readonly #name: string
  readonly #concurrency: number
  readonly #onError: NonNullable<WorkOptions<Value>['onError']>
  readonly #attemptParts: AttemptParts<Value>
  readonly #acknowledger: Acknowledger
  readonly #intake: Intake
  readonly #running = new Set<Attempt<Value>>()
  /** The asynchronous context of the caller of `work`. */
  readonly #context = new AsyncResource('dmq.worker')
  /** Ends all requests and timers. */
  readonly #giveUp = new AbortController()
  readonly #stopped = deferred<void>()
  readonly #stopTimers: NodeJS.Timeout[] = []
  #phase: 'working' | 'stopping' | 'leaving' = 'working'
  #isStepDue = false
  #isReceiving = false

  constructor({ nodes, queue, topic, parse, handler }: Parts<Value>, options: WorkOptions<Value>) {
    const { concurrency = 1, name = `${hostname()}-${process.pid}`, timeoutMs, lockMs, onError } = options
    this.#nodes = nodes
    this.#queue = queue
    this.#topic = topic
    // `leave` and repeats go by the name, so no two workers may share one.
    this.#name = `${name.slice(0, NAME_LENGTH)}-${randomUUID().slice(0, 8)}`
    this.#concurrency = concurrency
    this.#onError = onError ?? ((error, job) => this.#print(error, job))

    const { signal } = this.#giveUp
    setMaxListeners(0, signal)
    const report = (error: unknown, job?: Job<Value>): void => this.#report(error, job)
    const common = { nodes, queue, signal, report, changed: () => this.#changed() }
    this.#acknowledger = new Acknowledger(common)
    this.#intake = new Intake({
      ...common,
      topic,
      worker: this.#name,
      lockMs,
      acknowledger: this.#acknowledger,
    })
    const ended = (attempt: Attempt<Value>, verdict: Verdict): void => this.#ended(attempt, verdict)
    this.#attemptParts = { handler, parse, timeoutMs, locks: new Locks(common), report, ended }

    this.#stopWith(options.signal)
    this.#changed()
  }

  /** Resolves when the worker has stopped. */
  get stopped(): Promise<void> {
    return this.#stopped.promise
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
    const { unconfirmed, undecided } = this.#acknowledger
    const free = this.#concurrency - this.#running.size
    // While outcomes do not get through, more jobs would only be more that run twice. One absent partition is no reason to stop.
    const isStuck =
      unconfirmed - undecided > 2 * this.#concurrency || undecided > JOBS_MAX + 2 * this.#concurrency
    const mayReceive = this.#phase === 'working' && free > 0 && !isStuck
    if (mayReceive && !this.#isReceiving) void this.#receive(Math.min(free, JOBS_MAX))
    // While a prompt request is open, outcomes wait for the next one: they then share its commit.
    if (this.#intake.state !== 'prompt') this.#acknowledger.flush()
    if (this.#phase === 'stopping' && this.#running.size + unconfirmed === 0 && !this.#isReceiving)
      void this.#leave()
  }

  async #receive(max: number): Promise<void> {
    this.#isReceiving = true
    for (const record of await this.#intake.receive(max)) this.#begin(record)
    this.#isReceiving = false
    this.#changed()
  }

  #begin(record: ReceivedJob): void {
    if (this.#phase !== 'working')
      return this.#acknowledger.add({ receipt: record.receipt, verdict: GIVE_BACK, onLost: () => {} })
    // This code runs in the context of the job that ended last. No store of an AsyncLocalStorage may pass from there to the next.
    this.#context
      .runInAsyncScope(() => new AsyncResource('dmq.job'))
      .runInAsyncScope(() => {
        const attempt = new Attempt(record, this.#attemptParts)
        this.#running.add(attempt)
        void attempt.run(() => this.#phase === 'working')
      })
  }

  #ended(attempt: Attempt<Value>, verdict: Verdict): void {
    this.#running.delete(attempt)
    const onLost = (): void =>
      attempt.lose('when its outcome arrived, the job was dead, purged, or with another worker')
    this.#acknowledger.add({ receipt: attempt.record.receipt, verdict, onLost })
    this.#changed()
  }

  async stop(options: StopOptions = {}): Promise<void> {
    // `process.once('SIGTERM', worker.stop.bind(worker))` passes the name of the signal, which is no mistake.
    const { graceMs = GRACE_MS } =
      typeof options === 'string' && /^SIG/.test(options) ? {} : checked('stop', options)
    if (this.#giveUp.signal.aborted) return this.stopped
    if (this.#phase === 'working') this.#phase = 'stopping'
    this.#intake.stop()
    this.#stopTimers.push(setTimeout(() => this.#endGrace(), graceMs))
    this.#changed()
    return this.stopped
  }

  #endGrace(): void {
    this.#stopTimers.push(setTimeout(() => this.#end(), this.#nodes.timeoutMs))
    this.#intake.hangUp()
    for (const attempt of this.#running) attempt.giveBack()
  }

  /** Gives back the jobs of a receive whose answer never arrived. Without this they would wait for their locks to end. */
  async #leave(): Promise<void> {
    this.#phase = 'leaving'
    const { signal } = this.#giveUp
    const body = { leave: { worker: this.#name, topic: this.#topic } }
    const request = requestOf(routes.acknowledgeJobs, { params: { groupId: this.#queue }, body })
    for (let failures = 1; !signal.aborted; failures++) {
      const isRepeatable = await this.#nodes.ask(request, { signal }).then(() => false, mayRetry)
      if (!isRepeatable || this.#nodes.hasTriedAll(failures)) break
    }
    this.#end()
  }

  #end(): void {
    if (this.#giveUp.signal.aborted) return
    this.#phase = 'leaving'
    this.#giveUp.abort()
    for (const timer of this.#stopTimers) clearTimeout(timer)
    const { unconfirmed } = this.#acknowledger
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
    console.error(printable(`dmq/queue: ${this.#queue}${which}: ${text}`))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
