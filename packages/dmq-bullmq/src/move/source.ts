// Reads a queue in Redis, as BullMQ 5 or 6 has stored it. It reads the keys itself: the getters of version 6 leave out the list `paused`.

import type { Job, JobJson } from 'bullmq'
import type { JobScheduler } from 'dmq-wire/rest/bullmq-schedulers'
import type { Successor } from '../adding.ts'
import type { AnyQueue } from './any-queue.ts'

/** Each line is a change, and all are made with the job. */
const LOG_LINES = 200
/** The score of a delayed job is its time, and a counter in the lowest bits. */
const SCORE_PER_MS = 0x1000

/**
 * The keys with ids of jobs that are not completed, and the state of those. Version 5 keeps the waiting jobs of a paused queue in `paused`,
 * and version 6 in `wait`. A queue that both have used has jobs in both.
 */
const KEYS = [
  { key: 'delayed', state: 'delayed', isList: false },
  { key: 'prioritized', state: 'prioritized', isList: false },
  { key: 'wait', state: 'waiting', isList: true },
  { key: 'paused', state: 'waiting', isList: true },
  { key: 'failed', state: 'failed', isList: false },
  { key: 'waiting-children', state: 'waiting-children', isList: false },
] as const

export type Listed = { readonly id: string; readonly state: (typeof KEYS)[number]['state'] }

export type Listing = {
  /** Those of each state in the order in which they run. */
  readonly jobs: readonly Listed[]
  /** By their ids. The repeatable jobs of BullMQ 5 are among them. */
  readonly schedulers: ReadonlyMap<string, JobScheduler>
  /** Each add raises it. */
  readonly lastId: number
}

export type StoredJob = Listed & {
  readonly json: JobJson
  readonly dueAt: number | null
  readonly log: readonly string[]
  /** True: its deduplication key still names it. */
  readonly holdsKey: boolean
  /** The job that `keepLastIfActive` adds when this one has finished. It is in no list, and stays through retries. */
  readonly successor: Successor | null
  readonly hasChildren: boolean
}

type Ranges = Record<'lrange' | 'zrange', (key: string, start: number, end: number) => unknown>

/** Of the commands that all of BullMQ's clients for Redis have. */
type Redis = {
  get(key: string): Promise<string | null>
  llen(key: string): Promise<number>
  zscore(key: string, member: string): Promise<string | number | null>
  hgetall(key: string): Promise<Record<string, string>>
  smembers(key: string): Promise<string[]>
  multi(): Ranges & { exec(): Promise<[Error | null, string[]][]> }
}

export class Source {
  readonly queue: AnyQueue
  readonly #redis: Redis

  /** Null: the queue is not on Redis. */
  static async of(queue: AnyQueue): Promise<Source | null> {
    const redis = await (queue.getBackend() as { client?: Promise<Redis> }).client
    return redis?.multi === undefined ? null : new Source(queue, redis)
  }

  private constructor(queue: AnyQueue, redis: Redis) {
    this.queue = queue
    this.#redis = redis
  }

  async lastId(): Promise<number> {
    return Number(await this.#redis.get(this.queue.toKey('id')))
  }

  activeCount(): Promise<number> {
    return this.#redis.llen(this.queue.toKey('active'))
  }

  async list(): Promise<Listing> {
    const lastId = await this.lastId()
    return { lastId, jobs: await this.#jobs(), schedulers: await this.#schedulers() }
  }

  /** In one transaction, because a worker makes delayed jobs due also while the queue is paused. */
  async #jobs(): Promise<Listed[]> {
    const multi = this.#redis.multi()
    for (const { key, isList } of KEYS) multi[isList ? 'lrange' : 'zrange'](this.queue.toKey(key), 0, -1)
    const jobs = (await multi.exec()).flatMap(([error, ids], i) => {
      if (error) throw error
      const { state, isList } = KEYS[i]!
      return (isList ? ids.reverse() : ids).map(id => [id, { id, state }] as const)
    })
    return [...new Map(jobs).values()]
  }

  async #schedulers(): Promise<Listing['schedulers']> {
    const backend = this.queue.getBackend()
    const idsAndTimes = await backend.getJobSchedulersRange(0, -1, true)
    const read = async (id: string, next: string) =>
      [id, { next: Number(next), fields: await backend.getJobSchedulerData(id) }] as const
    return new Map(
      await Promise.all(idsAndTimes.flatMap((id, i) => (i % 2 === 0 ? read(id, idsAndTimes[i + 1]!) : []))),
    )
  }

  /** Null: the id has no job, like the markers that older versions have put into the lists. */
  async job({ id, state }: Listed): Promise<StoredJob | null> {
    const backend = this.queue.getBackend()
    const [json, score, { logs }, hasChildren] = await Promise.all([
      backend.getJobData(id),
      state === 'delayed' ? this.#redis.zscore(this.queue.toKey('delayed'), id) : null,
      backend.getJobLogs(id, -LOG_LINES, -1, true),
      this.#hasChildren(id),
    ])
    if (json === undefined) return null
    const holdsKey =
      json.deduplicationId !== undefined && (await backend.getDeduplicationJobId(json.deduplicationId)) === id
    const dueAt = score === null ? null : Math.floor(Number(score) / SCORE_PER_MS)
    const successor = holdsKey ? await this.#successor(json.deduplicationId!) : null
    return { id, state, json, dueAt, log: logs, holdsKey, successor, hasChildren }
  }

  async #successor(deduplicationId: string): Promise<Successor | null> {
    const stored = await this.#redis.hgetall(this.queue.toKey(`dn:${deduplicationId}`))
    if (stored?.opts === undefined) return null
    // Redis has short names for some options.
    const opts = (this.queue as unknown as { Job: typeof Job }).Job.optsFromJSON(stored.opts)
    return { name: stored.name!, data: stored.data!, opts }
  }

  /** A parent whose children have finished waits like any job, and would find none of their results in DMQ. */
  async #hasChildren(id: string): Promise<boolean> {
    const all = await Promise.all([
      this.#redis.smembers(this.queue.toKey(`${id}:dependencies`)),
      this.#redis.hgetall(this.queue.toKey(`${id}:processed`)),
      this.#redis.hgetall(this.queue.toKey(`${id}:failed`)),
    ])
    return all.some(children => Object.keys(children ?? {}).length > 0)
  }
}
