import { clearTimeout, setTimeout } from 'node:timers'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { exactTextOf } from 'dmq-wire/rest/exact-text'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { bytesOf } from 'dmq-wire/rest/record-line'
import { NAME_HEADER } from 'dmq-wire/rest/status-limits'
import type { Outcome } from './batch.ts'
import { QueueError } from './errors.ts'
import { WaitFor } from './handler-errors.ts'
import { type Codec, textIn, valueIn } from './job-value.ts'
import { OwnChildren } from './jobs/children.ts'
import type { JobCalls } from './jobs/job-calls.ts'
import { type Reporting, Reports, verdictOf } from './jobs/reports.ts'
import { Steps } from './jobs/steps.ts'
import type { Locks } from './locks.ts'
import { messageOf, reasonOf } from './reasons.ts'
import { traceAttempt } from './tracing.ts'
import type { Handler, Job, QueueOptions } from './types.ts'
import { chosenVerdict, type Verdict, withEvents } from './verdicts.ts'

const OWN_HEADERS: readonly string[] = [
  SCHEDULE_HEADERS.id,
  SCHEDULE_HEADERS.runId,
  SCHEDULE_HEADERS.dueAt,
  NAME_HEADER,
]

const GIVE_BACK: Verdict = { type: 'release', counts: false }

export type AttemptParts<Value> = {
  readonly queue: string
  readonly parse: QueueOptions<Value>['parse']
  readonly codec: Codec
  readonly timeoutMs: number | undefined
  readonly locks: Locks
  readonly calls: JobCalls
  readonly report: (error: unknown, job?: Job<Value>) => void
  /** Called once. The slot of the job is free then. */
  readonly ended: (attempt: Attempt<Value>, verdict: Verdict) => void
}

/** One run of a handler, from the delivery of its job to the verdict. */
export class Attempt<Value> {
  readonly record: ReceivedJob
  readonly #parts: AttemptParts<Value>
  readonly #abort = new AbortController()
  readonly #letGo: () => void
  #timeout: NodeJS.Timeout | undefined
  #job: Job<Value> | undefined
  /** What its handler has decided, while its reports are still on their way. */
  #decided: Verdict | null = null
  /** Only once the handler has used them. */
  #steps: Steps | undefined
  #suspension: PromiseWithResolvers<void> | undefined
  /** In a batch, a job may have its outcome before its handler ends. */
  #earlyOutcome: (() => Outcome | undefined) | undefined
  #isLost = false
  #isOver = false

  constructor(record: ReceivedJob, parts: AttemptParts<Value>) {
    this.record = record
    this.#parts = parts
    this.#letGo = parts.locks.keep(record.receipt, record.lockMs, why => this.lose(why))
  }

  /** `mayBegin` is asked after the value is parsed, which may take a while. */
  async run(
    mayBegin: () => boolean,
    handler: Handler<Value>,
    earlyOutcome?: () => Outcome | undefined,
  ): Promise<void> {
    this.#earlyOutcome = earlyOutcome
    const { queue, calls, parse, codec, report, timeoutMs } = this.#parts
    if (timeoutMs !== undefined) this.#timeout = setTimeout(() => this.#timeOut(), timeoutMs)
    let value: Value
    try {
      value = valueIn(this.record.value, codec.format) as Value
    } catch (cause) {
      return this.#refuse({ type: 'reject', reason: messageOf(cause) }, cause)
    }
    try {
      if (parse !== undefined) value = await parse(value)
    } catch (cause) {
      // In a deploy an old worker meets the new form of a value, and the next attempt may meet a new worker.
      return this.#refuse(chosenVerdict(cause) ?? { type: 'release', reason: messageOf(cause) }, cause)
    }
    if (this.#isOver || this.#isLost || !mayBegin()) return void this.#end(GIVE_BACK)

    const { status } = this.record
    const reportOwn = (error: unknown): void => report(error, this.#job)
    const reports = new Reports(this.#parts, status, reportOwn)
    const children = new OwnChildren(calls, { queue, status, codec }, this.#abort)
    const steps = (): Steps => {
      this.#steps ??= new Steps(this.record, {
        calls,
        codec,
        abort: this.#abort,
        suspend: verdict => this.#suspend(verdict, reports),
      })
      if (this.#decided !== null) void this.#steps.close()
      return this.#steps
    }
    this.#job = jobOf(queue, this.record, value, this.#abort, reports, children, steps)
    let waited: Promise<void> | undefined
    const waitFor = async (thrown: WaitFor): Promise<void> => {
      await this.#steps?.close()
      clearTimeout(this.#timeout)
      await reports.sent
      if (!this.#isOver) await this.#steps?.storeFailures()
      if (!this.#isOver) waited ??= children.waitFor(thrown.children)
      return waited
    }
    try {
      const returned = await Promise.try(
        traceAttempt,
        this.#job,
        handler,
        waitFor,
        () => this.#suspended().promise,
      )
      if (this.#steps !== undefined) await this.#steps.close()
      if (this.#isOver || this.#decided !== null) return
      const { wait, events } = this.#steps ?? {}
      await this.#decide(
        wait ?? withEvents(verdictOf(returned, this.#parts, this.record, reportOwn), events),
        reports,
      )
    } catch (thrown) {
      if (this.#decided !== null) return
      if (!(thrown instanceof WaitFor)) return this.#fail(thrown, reports)
      // `waitFor` ends the attempt itself, so the cluster ignores this release.
      await waitFor(thrown).then(
        () => this.#end(GIVE_BACK),
        error => this.#fail(error, reports),
      )
    }
  }

  #suspended(): PromiseWithResolvers<void> {
    this.#suspension ??= Promise.withResolvers()
    return this.#suspension
  }

  /** No `finally` of the handler runs, so its signal tells it to let go of what it holds. */
  #suspend(verdict: Verdict, reports: Reports): void {
    void this.#decide(verdict, reports)
    this.#abort.abort(
      new QueueError(
        'JOB_WAITS',
        'the job sleeps or waits for a signal, and its handler runs again afterwards',
      ),
    )
    this.#suspended().resolve()
  }

  async #fail(error: unknown, reports: Reports): Promise<void> {
    if (this.#steps !== undefined) await this.#steps.close()
    // A handler that obeys its signal has not failed. If the lock has expired, the cluster has counted that.
    const obeys = this.#isLost && isCausedBy(error, this.#abort.signal)
    await this.#decide(obeys ? (chosenVerdict(error) ?? GIVE_BACK) : this.#verdictOnError(error), reports)
  }

  /** Reports the error, unless it only asks for a retry. */
  #verdictOnError(error: unknown): Verdict {
    const chosen = chosenVerdict(error)
    if (!this.#isOver && chosen?.type !== 'release') this.#parts.report(error, this.#job)
    return chosen ?? { type: 'release', reason: reasonOf(error) }
  }

  /** Progress that the handler has not awaited must arrive before the end of its attempt. That time is not the handler's. */
  async #decide(verdict: Verdict, { sent }: Reports): Promise<void> {
    clearTimeout(this.#timeout)
    this.#decided = verdict
    if (sent !== undefined) await sent
    this.#end(verdict)
  }

  /** The cluster has failed an attempt whose handler had returned. */
  refused(reason: string): void {
    this.#parts.report(new QueueError('EVENTS_REFUSED', reason), this.#job)
  }

  #refuse(verdict: Verdict, cause: unknown): void {
    const what = verdict.type === 'reject' ? 'is rejected' : 'is refused by parse'
    if (this.#end(verdict))
      this.#parts.report(
        new QueueError('INVALID_VALUE', `job ${this.#id} ${what}: ${messageOf(cause)}`, { cause }),
      )
  }

  get #id(): string {
    return idOf(this.record)
  }

  /** The handler keeps its slot until it ends: a late acceptance still finishes the job. */
  lose(why: string): void {
    if (this.#isLost) return
    this.#isLost = true
    const error = new QueueError('LOCK_LOST', `the lock of job ${this.#id} is lost: ${why}`)
    if (!this.#isOver) this.#abort.abort(error)
    this.#parts.report(error, this.#job)
  }

  #timeOut(): void {
    const error = new QueueError('JOB_TIMEOUT', `the handler took longer than ${this.#parts.timeoutMs} ms`)
    const early = this.#earlyVerdict()
    this.#end(early ?? { type: 'release', reason: error.message })
    this.#abort.abort(error)
    if (early === undefined) this.#parts.report(error, this.#job)
  }

  #earlyVerdict(): Verdict | undefined {
    const outcome = this.#earlyOutcome?.()
    const report = (error: unknown): void => this.#parts.report(error, this.#job)
    if (outcome === undefined || this.#isOver) return undefined
    if ('result' in outcome)
      return withEvents(verdictOf(outcome.result, this.#parts, this.record, report), this.#steps?.events)
    return this.#verdictOnError(outcome.error)
  }

  giveBack(): void {
    if (this.#end(this.#decided ?? this.#earlyVerdict() ?? GIVE_BACK) && this.#decided === null)
      this.#abort.abort(
        new QueueError(
          'WORKER_STOPPED',
          'the worker has stopped, and its graceful shutdown timeout has passed',
        ),
      )
  }

  /** Returns false if there is a verdict already. */
  #end(verdict: Verdict): boolean {
    if (this.#isOver) return false
    this.#isOver = true
    clearTimeout(this.#timeout)
    this.#letGo()
    this.#parts.ended(this, verdict)
    return true
  }
}

function isCausedBy(error: unknown, { reason }: AbortSignal): boolean {
  const { name, code, cause } = (error ?? {}) as Partial<QueueError>
  return error === reason || cause === reason || name === 'AbortError' || code === 'LOCK_LOST'
}

function headerOf({ headers }: ReceivedJob, name: string): string | null {
  return textIn(headers.findLast(header => header.name === name)?.value ?? null)
}

function idOf({ status }: ReceivedJob): string {
  return status.givenId ?? status.id
}

function jobOf<Value>(
  queue: string,
  record: ReceivedJob,
  value: Value,
  abort: AbortController,
  { progress, log, update }: Reporting,
  children: OwnChildren,
  steps: () => Steps,
): Job<Value> {
  const { partition, offset, timestamp, deliveryCount } = record
  const own = (name: string): string | null => headerOf(record, name)
  const others = record.headers.filter(({ name }) => !OWN_HEADERS.includes(name))
  const id = idOf(record)
  const parent = record.status.parent
  const dueAt = Number(own(SCHEDULE_HEADERS.dueAt) ?? timestamp)
  return {
    value,
    queue,
    id,
    runId: own(SCHEDULE_HEADERS.runId) ?? id,
    dueAt: Number.isFinite(dueAt) ? dueAt : timestamp,
    key: exactTextOf(record.key),
    headers: Object.fromEntries(others.map(({ name, value }) => [name, exactTextOf(value) ?? ''])),
    name: own(NAME_HEADER),
    attempt: deliveryCount,
    isLastAttempt: deliveryCount >= (record.attemptsMax ?? Number.POSITIVE_INFINITY),
    progress,
    log,
    update,
    step: (name, run) => steps().step(name, run) as never,
    sleep: (name, time) => steps().sleep(name, time),
    waitForSignal: (name, options) => steps().waitForSignal(name, options) as never,
    publish: (topic, event) => steps().publish(topic, event),
    parent: parent === undefined ? null : { queue: parent.queue, id: parent.id },
    children: () => children.list(),
    addChildren: given => children.add(given),
    waits: record.status.children?.waits ?? 0,
    postponed: record.status.postponed ?? null,
    partition,
    offset,
    timestamp,
    get bytes() {
      const headers = others.map(({ name, value }) => ({ name, value: bytesOf(value) }))
      return { key: bytesOf(record.key), headers }
    },
    // Node makes a signal only when it is asked for, and most short handlers never ask.
    get signal() {
      return abort.signal
    },
  }
}
