import type { ConnectOptions } from '../queue-library/types.ts'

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
  /** False: jobs pass through the queue's topic, where Kafka's consumers see them. That is slower, and has no flows. */
  readonly direct?: boolean | 'ifNew' | undefined
  /** True: the groups of its jobs share the workers' slots. */
  readonly fair?: boolean | undefined
  readonly maxRunningPerKey?: number | undefined
  /** Such as `10/s`. */
  readonly ratePerKey?: string | undefined
  /** An add fails with `KEY_IS_FULL` if its group has so many unfinished jobs. */
  readonly maxJobsPerKey?: number | undefined
  /** Default: 3, or as many as the cluster has hosts. */
  readonly replicationFactor?: number | undefined
  /** How many completed jobs are kept at most, beside those with a chosen `jobId`. Default: 100,000. */
  readonly historyMax?: number | undefined
  /** And for how long. Default: 7 days. */
  readonly historyMs?: number | undefined
  /** How many failed jobs a direct queue keeps. Default, or 0: all. */
  readonly deadMax?: number | undefined
  /** And for how long. Default, or 0: until they are retried or removed. */
  readonly deadMs?: number | undefined
  /** Up to this number of failed jobs raise no alert. Default: 0. */
  readonly usualDead?: number | undefined
  /** The size of the largest job or return value, up to 8 MiB. Default: about 1 MiB. */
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
