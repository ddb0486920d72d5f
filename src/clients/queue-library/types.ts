/// <reference lib="esnext.disposable" preserve="true" />

declare global {
  /** Node's types, or the DOM's, have the rest. A project with neither still compiles. */
  interface AbortSignal {
    readonly aborted: boolean
  }
}

export type ConnectOptions = {
  /** REST addresses of storage nodes, as a list or with commas. A metadata node will do too: it names the storage nodes. */
  readonly urls: string | readonly string[]
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** In place of user and password. A function is called for each request, so it should keep its token until that expires. */
  readonly token?: string | (() => string | Promise<string>) | undefined
  /** For `https://` addresses. */
  readonly tls?: TlsOptions | undefined
  /** A send, or the end of a `stop()`, fails when no node has taken anything for this many milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined
}

/** The contents of PEM files, not their paths. */
export type TlsOptions = {
  /** The issuers to trust. Default: those of the system. */
  readonly ca?: string | Uint8Array | undefined
  /** A client certificate, and its key. */
  readonly cert?: string | Uint8Array | undefined
  readonly key?: string | Uint8Array | undefined
}

export interface Connection extends AsyncDisposable {
  /** Names a queue. Nothing is sent until it is used. */
  queue<Value = unknown>(name: string, options?: QueueOptions<Value>): Queue<Value>
  /** Stops all workers, waits for the sends that are under way, and closes the sockets. */
  close(options?: StopOptions): Promise<void>
}

export type QueueOptions<Value> = {
  /** For a queue that was created with `--topic`. Default: the name of the queue. */
  readonly topic?: string | undefined
  /** Checks the parsed JSON of each job before its handler runs. If it throws, the job is rejected with that message. */
  readonly parse?: ((json: unknown) => Value | Promise<Value>) | undefined
  /** True: `send` takes a Set, Map, Error, Promise or NaN, which then arrives as `{}` or null. Default: it refuses them. */
  readonly lossyJson?: boolean | undefined
}

export interface Queue<Value> {
  readonly name: string
  /** Resolves with the id of the job when all in-sync replicas have it. Throws a `QueueError`. */
  send(value: Value, options?: SendOptions): Promise<string>
  /** Sends the jobs in their order, and resolves with their ids. It is not atomic: the error has an outcome for each. */
  sendMany(jobs: Iterable<NewJob<Value>>, options?: Pick<SendOptions, 'signal'>): Promise<string[]>
  /** Cancels the scheduled job with this id, if one still waits. */
  cancel(id: string): Promise<void>
  /** Gives a scheduled job another time, and resolves with that. Null: no job with this id waits. */
  reschedule(id: string, when: When): Promise<Date | null>
  /** Runs the handler for each job, until the worker is stopped. To return accepts the job; to throw has it tried again. */
  work(handler: Handler<Value>, options?: WorkOptions<Value>): Worker
}

/** One of the two. */
export type Delay = {
  readonly delayMs?: number | undefined
  /** Such as `90s`, `15m`, `12h` or `3d`. */
  readonly delay?: string | undefined
}

/** One of the three, up to a year ahead. A delay counts by the cluster's clock. A time in the past is due at once. */
export type When = Delay & {
  /** A date, ISO 8601 with a zone, or epoch milliseconds. */
  readonly at?: Date | string | number | undefined
}

export type SendOptions = When & {
  /** Jobs with one key go to one partition. In a queue with order by key they run one after the other. */
  readonly key?: string | undefined
  /** The job replaces a scheduled one with this id that still waits. Default: a random id. */
  readonly id?: string | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Ends the send at once, with `ABORTED`. The error's `mayBeStored` says whether the job can still run. */
  readonly signal?: AbortSignal | undefined
}

export type NewJob<Value> = SendOptions & { readonly value: Value }

export type Job<Value> = {
  readonly value: Value
  /** What `send` has returned. For a record that another producer wrote: its partition and offset, as `0-17`. */
  readonly id: string
  /** The key for idempotence: equal in all attempts and duplicates of this job, and different for a later job with its id. */
  readonly runId: string
  /** When a scheduled job was due, in epoch milliseconds. For any other job: its timestamp. */
  readonly dueAt: number
  readonly key: string | null
  /** As text. Of a name that comes twice, the last one. */
  readonly headers: Readonly<Record<string, string>>
  /** 1 at the first delivery. */
  readonly attempt: number
  readonly partition: number
  readonly offset: number
  /** Of the record, in epoch milliseconds. */
  readonly timestamp: number
  /** Aborts with a `QueueError`: `LOCK_LOST`, `JOB_TIMEOUT` or `WORKER_STOPPED`. Another worker may get the job then. */
  readonly signal: AbortSignal
}

export type Handler<Value> = (job: Job<Value>) => unknown

export type WorkOptions<Value = unknown> = {
  /** How many handlers run at a time. Default: 1. */
  readonly concurrency?: number | undefined
  /** An attempt that takes longer has failed, and its slot goes to the next job. Default: no limit. */
  readonly timeoutMs?: number | undefined
  /** How long the jobs of a worker that has died stay locked. One that lives renews its locks. Default: the queue's, 30,000. */
  readonly lockMs?: number | undefined
  /** Shown as the holder of its jobs, with a random end. Default: host name and process id. */
  readonly name?: string | undefined
  /** Stops the worker, as `stop()` does. */
  readonly signal?: AbortSignal | undefined
  /** Hears of failed attempts, with their job, and of trouble with the cluster. The worker goes on. Default: a line on stderr. */
  readonly onError?: ((error: unknown, job?: Job<Value>) => void) | undefined
}

export type StopOptions = {
  /** How long running handlers may go on. Then their signals abort, and their jobs go back uncounted. Default: 25,000. */
  readonly graceMs?: number | undefined
}

export interface Worker extends AsyncDisposable {
  /** Takes no more jobs. Resolves when each of its jobs is acknowledged or given back. A second call may shorten the grace. */
  stop(options?: StopOptions): Promise<void>
}

export type RetryOptions = Delay & {
  /** False: this attempt is not counted, as after a rate limit. Default: true. */
  readonly counts?: boolean | undefined
  readonly cause?: unknown
}
