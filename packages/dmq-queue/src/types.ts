/// <reference lib="esnext.disposable" preserve="true" />

declare global {
  /** Node's types, or the DOM's, have the rest. A project with neither still compiles. */
  interface AbortSignal {
    readonly aborted: boolean
  }
}

export type ConnectOptions = {
  /** REST addresses of storage nodes, as a list or with commas. A metadata node will do too: it names the storage nodes. Undefined, as from an unset variable, is refused. */
  readonly urls: string | readonly string[] | undefined
  readonly user?: string | undefined
  readonly password?: string | undefined
  /** In place of user and password. A function is called for each request, so it should keep its token until that expires. */
  readonly token?: string | (() => string | Promise<string>) | undefined
  /** True: the password or token also goes to `http://` addresses of other machines, where others can read it. Default: those are refused. */
  readonly allowCleartextLogin?: boolean | undefined
  /** For `https://` addresses. */
  readonly tls?: TlsOptions | undefined
  /** A send, or the end of a `stop()`, fails when no node has taken anything for this many milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined
  /** False: each call is a plain HTTP request, also where one long-lived connection could carry them. Default: true. */
  readonly stream?: boolean | undefined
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
  queue<Value = unknown, Result = unknown>(name: string, options?: QueueOptions<Value>): Queue<Value, Result>
  /** Creates a queue as `dmq queue create` does. Of one that exists it changes only the given settings, so every process may call it at its start. */
  createQueue<Value = unknown, Result = unknown>(
    name: string,
    settings?: QueueSettings & QueueOptions<Value>,
  ): Promise<Queue<Value, Result>>
  /** Runs the jobs of several queues with one concurrency. A free slot goes to the first queue that has a job, so later ones may starve. */
  work<Value, Result = unknown>(
    queues: readonly Queue<Value, Result>[],
    handler: Handler<Value, NoInfer<Result>>,
    options?: WorkOptions<Value>,
  ): Worker
  /** Stops all workers, waits for the sends that are under way, and closes the sockets. */
  close(options?: StopOptions): Promise<void>
}

export type QueueOptions<Value> = {
  /** The topic whose events become its jobs. Any number of queues can read one. False: none. Default: the one that the queue has, or else its name. */
  readonly topic?: string | false | undefined
  /** How its values are sent and read. A tombstone is null in each. Default: `json`. */
  readonly format?: ValueFormat | undefined
  /** Checks the value of each job before its handler runs. If it throws, the attempt has failed; `Reject` gives the job up. */
  readonly parse?: ((json: unknown) => Value | Promise<Value>) | undefined
  /** True: values and results may have a Set, Map, Error, Promise or NaN, which then arrives as `{}` or null. Default: they are refused. */
  readonly lossyJson?: boolean | undefined
  /** @deprecated Every job has a status. */
  readonly track?: true | undefined
}

/** `text`: strings. `bytes`: a `Uint8Array`. In `json`, an integer whose digits `JSON.parse` would change is a `bigint`. */
export type ValueFormat = 'json' | 'text' | 'bytes'

export type QueueSettings = {
  /** The first event of a new queue: a time ago such as `7d`, a date, or the committed offsets of a consumer group. Default: `earliest`. */
  readonly from?: 'earliest' | 'latest' | (string & {}) | Date | { readonly group: string } | undefined
  /** Configs of the topic, by Kafka's names. */
  readonly topicConfig?: Readonly<Record<string, string>> | undefined
  /** @deprecated It is true of every queue. */
  readonly direct?: true | undefined
  // From here on, `npm run reference` writes the fields of `packages/dmq-wire/src/base/queue-settings.ts`.
  /** Only the events that match become jobs, such as type = "uploaded". Default: empty, which takes all. */
  readonly where?: string | undefined
  /** The field of an event's or a job's value that is the key of its job, such as customer.id. Default: empty, which takes the record's key. */
  readonly keyBy?: string | undefined
  /** The partitions of a new topic. Default: num.partitions of the cluster. */
  readonly partitions?: number | undefined
  /** The replicas of new topics. Default: 3, or as many as the cluster has hosts. */
  readonly replicationFactor?: number | undefined
  /** The attempts of a job before it is dead. Default: 20. */
  readonly attempts?: number | undefined
  /** The lock duration (visibility timeout): a job is redelivered if its worker is silent for this long. In milliseconds. Default: 30 s. */
  readonly lockMs?: number | undefined
  /** How the retry delay grows. Default: exponential. */
  readonly backoff?: 'off' | 'fixed' | 'exponential' | undefined
  /** The first retry delay. In milliseconds. Default: 2 s. */
  readonly backoffMs?: number | undefined
  /** The longest retry delay. In milliseconds. Default: 5 min, and no less than the first. */
  readonly backoffMaxMs?: number | undefined
  /** With key, the jobs of one key run one after the other. Default: none. */
  readonly order?: 'none' | 'key' | undefined
  /** Keys share the workers' slots, so that the backlog of one does not hold up the others. Default: off. */
  readonly fair?: boolean | undefined
  /** The rate limit of all workers together, such as 100/1m. Default: empty, which is no limit. */
  readonly rate?: string | undefined
  /** How many jobs of the rate may begin at once after a pause. Default: 0, which is as many as the rate allows in 100 ms, and at least one. */
  readonly burst?: number | undefined
  /** Global concurrency: the most jobs that run at a time, in all workers together. Default: 0, which is no limit. */
  readonly maxRunning?: number | undefined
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
  /** Under order by key, no job begins behind a dead one with its key. Default: on. */
  readonly deadHoldsKey?: boolean | undefined
  /** Up to this number of dead jobs raise no alert, and are no finding. Default: 0. */
  readonly usualDead?: number | undefined
  /** The size of the largest job or result, up to 8 MiB. It raises max.message.bytes of the queue's topics, and is never lowered. In bytes. Default: about 1 MiB. */
  readonly jobBytesMax?: number | undefined
}

/** `Value`: of its jobs. `Result`: what their handlers return. */
export interface Queue<Value, Result = unknown> {
  readonly name: string
  /** Resolves with the id of the job when all in-sync replicas have it. Throws a `QueueError`. */
  send<Child extends NewChild = NewChild>(
    value: Value,
    options?: SendOptions & WithChildren<Child, Value>,
  ): Promise<string>
  /** Sends the jobs in their order, and resolves with their ids. It is not atomic: the error has an outcome for each. */
  sendMany<Child extends NewChild = NewChild>(
    jobs: Iterable<NewJob<Value> & WithChildren<Child, Value>>,
    options?: Pick<SendOptions, 'signal'>,
  ): Promise<string[]>
  /** Writes an event to the queue's topic, for all its queues and consumers. It is stored once, also if its request is retried. Null writes a tombstone. */
  publish(value: Value | null, options?: PublishOptions): Promise<Published>
  /** Makes new jobs of events that this queue has read. Resolves with the number of offsets that it reads, and so the most jobs that it can make. */
  replay(options: ReplayOptions): Promise<number>
  /** Cancels the scheduled job with this id, if one still waits. */
  cancel(id: string): Promise<void>
  /** Gives a scheduled job another time, and resolves with that. Null: no job with this id waits. */
  reschedule(id: string, when: When): Promise<Date | null>
  /** Defines a repeating job. An unchanged definition changes nothing, so every process may call it at its start. */
  repeat(name: string, value: Value, options: RepeatOptions): Promise<RepeatingJob>
  /** Resolves with the repeating jobs, by name. */
  repeats(): Promise<RepeatingJob[]>
  /** Resolves with whether there was such a repeating job. Its runs that are in the queue stay. */
  stopRepeating(name: string): Promise<boolean>
  /** Runs a repeating job now, beside its usual times. */
  runNow(name: string): Promise<void>
  /** Finds a job. Of several with one id, an unfinished one comes first, and then the newest. Null: there is none. */
  job(which: WhichJob): Promise<JobInfo<Value> | null>
  /** Runs a job now that is dead, in a backoff, or scheduled. A parent first runs its failed descendants again. Resolves with false if it is in another state, or waits for a signal. */
  retry(which: WhichJob, options?: JobRetryOptions): Promise<boolean>
  /** Sends a signal to a job, or to the first job of a key that waits for it. Resolves with true if one was waiting, and with false if it is kept. A completed job refuses it. */
  sendSignal(to: SignalTarget, name: string, value?: unknown, options?: SignalOptions): Promise<boolean>
  /** Resolves with the stored steps of a job, the oldest first. */
  steps(which: string | OneRun): Promise<StoredStep[]>
  /** Follows one job, also one that is not sent yet, until it is completed or dead. A slow loop gets only the latest state. Fails with `JOB_REMOVED`. */
  watch(which: string | OneRun, options?: WaitOptions): AsyncIterable<WatchedJob<Result>>
  /** Finishes a job without running it; the signal of a running one aborts. Its descendants go too. Resolves with false if there is none. */
  remove(which: WhichJob): Promise<boolean>
  /** Lists jobs. Await it for one page, or go through all with `for await`. A value of over 1 KiB is left out; `job` has it. */
  jobs(filter?: JobFilter): JobList<Value>
  /** Lists the children of a job, with their results. */
  children<OfChild = unknown>(which: string | OneRun): ChildList<OfChild>
  /** Resolves with a job and up to 200 of its descendants, each behind its parent. Empty: there is no such job. */
  flow(which: string | OneRun): Promise<FlowJob[]>
  /** Removes the unfinished descendants of a job, also running ones. The job fails unless it has finished. Resolves with false if it has no children. */
  cancelFlow(which: string | OneRun): Promise<boolean>
  /** Stops all workers of the queue from getting jobs, until `resume`. Running jobs go on, and sends are still taken. */
  pause(): Promise<void>
  resume(): Promise<void>
  /** Drops the jobs in a state. Without one it drops all unfinished and scheduled jobs, running ones too. Resolves with how many it has dropped. */
  purge(options?: PurgeOptions): Promise<number>
  counts(): Promise<JobCounts>
  /** Counts the jobs with one key. */
  key(key: string): Promise<KeyInfo>
  /** Lists the keys that have the largest or the oldest backlogs. */
  keys(filter?: KeyFilter): Promise<KeyInfo[]>
  /** Pauses or resumes one key, or gives it its own weight or limits. */
  setKey(key: string, settings: KeySettings): Promise<KeyInfo>
  /** Resolves with the lines that a job has logged, the oldest first. */
  log(which: string | OneRun): Promise<string[]>
  /** Waits for a job, and resolves with what its handler has returned. Fails with `JOB_FAILED`, `JOB_REMOVED`, `RESULT_NOT_STORED`, `UNKNOWN_JOB` or `ABORTED`. */
  result<Returned extends Result = Result>(which: string | OneRun, options?: WaitOptions): Promise<Returned>
  /** Follows what happens to the jobs. No event after it has resolved is missed without a `gap`. */
  events(options?: EventOptions): Promise<AsyncIterable<JobEvent>>
  /** Runs the handler for each job, until the worker is stopped. To return accepts the job; to throw has it tried again. */
  work(handler: Handler<Value, Result>, options?: WorkOptions<Value>): Worker
  /** Runs the handler for several jobs at once. To return accepts them, and to throw fails them, except those that it has decided one by one. */
  workBatch(handler: BatchHandler<Value, Result>, options?: BatchOptions<Value>): Worker
}

export type PublishOptions = Pick<SendOptions, 'key' | 'headers' | 'signal'>
export type Published = { readonly partition: number; readonly offset: number }

/** A date, a time ago such as `2h`, `earliest`, or offsets by partition. */
export type ReplayPlace = Date | string | Readonly<Record<number, number>>

export type ReplayOptions = {
  /** With offsets, only the partitions that it names are read. */
  readonly from: ReplayPlace
  /** The first event that is left out. Default: the first that the queue has not read yet. */
  readonly to?: ReplayPlace | undefined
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

export type TrackOptions = {
  /** @deprecated Every job has a status. */
  readonly track?: true | undefined
  /** Says what kind of job it is. */
  readonly name?: string | undefined
  /** 1 is the most urgent, and 2,097,152 the least. Jobs without a priority go before all others. */
  readonly priority?: number | undefined
  /** In the place of the queue's. A crash uses none, so 1 means: do not repeat an error, but survive a crash. */
  readonly attempts?: number | undefined
  /** In the place of the queue's backoff. What is left out of the three: exponential, from 2 s up to 5 min. */
  readonly backoff?: 'off' | 'fixed' | 'exponential' | undefined
  readonly backoffMs?: number | undefined
  readonly backoffMaxMs?: number | undefined
  /** Which completed jobs stay when this one has completed. */
  readonly keepCompleted?: Keep | undefined
  readonly keepFailed?: Keep | undefined
}

export type Keep = {
  /** The maximum number of jobs, from the newest on. 0: this job is removed at once, and all others stay. */
  readonly count?: number | undefined
  /** Those that have finished within this time. */
  readonly ms?: number | undefined
}

export type SendOptions = When &
  TrackOptions & {
    /** In a queue with order by key, the jobs with one key run one after the other. */
    readonly key?: string | undefined
    /** The job replaces a scheduled one with this id that still waits. Default: a random id. */
    readonly id?: string | undefined
    /** With `id`: the first job wins, and later ones are not stored. The id is taken while the job waits, and then for a time such as `24h`, or until it is finished. */
    readonly unique?: 'untilDone' | (string & {}) | undefined
    /** Called before `send` resolves, if the job is not stored since its id is taken. */
    readonly onDuplicate?: ((id: string) => void) | undefined
    readonly headers?: Readonly<Record<string, string>> | undefined
    /** Ends the send at once, with `ABORTED`. The error's `mayBeStored` says whether the job can still run. */
    readonly signal?: AbortSignal | undefined
    /** The job runs when these have finished, and its delay begins then. */
    readonly children?: Iterable<NewChild> | undefined
  }

export type NewJob<Value> = SendOptions & { readonly value: Value }

/** One without a `key` gets that of its parent. */
export type NewChild = Omit<SendOptions, 'signal' | 'onDuplicate' | 'track'> & {
  /** Default: that of its parent. */
  readonly queue?: string | { readonly name: string } | undefined
  readonly value: unknown
  /**
   * What becomes of the parent if this job is dead or removed. `failParent`, the default: it is dead too. `wait`: for a retry.
   * `ignore`: it runs when the others have finished. `runParent`: it runs at once.
   */
  readonly ifFailed?: 'failParent' | 'wait' | 'ignore' | 'runParent' | undefined
}

/** Children whose values are checked against the types of their queues. `Usual`: the type of their parent's queue. */
export type Children<Child, Usual> = Iterable<Child> & NoInfer<Iterable<CheckedChild<Child, Usual>>>

/** A child that names its queue by a text is not checked. */
export type CheckedChild<Child, Usual> = Child extends { readonly queue: Queue<infer Value, infer _> }
  ? ChildOf<Child, Value> & { readonly queue: Child['queue'] }
  : Child extends { readonly queue?: undefined; readonly value: unknown }
    ? ChildOf<Child, Usual> & { readonly queue?: undefined }
    : NewChild & Pick<Child, 'queue' & keyof Child>

export type ChildOf<Child, Value> = Omit<NewChild, 'queue' | 'value' | 'children'> & {
  readonly value: Value
  readonly children?:
    | Iterable<
        Child extends { readonly children: Iterable<infer Below> } ? CheckedChild<Below, Value> : NewChild
      >
    | undefined
}

export type WithChildren<Child, Usual> = { readonly children?: Children<Child, Usual> | undefined }

export type Child<Result = unknown> = {
  readonly queue: string
  readonly id: string
  /** `failed`: also if it was removed. */
  readonly state: 'unfinished' | 'completed' | 'failed'
  /** Undefined unless it has completed. */
  readonly result: Result | undefined
  readonly reason: string | null
}

/** In the order in which they were added. Await it for all, or read them by pages with `for await`. */
export type ChildList<Result> = PromiseLike<Child<Result>[]> & AsyncIterable<Child<Result>>

export type FlowJob = {
  readonly queue: string
  readonly id: string
  readonly name: string | null
  /** 0 for the job that was asked for, 1 for its children, and so on. */
  readonly level: number
  /** `unsent`: its queue has not taken it yet. `unknown`: its queue does not answer, or may not be read. */
  readonly phase: JobPhase | 'removed' | 'unsent' | 'unknown'
  readonly reason: string | null
  /** How many it has, how many of those it waits for, and how many are in the list. */
  readonly children: number
  readonly openChildren: number
  readonly shownChildren: number
}

/** Either `cron` or one of the intervals. */
export type RepeatOptions = Pick<SendOptions, 'key' | 'headers'> & {
  /** Minute, hour, day, month and weekday, such as `30 2 * * mon-fri`; or a shortcut such as `@daily`. */
  readonly cron?: string | undefined
  /** Of `cron`, such as `Europe/Berlin`. Default: UTC. */
  readonly zone?: string | undefined
  /** Such as `5m`. Its runs are at the multiples of that since 1970. */
  readonly every?: string | undefined
  readonly everyMs?: number | undefined
  /** `skip`, the default: a run is left out while the last one is unfinished. */
  readonly overlap?: 'skip' | 'allow' | undefined
}

export type RepeatingJob = {
  readonly name: string
  readonly cron: string | null
  readonly zone: string | null
  readonly everyMs: number | null
  readonly overlap: 'skip' | 'allow'
  /** The next three. */
  readonly nextRuns: readonly Date[]
  readonly lastRunAt: Date | null
  /** Runs that were left out, since the one before was unfinished. */
  readonly skipped: number
  /** True: an operator has paused it, and `nextRuns` come only after a resume. */
  readonly isPaused: boolean
}

/** One very job, whichever has its id now. A `Job` will do. */
export type OneRun = { readonly runId: string }

/** An id, a run id, or a position in the topic of the queue. A `Job` and a `JobInfo` will do. */
export type WhichJob =
  | string
  | OneRun
  | { readonly partition: number | null; readonly offset: number | null; readonly id?: string | null }

/** The state of a job. `retrying`: in a backoff. `blocked`: by its key, or by its children. */
export type JobPhase = 'scheduled' | 'available' | 'running' | 'retrying' | 'blocked' | 'completed' | 'dead'

/** Times are epoch milliseconds. What does not apply to its state is null. */
export type JobInfo<Value> = {
  readonly id: string | null
  /** No other job of its queue has it. Left out, as the id is, for a user who may not read the queue's jobs. */
  readonly runId?: string
  /** True: it is dead, and no job with its key begins until it is retried or removed. */
  readonly holdsKey?: true
  readonly name: string | null
  readonly phase: JobPhase
  /** Undefined: it is not of the queue's format, is too large, or may not be read. `parse` is not applied. */
  readonly value: Value | undefined
  readonly key: string | null
  readonly partition: number | null
  readonly offset: number | null
  readonly attempts: number | null
  /** How its last attempt has failed. */
  readonly reason: string | null
  readonly worker: string | null
  readonly runningSince: number | null
  readonly dueAt: number | null
  readonly diedAt: number | null
  readonly sentAt: number
  /** Of its last attempt. */
  readonly startedAt: number | null
  /** When it has completed or died. */
  readonly finishedAt: number | null
  /** 0: it has none. */
  readonly priority: number
  readonly progress: unknown
  readonly result: unknown
  /** The attempts that have not counted. */
  readonly postponed?: { readonly count: number; readonly at: number; readonly reason: string }
  /** Only a dead job whose flow was cancelled has it. No redrive runs such a job, and `retry` does. */
  readonly isCancelled?: true
  /** Only a job has it that has completed without its result: why that could not be stored. */
  readonly resultError?: string
  /** The last ten, the oldest first. */
  readonly failures: readonly {
    readonly at: number
    readonly worker: string | null
    readonly reason: string
  }[]
  /** Only a scheduled job has it whose handler sleeps, or waits for a signal. */
  readonly waitsFor?: JobWait
  /** Only a blocked job has it. */
  readonly blockedBy?: 'key' | 'children'
  /** Only a child has it. */
  readonly parent?: { readonly queue: string; readonly id: string }
}

/** A job must match all that is given. */
export type JobFilter = {
  /** Default: `unfinished`, which is all but the completed and the dead jobs. `delayed`: scheduled and retrying. `active`: running. `failed`: dead. */
  readonly state?: JobPhase | 'delayed' | 'active' | 'failed' | 'unfinished' | 'all' | undefined
  /** A part of the id, name, key, value, a header or the reason. */
  readonly search?: string | undefined
  /** The whole name, as it was sent. */
  readonly name?: string | undefined
  /** The whole key. */
  readonly key?: string | undefined
  /** A part of the reason for which its last attempt has failed. */
  readonly reason?: string | undefined
  /** Comparisons on the value, such as `customer = "c-7"`. */
  readonly where?: string | undefined
  /** The `next` of the page before, which had the same filter. */
  readonly after?: string | null | undefined
  /** Up to 1,000. Default: 100 for a page, and no limit for `for await`. */
  readonly limit?: number | undefined
}

/** Jobs in the order in which they run; completed and dead ones from the newest on. */
export type JobPage<Value> = JobInfo<Value>[] & {
  /** The `after` of the next page, or null at the end. */
  readonly next: string | null
  /** False: the queue is being migrated, and some of its jobs are missing. */
  readonly isComplete: boolean
}

/** Resolves with one page. As an iterable it yields the jobs of all pages, or throws if it would miss some. */
export type JobList<Value> = Promise<JobPage<Value>> & AsyncIterable<JobInfo<Value>>

export type PurgeOptions = {
  /** Only the jobs with this key. Undefined is refused, so that a missing id cannot purge the jobs of all keys. */
  readonly key?: string | undefined
  /** `available` has the blocked jobs too. `delayed`: scheduled and retrying. `active`: running. `failed`: dead. */
  readonly state?:
    | 'available'
    | 'running'
    | 'retrying'
    | 'blocked'
    | 'scheduled'
    | 'completed'
    | 'dead'
    | 'delayed'
    | 'active'
    | 'failed'
    | undefined
}

/** Null: that count is not known now, or the user may not see it. */
export type JobCounts = {
  /** Events that the queue has yet to make jobs of. `where` or a purge may skip some. */
  readonly unread: number
  readonly available: number
  readonly running: number
  /** In a backoff. */
  readonly retrying: number
  /** By their keys, or by their children. */
  readonly blocked: number
  /** With those that sleep, or wait for a signal. */
  readonly scheduled: number | null
  /** Jobs that have succeeded, and are still kept. */
  readonly completed: number | null
  readonly dead: number | null
  /** False: the queue or a partition of its topic has no leader, so there may be more. */
  readonly isComplete: boolean
  readonly isPaused: boolean
  /** The same jobs by BullMQ's states, and totals. Left out: the queue has never had a job. */
  readonly tracked?: TrackedCounts
}

/** What is left out stays. */
export type KeySettings = {
  /** True: none of its jobs begins. False also ends the hold of a handler. */
  readonly isPaused?: boolean | undefined
  /** In a fair queue, keys share the slots in proportion to their weights, which go up to 1,000. Default: 1. */
  readonly weight?: number | undefined
  /** In the place of the queue's `maxRunningPerKey`, `ratePerKey` and `maxJobsPerKey`. 0 or empty: no limit. */
  readonly maxRunning?: number | undefined
  readonly rate?: string | undefined
  readonly maxJobs?: number | undefined
  /** True: its earlier weight and limits are dropped. */
  readonly resets?: boolean | undefined
}

export type KeyFilter = {
  /** `failures`: by their retrying and dead jobs. `full`: the keys whose sends are refused. `settings`: those that are paused or held, or have their own settings. Default: `largest`, which has all keys with unfinished or dead jobs. */
  readonly by?: 'largest' | 'oldest' | 'failures' | 'full' | 'settings' | undefined
  /** Only the keys with this text, in any case of letters. */
  readonly search?: string | undefined
  /** Up to 1,000. Default: 20. */
  readonly limit?: number | undefined
}

export type KeyInfo = {
  /** Null: the jobs without a key, or the caller may not read the queue's schedule. */
  readonly key: string | null
  readonly scheduled: number
  readonly available: number
  readonly running: number
  readonly retrying: number
  /** By this key, or by their children. */
  readonly blocked: number
  /** Its events that stay in the topic until it has fewer jobs. Left out: none. */
  readonly unread?: number
  readonly dead?: number
  /** Only from `key` and `setKey`. */
  readonly completed?: number
  /** True: its sends fail with `KEY_IS_FULL`. */
  readonly isFull?: boolean
  /** Of its jobs that are dead or are tried again. */
  readonly lastFailure?: { readonly at: number; readonly reason: string }
  /** How long its next job has been due. */
  readonly oldestMs: number
  /** Why none of its jobs may begin now. `backoff`: under order by key, an earlier job is in one. `wait`: one sleeps, or waits for a signal. */
  readonly limitedBy: 'paused' | 'hold' | 'rate' | 'running' | 'backoff' | 'wait' | 'dead' | null
  /** The dead job that holds it. */
  readonly heldBy?: { readonly id: string; readonly runId: string }
  /** Epoch milliseconds at which its hold ends, or its rate lets a job begin. */
  readonly until: number | null
  /** Its own. */
  readonly settings: Omit<KeySettings, 'isPaused' | 'resets'>
}

/** `delayed`: until its time, or in a backoff. `prioritized`: it waits, and has a priority. */
export type TrackedState = 'delayed' | 'prioritized' | 'waiting' | 'active' | 'completed' | 'failed'

/** The totals have the jobs that are no longer kept too. */
export type TrackedCounts = Readonly<Record<TrackedState | 'completedTotal' | 'failedTotal', number>> & {
  /** Until when the rate limit of BullMQ keeps jobs back, in epoch milliseconds. Null: it does not. */
  readonly limitedUntil: number | null
  /** Left out: no job waits for its children. */
  readonly waitingChildren?: number
}

export type WaitOptions = {
  /** Ends the wait, and not the job. */
  readonly signal?: AbortSignal | undefined
}

export type EventOptions = {
  /** The cursor of the last event that was handled, or `'0'` for all that are kept. Default: from now on. */
  readonly after?: string | undefined
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined
}

export type JobEvent = {
  /** `gap`: events before the next one are no longer kept. `drained`: no job waits or runs. */
  readonly event: TrackedEvent | (string & {})
  readonly cursor: string
  /** In epoch milliseconds. */
  readonly at: number
  readonly id?: string
  /** Of a job that is added. */
  readonly name?: string
  /** The state that the job has left. */
  readonly from?: TrackedState | 'waiting-children'
  readonly dueAt?: number
  readonly progress?: unknown
  readonly result?: unknown
  /** Of a job that has completed without its result: why that could not be stored. */
  readonly resultError?: string
  /** Of a job that has failed. */
  readonly reason?: string
  readonly attempts?: number
}

export type TrackedEvent =
  | Exclude<TrackedState, 'prioritized'>
  | 'waiting-children'
  | 'added'
  | 'duplicated'
  | 'progress'
  | 'stalled'
  | 'removed'
  | 'drained'
  | 'gap'

export type Job<Value> = {
  readonly value: Value
  /** The name of its queue. */
  readonly queue: string
  /** What `send` has returned. For a record that another producer wrote: its partition and offset, as `0-17`. */
  readonly id: string
  /** The key for idempotence: equal in all attempts and duplicates of this job. A later job with its id has another, and so has an event that is written again or replayed. */
  readonly runId: string
  /** When a scheduled job was due, in epoch milliseconds. For any other job: its timestamp. */
  readonly dueAt: number
  /** Bytes that are not UTF-8 are spelled as U+FFFD and hex digits. All calls that take a key take that spelling. */
  readonly key: string | null
  /** As text, spelled as keys are. Of a name that comes twice, the last one. */
  readonly headers: Readonly<Record<string, string>>
  /** The key and all headers as they were written. */
  readonly bytes: {
    readonly key: Uint8Array | null
    readonly headers: readonly { readonly name: string; readonly value: Uint8Array | null }[]
  }
  /** 1 at the first delivery. */
  readonly attempt: number
  /** True: if this attempt fails and counts, the job is dead. */
  readonly isLastAttempt: boolean
  /** As it was sent. */
  readonly name: string | null
  /** Stores how far a job has come: a percentage, or any JSON. It need not be awaited. */
  progress(progress: unknown): Promise<void>
  /** Adds a line to the log of a job. It need not be awaited. */
  log(line: string): Promise<void>
  /** Replaces the value of a job. Its next attempt gets the new one. */
  update(value: Value): Promise<void>
  /** Runs a function, and stores its result. A later attempt gets that result, and does not run it. */
  step<Returned>(name: string, run: () => Returned): Promise<AsJson<Awaited<Returned>>>
  /** Frees the worker for this time, of up to a year. The handler then runs again from its start, and passes this call. */
  sleep(name: string, time: Duration): Promise<void>
  /** The same until a signal with this name comes. Resolves with its value, or with undefined after the timeout. */
  waitForSignal<Signal = unknown>(name: string, options?: SignalWaitOptions): Promise<Signal | undefined>
  /** Writes an event to a topic, once, if this run of the handler completes the job. It throws inside a step. */
  publish(topic: string, event: NewEvent): void
  /** Null: it is no child. */
  readonly parent: { readonly queue: string; readonly id: string } | null
  /** Lists its children, with their results. */
  children<Result = unknown>(): ChildList<Result>
  /** Gives it more children, which begin at once. Those with ids that it has already are passed over. Resolves with how many are new. */
  addChildren<Child extends NewChild = NewChild>(children: Children<Child, Value>): Promise<number>
  /** How often its handler has thrown `WaitFor`. */
  readonly waits: number
  /** How often its handler has thrown `Retry` with `counts: false`, and the last reason. Null: never. */
  readonly postponed: { readonly count: number; readonly reason: string } | null
  readonly partition: number
  readonly offset: number
  /** Of the record, in epoch milliseconds. */
  readonly timestamp: number
  /** Aborts with a `QueueError`: `LOCK_LOST`, `JOB_TIMEOUT` or `WORKER_STOPPED`. Another worker may get the job then. `JOB_WAITS`: this run has ended in a wait. */
  readonly signal: AbortSignal
}

/** What it returns is the result of the job. */
export type Handler<Value, Result = unknown> = (job: Job<Value>) => Result | PromiseLike<Result>

/** A text such as `90s`, `15m` or `3d`, or milliseconds. */
export type Duration = string | number

/** A value as it comes back from JSON. A `Date` is then a string. */
export type AsJson<Given> = Given extends { toJSON(): infer Json }
  ? Json
  : Given extends object
    ? { [Name in keyof Given]: AsJson<Given[Name]> }
    : Given

export type SignalWaitOptions = {
  /** Up to a year. Default: it waits until the signal comes. */
  readonly timeout?: Duration | undefined
  /** The name under which its outcome is stored. To wait for one signal again, give another. Default: that of the signal. */
  readonly step?: string | undefined
}

/** The id of a job, one very job, or a key. */
export type SignalTarget = string | OneRun | { readonly key: string }

export type SignalOptions = {
  /** How long it is kept for a job that does not exist yet. For one that does, it is kept until that has completed. Default: `7d`. */
  readonly keep?: Duration | undefined
}

/** Times are epoch milliseconds. */
export type JobWait = {
  readonly step: string
  /** Null: the job sleeps. */
  readonly signal: string | null
  readonly since: number
  readonly until: number
}

export type StoredStep = {
  readonly name: string
  /** `failure`: it has thrown, and its handler has gone on to a wait. `sleep` and `signal`: it is a wait that has ended. */
  readonly kind: 'step' | 'failure' | 'sleep' | 'signal'
  /** Of the step, or the value of the signal. */
  readonly result: unknown
  /** In epoch milliseconds. */
  readonly at: number
}

export type JobRetryOptions = {
  /** True: its stored steps are deleted, so they run again. */
  readonly resetsSteps?: boolean | undefined
}

export type NewEvent = {
  /** A text. With `keySchema`, whatever fits that. */
  readonly key?: unknown
  /** Null writes a tombstone. */
  readonly value: unknown
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** Of the value. Default: `bytes` for a `Uint8Array`, and else `json`. */
  readonly format?: ValueFormat | undefined
  /** The cluster encodes the value as Avro, Protobuf or JSON Schema: with the schema that has this id, or with the latest of the subject `TOPIC-value`. */
  readonly schema?: 'latest' | number | undefined
  readonly keySchema?: 'latest' | number | undefined
  /** Of a Protobuf schema for the value. Default: its first. */
  readonly message?: string | undefined
}

export type WatchedJob<Result> = {
  readonly id: string
  readonly runId: string
  readonly phase: JobPhase
  /** Null: its handler has told none. */
  readonly progress: unknown
  /** Undefined unless it has completed. */
  readonly result: Result | undefined
  /** How its last attempt has failed. */
  readonly reason: string | null
  readonly waitsFor: JobWait | null
}

export type BatchJob<Value, Result = unknown> = Omit<Job<Value>, 'sleep' | 'waitForSignal'> & {
  /** Completes this job when the handler ends, also if that throws. */
  succeed(result?: Result): void
  /** Fails this job when the handler ends, as if its own handler had thrown this. */
  fail(error: unknown): void
}

/** The jobs are in their order. What it returns is not stored. */
export type BatchHandler<Value, Result = unknown> = (jobs: BatchJob<Value, Result>[]) => unknown

/** `concurrency` counts batches, and `timeoutMs` is for a whole one. */
export type BatchOptions<Value = unknown> = WorkOptions<Value> & {
  /** The most jobs of a batch. Default: 100. */
  readonly size?: number | undefined
  /** How long a job waits at most for its batch to fill. Default: 0. */
  readonly wait?: Duration | undefined
}

export type WorkOptions<Value = unknown> = {
  /** How many handlers run at a time. Default: 1. */
  readonly concurrency?: number | undefined
  /** How many jobs the worker holds beyond those that run. It makes short jobs faster, and a crash counts as a stall for them. Default: 0. */
  readonly prefetch?: number | undefined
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

export type WorkerStatus = {
  readonly state: 'working' | 'stopping' | 'stopped'
  /** For a readiness probe. False until the cluster has first answered, after 3 s without an answer, and while it refuses the worker. */
  readonly isConnected: boolean
  /** Why it is not connected. */
  readonly error: Error | null
  readonly running: number
  readonly concurrency: number
  readonly isPaused: boolean
}

export interface Worker extends AsyncDisposable {
  /** How many handlers run at a time. It can be set; a lower one ends no handler that runs. */
  concurrency: number
  /** Begins no more jobs until `resume`, and gives back those that it has prefetched. Resolves when its running jobs have ended, or it is resumed. */
  pause(): Promise<void>
  resume(): void
  /** Sends no request, so a probe may call it often. */
  status(): WorkerStatus
  /** Takes no more jobs. Resolves when each of its jobs is acknowledged or given back. A second call may shorten the grace. */
  stop(options?: StopOptions): Promise<void>
}

export type RetryOptions = Delay & {
  /** False: this attempt is not counted, as after a rate limit. Default: true. */
  readonly counts?: boolean | undefined
  /** True: no worker gets a job of this queue during the delay, as after a response of 429. */
  readonly holdsQueue?: boolean | undefined
  /** True: the same for the jobs with its key. */
  readonly holdsKey?: boolean | undefined
  /** True: the stored steps of the job are deleted, so they run again. */
  readonly resetsSteps?: boolean | undefined
  readonly cause?: unknown
}

/** The message of the tracing channel `dmq.queue.send`. A subscriber of `start` may add headers. */
export type SendTrace = {
  readonly queue: string
  /** The descendants of a flow follow the jobs that are sent, and name their queues. */
  readonly jobs: readonly {
    readonly id: string
    readonly queue?: string
    readonly headers: Record<string, string>
  }[]
  readonly error?: unknown
}

/** The message of the tracing channel `dmq.queue.attempt`. A subscriber of `start` may wrap the handler, to give it a context. */
export type AttemptTrace = {
  readonly job: Job<unknown>
  handler: Handler<unknown>
  readonly error?: unknown
}
