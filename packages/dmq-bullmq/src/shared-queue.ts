import { BULLMQ_DELIVERIES } from 'dmq-wire/base/bullmq-names'
import { commandLine } from 'dmq-wire/base/command-line'
import { Semaphore } from 'dmq-wire/base/semaphore'
import type { ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import type { Nodes } from '../../dmq-queue/src/internal.ts'
import { createQueue, isOutage, JobCalls, QueueError } from '../../dmq-queue/src/internal.ts'
import type { Claims } from './claims.ts'
import { claimDatabase } from './database.ts'
import { isRefusal } from './refusals.ts'
import type { NewQueueSettings } from './types.ts'

/** Without a stream, each request that is under way takes a connection. */
const REQUESTS_MAX = 32

/** What all Queues, Workers and QueueEvents of a process share for one queue: it is looked for once, and created once. */
export class SharedQueue {
  readonly nodes: Nodes
  readonly name: string
  /** True: the cluster has answered, and has the queue as far as this user can tell. */
  isReady = false
  /** Of its workers in this process. With the lock of a job, its handler may read and add its children. */
  readonly claims = new Set<Claims>()
  readonly #calls: JobCalls
  readonly #settings: NewQueueSettings
  readonly #db: number
  readonly #requests = new Semaphore(REQUESTS_MAX)
  #opening: Promise<void> | null = null
  #creating: Promise<void> | null = null
  #outage: { readonly at: number; readonly error: unknown } | null = null
  #jobBytesMax: number | null = null

  constructor(nodes: Nodes, name: string, db: number, settings: NewQueueSettings) {
    this.#db = db
    this.nodes = nodes
    this.name = name
    this.#calls = new JobCalls(nodes, name)
    this.#settings = settings
  }

  /** Creates the queue if it is missing, or another process is in the middle of that. */
  open(): Promise<void> {
    this.#opening ??= this.#open().finally(() => {
      this.#opening = null
    })
    return this.#opening
  }

  async #open(): Promise<void> {
    // An empty read has nothing in it that could be invalid, so that code too can only be about the queue.
    const isMissing = await this.#calls.read({}).then(
      () => false,
      error => (mayBeMissing(error) ? true : isRefusal(error) ? false : Promise.reject(error)),
    )
    await (isMissing ? this.create() : claimDatabase(this.nodes, this.name, this.#db))
    this.isReady = true
  }

  create(): Promise<void> {
    this.#creating ??= this.#create().finally(() => {
      this.#creating = null
    })
    return this.#creating
  }

  async #create(): Promise<void> {
    const { name } = this
    const body = { name, attempts: BULLMQ_DELIVERIES, isBullmq: true, ...this.#settings }
    await createQueue(this.nodes, body as CreateQueueBody).catch(error => {
      if (!isRefusal(error)) throw error
      const command = commandLine('queue create', [name], {
        '--attempts': BULLMQ_DELIVERIES,
      })
      throw new QueueError(
        error.code,
        `the queue ${name} does not exist, and cannot be created: ${error.message}. An administrator creates it with: ${command}`,
      )
    })
    await claimDatabase(this.nodes, name, this.#db)
  }

  /** Runs a request when few others are under way. In an outage, those that have waited long for their turn fail with the one before. */
  inTurn<T>(request: () => Promise<T>): Promise<T> {
    const began = performance.now()
    return this.#requests.run(async () => {
      if (this.#outage !== null && this.#outage.at - began >= this.nodes.timeoutMs / 2)
        throw this.#outage.error
      try {
        const result = await request()
        this.#outage = null
        return result
      } catch (error) {
        if (isOutage(error)) this.#outage = { at: performance.now(), error }
        throw error
      }
    })
  }

  read(body: ReadBody): Promise<ReadAnswer> {
    return this.inTurn(() => this.#calls.read(body))
  }

  /** It is asked again if the last answer was less than `needed`. A request without changes tells it. */
  async jobBytesMax(needed: number): Promise<number> {
    if (this.#jobBytesMax === null || this.#jobBytesMax < needed) {
      const request = requestOf(routes.changeTrackedJobs, {
        params: { groupId: this.name },
        body: { changes: [] },
      })
      const { body } = await this.inTurn(() =>
        this.nodes.retry(ask => ask({ ...request, isIdempotent: true })),
      )
      this.#jobBytesMax = body.jobBytesMax!
    }
    return this.#jobBytesMax
  }
}

/** A queue that lacks only its schedule makes each request about its jobs invalid. */
export function mayBeMissing({ code }: QueueError): boolean {
  return code === 'UNKNOWN_GROUP' || code === 'INVALID_REQUEST'
}
