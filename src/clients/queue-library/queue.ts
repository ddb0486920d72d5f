import { commandLine } from '../../shared/base/command-line.ts'
import { scheduleNameOf } from '../../shared/base/schedule-name.ts'
import { moveJob } from '../../shared/protocol/rest/client/move-job.ts'
import { TicketWriter } from '../../shared/protocol/rest/client/ticket-writer.ts'
import { UniqueWriter } from '../../shared/protocol/rest/client/unique-writer.ts'
import { checked, checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { Publisher, replay } from './events.ts'
import type { CheckedJob, Way } from './job-lines.ts'
import { asTracked, cancelLine, checkedJob, jobLine, wayOf } from './job-lines.ts'
import { JobLists } from './job-lists.ts'
import { type Codec, contentOfValue } from './job-value.ts'
import { listKeys, setKey, showKey } from './keys.ts'
import type { Ask, Nodes } from './nodes.ts'
import { purge } from './purge.ts'
import { setPaused } from './queue-control.ts'
import { Repeats } from './repeats.ts'
import type { Place } from './send-order.ts'
import { Sender, type SendResult } from './sender.ts'
import { cancelFlow, countJobs, findJob, removeJob, retryJob, showFlow } from './single-jobs.ts'
import { traceSend } from './tracing.ts'
import { descendantsOf } from './tracked/children.ts'
import type { Earlier } from './tracked/id-order.ts'
import type { StatusClient } from './tracked/status-client.ts'
import type { TrackedCalls } from './tracked/tracked-calls.ts'
import type {
  ChildList,
  EventOptions,
  FlowJob,
  Handler,
  JobCounts,
  JobEvent,
  JobFilter,
  JobInfo,
  JobList,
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
  WaitOptions,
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
  work<Value>(queues: readonly Queue<Value>[], handler: Handler<Value>, options?: WorkOptions<Value>): Worker
}

export class JobQueue<Value> implements Queue<Value> {
  readonly name: string
  readonly topic: string | undefined
  readonly parse: QueueOptions<Value>['parse']
  readonly shared: Shared
  readonly codec: Codec
  readonly #tracks: boolean
  readonly #senders: Readonly<Record<Way | 'cancel', Sender>>
  readonly #calls: TrackedCalls
  readonly #repeats: Repeats
  readonly #publisher: Publisher
  readonly #lists: JobLists<Value>

  constructor(
    shared: Shared,
    name: string,
    { parse, topic, format = 'json', lossyJson = false, track = false }: QueueOptions<Value>,
  ) {
    this.name = name
    const named = topic === false ? scheduleNameOf(name) : topic
    this.topic = named === name || named === scheduleNameOf(name) ? undefined : named
    this.shared = shared
    this.parse = parse
    this.codec = { format, isLossy: lossyJson }
    this.#tracks = track
    const ifPlain =
      this.topic === undefined ? '' : 'If it is not direct, it has no jobs of its own: use publish. '
    const remedy = `${ifPlain}Look for it with dmq queue list, or create it with: ${commandLine('queue create', [name], { '--topic': this.topic })}`
    const schedule = scheduleNameOf(name)
    const noSchedule = `there is no queue ${name}, or it has no schedule. ${remedy}`
    const { nodes } = shared
    const { calls } = shared.tracked(name)
    this.#calls = calls
    const senderOf = (to: string, ifMissing: string, prefers: boolean): Sender =>
      shared.sender(
        prefers ? to : `${to} whatever its kind`,
        () => new Sender(nodes, to, ifMissing, new TicketWriter(to, prefers)),
      )
    this.#senders = {
      now: senderOf(name, `there is no queue ${name}. ${remedy}`, true),
      later: senderOf(schedule, noSchedule, true),
      cancel: senderOf(schedule, noSchedule, false),
      tracked: calls.sender,
      unique: shared.sender(
        `${schedule} ${name}`,
        () => new Sender(nodes, schedule, noSchedule, new UniqueWriter(schedule, undefined, true)),
      ),
    }
    this.#publisher = new Publisher(this, named)
    this.#repeats = new Repeats(shared, name, this.topic, noSchedule)
    this.#lists = new JobLists(this)
  }

  async send(value: Value, options: SendOptions = {}): Promise<string> {
    const job = this.#checkedJob(value, options)
    await traceSend(this.name, [job], async ([traced]) => {
      const own = this.#calls.isDirect ? asTracked(traced!) : traced!
      const line = jobLine(own)
      this.#requireRoom(wayOf(own))
      if (outcomeOf(await this.#send(own, line, job.signal)) === 'duplicate') job.onDuplicate?.(job.id)
    })
    return job.id
  }

  #checkedJob(value: Value, options: SendOptions): CheckedJob {
    const job = checkedJob(value, options, this.codec, this.#tracks)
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
    const line = cancelLine(checkedName('the id', id))
    this.#requireRoom('cancel')
    const { idOrder, isDirect } = this.#calls
    const since = performance.now()
    const cancel = async ({ before, hasTracked }: Earlier): Promise<SendResult> => {
      // The sender of plain delayed jobs keeps their order with cancels, and needs no wait for that.
      const result = hasTracked ? null : await this.#senders.later.send(line)
      if (result !== null && !this.#isToldDirect(result)) return result
      await before
      return this.#calls.afterWait(since, () => this.#senders.cancel.send(line))
    }
    outcomeOf(await idOrder.run(id, 'cancel', isDirect, earlier => this.#calls.watched(cancel(earlier))))
  }

  #requireRoom(way: Way | 'cancel'): void {
    this.shared.requireOpen('send')
    this.#senders[way].requireRoom(way === 'tracked' ? this.#calls.sendOrder.waitingLength : 0)
  }

  #send(job: CheckedJob, line: string, signal: AbortSignal | undefined): Promise<SendResult> {
    const { sendOrder, idOrder, sender } = this.#calls
    if (job.tracking !== null && !job.isIdChosen && sendOrder.isEmpty) return sender.send(line, signal)
    const place = sendOrder.enter()
    const send = ({ before }: Partial<Earlier> = {}): Promise<SendResult> =>
      job.tracking === null
        ? this.#sendPlain(place, job, line, signal, before)
        : this.#sendTracked(place, line, signal, before, performance.now())
    return job.isIdChosen ? idOrder.run(job.id, 'add', job.tracking !== null, send) : send()
  }

  /** It keeps its place while it waits for a cancel of its id. */
  #sendTracked(
    place: Place,
    line: string,
    signal: AbortSignal | undefined,
    before: Earlier['before'],
    since: number,
  ): Promise<SendResult> {
    const calls = this.#calls
    const send = async (): Promise<SendResult> =>
      place.refusalOf?.(line) ?? calls.watched(calls.afterWait(since, () => calls.sender.send(line, signal)))
    return calls.sendOrder.inTurn(place, { length: line.length, signal, before }, send)
  }

  async #sendPlain(
    place: Place,
    job: CheckedJob,
    line: string,
    signal: AbortSignal | undefined,
    before: Earlier['before'],
  ): Promise<SendResult> {
    let result = await this.#senders[wayOf(job)].send(line, signal)
    if (this.#isToldDirect(result))
      try {
        return this.#sendTracked(place, jobLine(asTracked(job)), signal, before, performance.now())
      } catch (error) {
        result = error as QueueError
      }
    this.#calls.noteResult(result)
    this.#calls.sendOrder.leave(place)
    return result
  }

  #isToldDirect(result: SendResult): boolean {
    const isDirect = typeof result !== 'string' && result.code === 'QUEUE_IS_DIRECT'
    if (isDirect) this.#calls.noteDirect(true)
    return isDirect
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

  async #writeAll(given: readonly CheckedJob[], signal: AbortSignal | undefined): Promise<string[]> {
    const jobs = this.#calls.isDirect ? forAll(given, asTracked) : given
    const lines = forAll(jobs, jobLine)
    this.shared.requireOpen('send')
    for (const way of new Set(jobs.map(wayOf))) this.#requireRoom(way)
    const results = await Promise.all(jobs.map((job, i) => this.#send(job, lines[i]!, job.signal ?? signal)))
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
    const schedule = scheduleNameOf(this.name)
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

  retry(which: WhichJob): Promise<boolean> {
    return retryJob(this, which)
  }

  remove(which: WhichJob): Promise<boolean> {
    return removeJob(this, which)
  }

  children<Result>(which: string | OneRun): ChildList<Result> {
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

  async result<Result>(which: string | OneRun, options: WaitOptions = {}): Promise<Result> {
    return this.#tracked.result(which, options) as Promise<Result>
  }

  async events(options: EventOptions = {}): Promise<AsyncIterable<JobEvent>> {
    return this.#tracked.events(options)
  }

  counts(): Promise<JobCounts> {
    return countJobs(this)
  }

  work(handler: Handler<Value>, options: WorkOptions<Value> = {}): Worker {
    return this.shared.work([this], handler, options)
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
