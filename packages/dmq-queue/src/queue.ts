import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { moveJob } from 'dmq-wire/rest/client/move-job'
import type { ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { checked, checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { Publisher, replay } from './events.ts'
import type { CheckedJob } from './job-lines.ts'
import { changeLine, checkedJob, jobLine } from './job-lines.ts'
import { JobLists } from './job-lists.ts'
import { type Codec, contentOfValue } from './job-value.ts'
import { descendantsOf } from './jobs/children.ts'
import { sendSignal } from './jobs/signals.ts'
import type { StatusClient } from './jobs/status-client.ts'
import { listKeys, setKey, showKey } from './keys.ts'
import type { Ask, Nodes } from './nodes.ts'
import { purge } from './purge.ts'
import { setPaused } from './queue-control.ts'
import { Repeats } from './repeats.ts'
import type { Sender, SendResult } from './sender.ts'
import { cancelFlow, countJobs, findJob, removeJob, retryJob, showFlow } from './single-jobs.ts'
import { traceSend } from './tracing.ts'
import type {
  BatchHandler,
  BatchOptions,
  ChildList,
  EventOptions,
  FlowJob,
  Handler,
  JobCounts,
  JobEvent,
  JobFilter,
  JobInfo,
  JobList,
  JobRetryOptions,
  KeyFilter,
  KeyInfo,
  KeySettings,
  NewJob,
  OneRun,
  Published,
  PublishOptions,
  PurgeOptions,
  Queue,
  QueueOptions,
  RepeatingJob,
  RepeatOptions,
  ReplayOptions,
  SendOptions,
  SignalOptions,
  SignalTarget,
  StoredStep,
  WaitOptions,
  WatchedJob,
  When,
  WhichJob,
  Worker,
  WorkOptions,
} from './types.ts'
import { dueOf } from './when.ts'

/** What a queue needs of its connection. */
export type Shared = {
  readonly nodes: Nodes
  /** Returns the one sender with this name. */
  sender(name: string, make: () => Sender): Sender
  tracked(queue: string): StatusClient
  requireOpen(to: 'send' | 'work'): void
  work<Value, Result>(
    queues: readonly Queue<Value, Result>[],
    handler: Handler<Value, Result>,
    options?: WorkOptions<Value>,
  ): Worker
  workBatch<Value, Result>(
    queue: Queue<Value, Result>,
    handler: BatchHandler<Value, Result>,
    options: BatchOptions<Value>,
  ): Worker
}

export class JobQueue<Value, Result = unknown> implements Queue<Value, Result> {
  readonly name: string
  readonly topic: string | undefined
  readonly parse: QueueOptions<Value>['parse']
  readonly shared: Shared
  readonly codec: Codec
  readonly #sender: Sender
  readonly #repeats: Repeats
  readonly #publisher: Publisher
  readonly #lists: JobLists<Value>

  constructor(
    shared: Shared,
    name: string,
    { parse, topic, format = 'json', lossyJson = false }: QueueOptions<Value>,
  ) {
    this.name = name
    const named = topic === false ? queueLogNameOf(name) : topic
    this.topic = named === name || named === queueLogNameOf(name) ? undefined : named
    this.shared = shared
    this.parse = parse
    this.codec = { format, isLossy: lossyJson }
    this.#sender = shared.tracked(name).calls.sender
    this.#publisher = new Publisher(this, named)
    this.#repeats = new Repeats(shared, name)
    this.#lists = new JobLists(this)
  }

  async send(value: Value, options: SendOptions = {}): Promise<string> {
    const job = this.#checkedJob(value, options)
    await traceSend(this.name, [job], async ([traced]) => {
      const line = jobLine(traced!)
      this.#requireCapacity()
      if (outcomeOf(await this.#send(line, job.signal)) === 'duplicate') job.onDuplicate?.(job.id)
    })
    return job.id
  }

  #checkedJob(value: Value, options: SendOptions): CheckedJob {
    const job = checkedJob(value, options, this.codec)
    const descendants =
      options.children && descendantsOf({ queue: this.name, id: job.id }, options.children, this.codec)
    return descendants?.length ? { ...job, descendants } : job
  }

  publish(value: Value | null, options: PublishOptions = {}): Promise<Published> {
    return this.#publisher.publish(value, options)
  }

  replay(options: ReplayOptions): Promise<number> {
    return replay(this, options)
  }

  async cancel(id: string): Promise<void> {
    const line = changeLine({ unschedule: { id: checkedName('the id', id) } })
    this.#requireCapacity()
    outcomeOf(await this.#send(line))
  }

  async #send(line: string, signal?: AbortSignal): Promise<SendResult> {
    let heard: ChangeResult | undefined
    const result = await this.#sender.send(line, signal, one => {
      heard = one as ChangeResult
    })
    if (heard?.pending !== undefined)
      return this.shared
        .tracked(this.name)
        .calls.applied(heard, signal)
        .then(
          () => result,
          (error: QueueError) => error,
        )
    const isMissing = typeof result !== 'string' && result.code === 'UNKNOWN_GROUP'
    return isMissing
      ? new QueueError('UNKNOWN_TOPIC', result.message, { mayBeStored: result.mayBeStored })
      : result
  }

  #requireCapacity(): void {
    this.shared.requireOpen('send')
    this.#sender.requireCapacity()
  }

  async sendMany(
    given: Iterable<NewJob<Value>>,
    options: Pick<SendOptions, 'signal'> = {},
  ): Promise<string[]> {
    const { signal } = checked('sendMany', options)
    if (typeof given !== 'object' || !(Symbol.iterator in (given ?? {})))
      throw invalid(`sendMany takes a list of { value, key, ... }; got ${shown(given)}`)
    const jobs = forAll(given, job => {
      if (typeof job !== 'object' || job === null || !('value' in job))
        throw invalid(`it is ${shown(job)}; expected { value }, with any options of send beside it`)
      const { value, ...own } = job
      return this.#checkedJob(value, own)
    })
    return traceSend(this.name, jobs, traced => this.#writeAll(traced, signal))
  }

  async #writeAll(jobs: readonly CheckedJob[], signal: AbortSignal | undefined): Promise<string[]> {
    const lines = forAll(jobs, jobLine)
    this.#requireCapacity()
    const results = await Promise.all(jobs.map((job, i) => this.#send(lines[i]!, job.signal ?? signal)))
    for (const [i, { id, onDuplicate }] of jobs.entries()) if (results[i] === 'duplicate') onDuplicate?.(id)
    const failed = results.filter(result => typeof result !== 'string')
    if (failed.length === 0) return jobs.map(({ id }) => id)

    const [first] = failed as [QueueError]
    throw new QueueError(
      first.code,
      `${failed.length} of ${jobs.length} jobs have failed, first the one at index ${results.indexOf(first)}: ${first.message}`,
      {
        mayBeStored: results.some(result =>
          typeof result === 'string' ? result === 'stored' : result.mayBeStored,
        ),
        outcomes: results.map((result, i) => (typeof result === 'string' ? jobs[i]!.id : result)),
      },
    )
  }

  async reschedule(id: string, when: When): Promise<Date | null> {
    this.shared.requireOpen('send')
    const due = dueOf(checked('reschedule', when))
    if (due === null) throw invalid('reschedule needs one of delay, delayMs and at')
    const body = { id: checkedName('the id', id), ...due }
    const schedule = queueLogNameOf(this.name)
    return this.shared.nodes.retry(async (ask, countLost) => {
      // The first request only learns the version of the schedule, and moves nothing.
      let lostAtFirst: number | undefined
      const counting: Ask = request => ask(request).finally(() => (lostAtFirst ??= countLost()))
      try {
        return new Date((await moveJob(counting, schedule, body)).dueAt)
      } catch (error) {
        if ((error as QueueError).code !== 'UNKNOWN_JOB') throw error
        if (countLost() === lostAtFirst) return null
        const message =
          'a response was lost, and the job has left the schedule since: it is not known whether it was moved before'
        throw new QueueError('COMMIT_TIMEOUT', message)
      }
    })
  }

  async repeat(name: string, value: Value, options: RepeatOptions): Promise<RepeatingJob> {
    return this.#repeats.define(name, contentOfValue(value, this.codec), options)
  }

  repeats(): Promise<RepeatingJob[]> {
    return this.#repeats.list()
  }

  stopRepeating(name: string): Promise<boolean> {
    return this.#repeats.stop(name)
  }

  runNow(name: string): Promise<void> {
    return this.#repeats.runNow(name)
  }

  job(which: WhichJob): Promise<JobInfo<Value> | null> {
    return findJob(this, which)
  }

  retry(which: WhichJob, options: JobRetryOptions = {}): Promise<boolean> {
    return retryJob(this, which, options)
  }

  async sendSignal(
    to: SignalTarget,
    name: string,
    value?: unknown,
    options: SignalOptions = {},
  ): Promise<boolean> {
    return sendSignal(this.#tracked.calls, this.codec, { to, name, value, options })
  }

  async steps(which: string | OneRun): Promise<StoredStep[]> {
    return this.#tracked.steps(which)
  }

  watch(which: string | OneRun, options: WaitOptions = {}): AsyncIterable<WatchedJob<Result>> {
    return this.#tracked.watch(which, options) as AsyncIterable<WatchedJob<Result>>
  }

  remove(which: WhichJob): Promise<boolean> {
    return removeJob(this, which)
  }

  children<OfChild>(which: string | OneRun): ChildList<OfChild> {
    return this.#tracked.children(which)
  }

  flow(which: string | OneRun): Promise<FlowJob[]> {
    return showFlow(this, which)
  }

  cancelFlow(which: string | OneRun): Promise<boolean> {
    return cancelFlow(this, which)
  }

  jobs(filter: JobFilter = {}): JobList<Value> {
    return this.#lists.list(filter)
  }

  key(key: string): Promise<KeyInfo> {
    return showKey(this, key)
  }

  keys(filter: KeyFilter = {}): Promise<KeyInfo[]> {
    return listKeys(this, filter)
  }

  setKey(key: string, settings: KeySettings): Promise<KeyInfo> {
    return setKey(this, key, settings)
  }

  pause(): Promise<void> {
    return setPaused(this.shared, this.name, true)
  }

  resume(): Promise<void> {
    return setPaused(this.shared, this.name, false)
  }

  async purge(options: PurgeOptions = {}): Promise<number> {
    const { state } = checked('purge', options)
    // That takes only the permissions on the schedule.
    if (state === 'completed' && !('key' in options)) return this.#tracked.purgeCompleted()
    return purge(this as JobQueue<unknown>, options)
  }

  get #tracked(): StatusClient {
    this.shared.requireOpen('send')
    return this.shared.tracked(this.name)
  }

  async log(which: string | OneRun): Promise<string[]> {
    return this.#tracked.log(which)
  }

  async result<Returned>(which: string | OneRun, options: WaitOptions = {}): Promise<Returned> {
    return this.#tracked.result(which, options) as Promise<Returned>
  }

  async events(options: EventOptions = {}): Promise<AsyncIterable<JobEvent>> {
    return this.#tracked.events(options)
  }

  counts(): Promise<JobCounts> {
    return countJobs(this)
  }

  work(handler: Handler<Value, Result>, options: WorkOptions<Value> = {}): Worker {
    return this.shared.work<Value, Result>([this], handler, options)
  }

  workBatch(handler: BatchHandler<Value, Result>, options: BatchOptions<Value> = {}): Worker {
    return this.shared.workBatch<Value, Result>(this, handler, options)
  }
}

function outcomeOf(result: SendResult): 'stored' | 'duplicate' {
  if (typeof result === 'string') return result
  // Many sends may have failed in one request. The stack is to show this one's caller.
  Error.captureStackTrace(result)
  throw result
}

/** Takes all jobs through one step, before any is sent. */
function forAll<From, To>(jobs: Iterable<From>, step: (job: From) => To): To[] {
  return Array.from(jobs, (job, i) => {
    try {
      return step(job)
    } catch (error) {
      const { code, message } = error as QueueError
      throw new QueueError(code, `nothing is sent, because of the job at index ${i}: ${message}`)
    }
  })
}
