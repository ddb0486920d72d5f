import { scheduleNameOf } from '../../shared/base/schedule-name.ts'
import { moveJob } from '../../shared/protocol/rest/move-job.ts'
import { checked, checkedName, shown } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { cancelLine, type JobLine, jobLine } from './job-lines.ts'
import type { Nodes } from './nodes.ts'
import type { Sender } from './sender.ts'
import type { Handler, NewJob, Queue, QueueOptions, SendOptions, When, Worker, WorkOptions } from './types.ts'
import { dueOf } from './when.ts'
import { QueueWorker } from './worker.ts'

/** What a queue needs of its connection. */
export type Shared = {
  readonly nodes: Nodes
  readonly workers: Set<Worker>
  /** `ifMissing`: the message for a topic that does not exist. */
  sender(topic: string, ifMissing: string): Sender
  requireOpen(to: 'send' | 'work'): void
}

export class JobQueue<Value> implements Queue<Value> {
  readonly name: string
  readonly #topic: string | undefined
  readonly #shared: Shared
  readonly #parse: QueueOptions<Value>['parse']
  readonly #isLossy: boolean
  readonly #now: Sender
  readonly #later: Sender

  constructor(shared: Shared, name: string, { parse, topic, lossyJson = false }: QueueOptions<Value>) {
    this.name = name
    this.#topic = topic
    this.#shared = shared
    this.#parse = parse
    this.#isLossy = lossyJson
    const remedy = `Look for it with dmq queue list, or create it with: dmq queue create ${name}${topic === undefined ? '' : ` --topic ${topic}`}`
    this.#now = shared.sender(topic ?? name, `there is no queue ${name}. ${remedy}`)
    this.#later = shared.sender(
      scheduleNameOf(topic ?? name),
      `there is no queue ${name}, or it has no schedule. ${remedy}`,
    )
  }

  #senderOf({ isScheduled }: Pick<JobLine, 'isScheduled'>): Sender {
    return isScheduled ? this.#later : this.#now
  }

  async send(value: Value, options: SendOptions = {}): Promise<string> {
    const job = jobLine(value, options, this.#isLossy)
    await this.#write(job)
    return job.id
  }

  async cancel(id: string): Promise<void> {
    await this.#write({ line: cancelLine(checkedName('the id', id)), isScheduled: true })
  }

  async #write(job: Omit<JobLine, 'id'>): Promise<void> {
    this.#shared.requireOpen('send')
    const sender = this.#senderOf(job)
    sender.requireRoom()
    const error = await sender.send(job.line, job.signal)
    if (error === null) return
    // Many sends may have failed in one request. The stack is to show this one's caller.
    Error.captureStackTrace(error)
    throw error
  }

  async sendMany(
    given: Iterable<NewJob<Value>>,
    options: Pick<SendOptions, 'signal'> = {},
  ): Promise<string[]> {
    const { signal } = checked('sendMany', options)
    const jobs = linesOf(given, this.#isLossy)
    this.#shared.requireOpen('send')
    for (const sender of new Set(jobs.map(job => this.#senderOf(job)))) sender.requireRoom()
    const errors = await Promise.all(
      jobs.map(job => this.#senderOf(job).send(job.line, job.signal ?? signal)),
    )
    const failed = errors.filter(error => error !== null)
    if (failed.length === 0) return jobs.map(({ id }) => id)

    const [first] = failed as [QueueError]
    throw new QueueError(
      first.code,
      `${failed.length} of ${jobs.length} jobs have failed, first the one at index ${errors.indexOf(first)}: ${first.message}`,
      {
        mayBeStored: errors.some(error => error === null || error.mayBeStored),
        outcomes: errors.map((error, i) => error ?? jobs[i]!.id),
      },
    )
  }

  async reschedule(id: string, when: When): Promise<Date | null> {
    this.#shared.requireOpen('send')
    const due = dueOf(checked('reschedule', when))
    if (due === null) throw invalid('reschedule needs one of delay, delayMs and at')
    const body = { id: checkedName('the id', id), ...due }
    const schedule = scheduleNameOf(this.#topic ?? this.name)
    try {
      return new Date((await this.#shared.nodes.insist(ask => moveJob(ask, schedule, body))).dueAt)
    } catch (error) {
      if ((error as QueueError).code === 'UNKNOWN_JOB') return null
      throw error
    }
  }

  work(handler: Handler<Value>, options: WorkOptions<Value> = {}): Worker {
    if (typeof handler !== 'function') throw invalid(`the handler is ${shown(handler)}; expected a function`)
    this.#shared.requireOpen('work')
    const { nodes, workers } = this.#shared
    const worker = new QueueWorker(
      { nodes, queue: this.name, topic: this.#topic, parse: this.#parse, handler },
      checked('work', options),
    )
    workers.add(worker)
    void worker.stopped.then(() => workers.delete(worker))
    return worker
  }
}

/** Checks all jobs before any is sent. */
function linesOf(jobs: Iterable<NewJob<unknown>>, isLossy: boolean): JobLine[] {
  if (typeof jobs !== 'object' || !(Symbol.iterator in (jobs ?? {})))
    throw invalid(`sendMany takes a list of { value, key, ... }; got ${shown(jobs)}`)
  return Array.from(jobs, (job, i) => {
    try {
      if (typeof job !== 'object' || job === null || !('value' in job))
        throw invalid(`it is ${shown(job)}; expected { value }, with any options of send beside it`)
      const { value, ...options } = job
      return jobLine(value, options, isLossy)
    } catch (error) {
      const { code, message } = error as QueueError
      throw new QueueError(code, `nothing is sent, because of the job at index ${i}: ${message}`)
    }
  })
}
