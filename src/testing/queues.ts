import { callNode } from 'dmq-wire/rest/client/call'
import { asFailure, RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { LISTED_MAX } from 'dmq-wire/rest/letter-schemas'
import type { QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { PartsArgument } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import { WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import type { ClusterKey } from '../shared/io/cluster-key.ts'
import { HttpClient } from '../shared/io/http-client.ts'
import { FROM } from '../shared/metadata/share-config.ts'
import * as routes from '../shared/protocol/rest/routes.ts'
import { deadLetterOf, unfinishedJobOf, whyUnfinished } from './job-views.ts'
import { claimsFor } from './secure.ts'
import type { DeadLetter, QueueOptions, RecordsQuery, StoredRecord, UnfinishedJob, Within } from './types.ts'
import { PATIENCE_MS, until, WITHIN_MS } from './until.ts'

type Parts = {
  /** `urls`: of the brokers that run. */
  readonly nodes: {
    readonly controllerUrls: readonly string[]
    readonly urls: readonly string[]
    readonly lastLogLines: string
  }
  readonly key: ClusterKey
  /** The cluster's time, in epoch milliseconds. */
  readonly now: () => number
  readonly records: (topic: string, query: RecordsQuery) => Promise<StoredRecord[]>
}

/** The queues of a cluster. It asks over REST, so it serves nodes in a thread and in processes alike. */
export class Queues {
  readonly #parts: Parts
  readonly #http: HttpClient
  #turn = 0

  constructor(parts: Parts) {
    this.#parts = parts
    this.#http = new HttpClient({ identify: claimsFor(parts.key) })
  }

  async create(name: string, { partitions = 1, ...settings }: QueueOptions): Promise<void> {
    const topic = await this.#ask(routes.describeTopic, { params: { name: settings.topic || name } }).catch(
      unlessUnknownTopic,
    )
    const size = topic === null && settings.topic !== false ? { partitions } : {}
    await this.#ask(routes.createQueue, { body: { name, ...size, ...settings } })
  }

  /** The configs of a group are metadata, and outlive the group. */
  async deleteConfigs(): Promise<void> {
    const { own = [] } = await this.#ask(routes.listConfigs, { query: { consistency: 'linearizable' } })
    for (const { name, config } of own.filter(({ kind }) => kind === 'group')) {
      const none = Object.fromEntries(Object.keys(config).map(key => [key, null]))
      await this.#ask(routes.changeConfigs, { body: { group: name, config: none } })
    }
  }

  async jobs(queue: string): Promise<UnfinishedJob[]> {
    return this.#unfinished(await this.#whenRead(queue))
  }

  /** A test expects the jobs of the events that it has just written. A subscription that has enough jobs reads no more. */
  #whenRead(queue: string): Promise<QueueView> {
    const look = async (): Promise<QueueView | null> => {
      const view = await this.#view(queue)
      const { unread = 0, available, subscription } = view
      const isRead = unread === (subscription?.parked ?? 0)
      return isRead || subscription?.stoppedBy || available >= READY_MAX ? view : null
    }
    return until(
      look,
      PATIENCE_MS,
      () => `queue ${queue} does not read its topic. ${this.#parts.nodes.lastLogLines}`,
    )
  }

  /** In the order in which jobs move. */
  async #unfinished({ name: groupId, tracked }: QueueView): Promise<UnfinishedJob[]> {
    const all = new Map<string, UnfinishedJob>()
    for (const state of tracked === undefined
      ? []
      : ([
          ...(tracked.waitingChildren ? ([WAITING_CHILDREN] as const) : []),
          'delayed',
          'prioritized',
          'waiting',
          'active',
        ] as const))
      for (let from = 0, count = 1; count > 0; from += count) {
        const body = { page: { state, from, limit: LISTED_MAX }, withData: true }
        const { jobs } = await this.#ask(routes.readTrackedJobsAtStorage, { params: { groupId }, body })
        for (const job of jobs) all.set(job!.id, unfinishedJobOf(job!))
        count = jobs.length
      }
    return [...all.values()]
  }

  drained(queue: string, within: Within): Promise<void> {
    return this.#until([queue], 'drained', within, view => view.lag === 0)
  }

  async idle(queue: string | undefined, within: Within): Promise<void> {
    return this.#until(
      queue === undefined ? await this.#names() : [queue],
      'idle',
      within,
      // Unread events may wait for the same limit, once enough of them are jobs.
      ({ lag, waiting, blocked, available, unread = 0, limitedBy, subscription }) => {
        const ofKeys = subscription?.parkedBlocked ?? 0
        return lag === waiting + blocked + (limitedBy && available > 0 ? available + unread : ofKeys)
      },
    )
  }

  async #names(): Promise<string[]> {
    const { own = [] } = await this.#ask(routes.listConfigs, { query: { consistency: 'linearizable' } })
    return own
      .filter(({ kind, config }) => kind === 'group' && config[FROM] !== undefined)
      .map(({ name }) => name)
  }

  /**
   * Queues and partitions are not counted at one moment, and a handler may send a job to one that was counted already. So it takes two
   * looks in a row between which no partition has grown, and no job has ended.
   */
  async #until(
    queues: readonly string[],
    what: string,
    { withinMs = WITHIN_MS }: Within,
    isDone: (view: QueueView) => boolean,
  ): Promise<void> {
    let busy = queues[0]!
    const look = async (): Promise<string | null> => {
      const marks: unknown[] = []
      for (const queue of queues) {
        // A view counts the schedule before the queue, so a job that moves meanwhile is not missed.
        const view = await this.#view(queue)
        const { count, nextDueAt, nextRunAt } = view.schedule ?? {}
        const isDue = [nextDueAt, nextRunAt].some(at => at != null && at <= this.#parts.now())
        busy = queue
        if (count === null || isDue || !view.isComplete || view.ofStatuses?.outbox || !isDone(view))
          return null
        marks.push(
          view.partitions.map(({ end }) => end),
          view.finished,
          view.failed,
        )
      }
      return marks.join()
    }
    await until(
      async () => {
        const marks = await look()
        return (marks !== null && marks === (await look())) || null
      },
      withinMs,
      async () => {
        const view = await this.#view(busy)
        const why = whyUnfinished(view, await this.jobs(busy), this.#parts.now())
        return `queue ${busy} is not ${what}: ${why}\n${this.#parts.nodes.lastLogLines}`
      },
    )
  }

  async deadLetters(queue: string, query: RecordsQuery): Promise<DeadLetter[]> {
    const { letterTopic } = await this.#view(queue)
    if (letterTopic === null) throw new Error(`queue ${queue} has no topic for dead letters`)
    return (await this.#parts.records(letterTopic, query)).map(deadLetterOf)
  }

  #view(queue: string): Promise<QueueView> {
    return this.#ask(routes.describeQueueAtStorage, { params: { groupId: queue } })
  }

  /** Asks the nodes of the route's kind in turn, until one gives an answer that holds. */
  #ask<R extends Route>(route: R, ...parts: PartsArgument<R>): Promise<AnswerOf<R>> {
    const { nodes } = this.#parts
    let why = 'no broker runs'
    const attempt = async (): Promise<AnswerOf<R> | null> => {
      const urls = route.prefix === routes.showSchedule.prefix ? nodes.urls : nodes.controllerUrls
      if (urls.length === 0) throw new Error('queues need a broker, and none runs')
      const url = urls[this.#turn % urls.length]!
      const node = { http: this.#http, url, timeoutMs: WITHIN_MS, headers: { prefer: 'forward' } }
      return callNode(node, route, ...parts).catch(error => {
        const { mayRetry, code, message } = asFailure(error)
        // A broker that runs may have got no core for a while, and be taken for gone. It will be back.
        if (!mayRetry && code !== 'NOT_ENOUGH_BROKERS') throw error
        this.#turn += 1
        why = message
        return null
      })
    }
    return until(attempt, PATIENCE_MS, () => `${why}. ${nodes.lastLogLines}`)
  }

  close(): void {
    this.#http.close()
  }
}

function unlessUnknownTopic(error: unknown): null {
  if (error instanceof RequestFailed && error.code === 'UNKNOWN_TOPIC') return null
  throw error
}
