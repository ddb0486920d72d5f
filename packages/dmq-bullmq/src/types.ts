import type { ConnectOptions } from '../../dmq-queue/src/index.ts'

declare module 'bullmq' {
  interface BaseJobOptions {
    /** Its `id` is the key of the job, by which a queue of DMQ is fair and has limits. */
    group?: { id: string | number }
  }
}

export type BackendOptions = ConnectOptions & {
  /** For the queues that are created at their first use. */
  readonly newQueues?: NewQueueSettings | undefined
}

export type NewQueueSettings = {
  /** @deprecated It is true of every queue. */
  readonly direct?: true | 'ifNew' | undefined
  // From here on, `npm run reference` writes the fields of `packages/dmq-wire/src/base/queue-settings.ts`.
  /** The replicas of new topics. Default: 3, or as many as the cluster has hosts. */
  readonly replicationFactor?: number | undefined
  /** Keys share the workers' slots, so that the backlog of one does not hold up the others. Default: off. */
  readonly fair?: boolean | undefined
  /** The most jobs with one key that run at a time. Default: 0, which is no limit. */
  readonly maxRunningPerKey?: number | undefined
  /** The rate limit of each key, such as 10/s. Default: empty, which is no limit. */
  readonly ratePerKey?: string | undefined
  /** The most unfinished jobs with one key. A further one is refused with KEY_IS_FULL. Default: 0, which is no limit. */
  readonly maxJobsPerKey?: number | undefined
  /** How many completed jobs are kept, beside those of BullMQ with a chosen jobId. Default: 100,000. */
  readonly historyMax?: number | undefined
  /** How long a completed job is kept. Each stays for a minute at least. In milliseconds. Default: 7 days. */
  readonly historyMs?: number | undefined
  /** How many dead jobs are kept. Default: 0, which keeps all. */
  readonly deadMax?: number | undefined
  /** How long a dead job is kept. In milliseconds. Default: 0, which keeps it until it is retried or removed. */
  readonly deadMs?: number | undefined
  /** Up to this number of dead jobs raise no alert, and are no finding. Default: 0. */
  readonly usualDead?: number | undefined
  /** The size of the largest job or result, up to 8 MiB. It raises max.message.bytes of the queue's topics, and is never lowered. In bytes. Default: about 1 MiB. */
  readonly jobBytesMax?: number | undefined
}

/** What was found in Redis. All of it is in DMQ now, or `superseded` by what DMQ had. */
export type Moved = {
  readonly waiting: number
  readonly prioritized: number
  readonly delayed: number
  readonly failed: number
  readonly schedulers: number
  /** How many were not copied, because DMQ had their `jobId`, deduplication key, scheduler or limit. Left out: none. */
  readonly superseded?: { readonly jobs: number; readonly schedulers: number; readonly limits: number }
}

/** What keeps a queue from being moved. The error of `moveFromRedis` lists them as `refused`. */
export type NotMovable = {
  readonly kind: 'job' | 'job scheduler' | 'repeatable job' | 'limit'
  /** For a repeatable job, its name. */
  readonly id: string
  readonly reason: string
}
