/// <reference lib="esnext.disposable" preserve="true" />

/** Numbers of nodes, and the topics that there are from the start. */
export type ClusterOptions = {
  /** Number of brokers, 1 to 9. From 3 on, topics have three replicas. Default: 1. */
  readonly brokers?: number
  /** Topics by name: the number of partitions, or more options. */
  readonly topics?: Readonly<Record<string, number | TopicOptions>>
  /** Queues by name, as `dmq queue create` makes them: `{ emails: {} }`. */
  readonly queues?: Readonly<Record<string, QueueOptions>>
  /** Number of controllers: 1, 3 or 5. With more than one, another takes over when the controller fails. Default: 1. */
  readonly controllers?: number
  /** Configs of all brokers by Kafka's names, and options by the keys of `docs/reference/options.md`. */
  readonly config?: Readonly<Record<string, string>>
  /** Address at which brokers listen for clients, such as `0.0.0.0` for a service in a container. Default: `127.0.0.1`. */
  readonly host?: string
  /** Name by which clients reach the brokers. Default: `host`, or an address of this machine if that stands for all. */
  readonly advertisedHost?: string
  /** A folder that `dmq copy` has written. The cluster begins with its topics, records and groups. */
  readonly from?: string
  /** With this, every client has to log in (`SASL_PLAINTEXT`), and may do only what its user may. The user `admin` may do everything. */
  readonly security?: SecurityOptions
}

export type SecurityOptions = { readonly users?: Readonly<Record<string, UserOptions>> }

/** A user with its permissions, as `dmq user create` gives them. A name that ends with `*` is a prefix. */
export type UserOptions = {
  /** Default: its name and `-secret`. */
  readonly password?: string
  /** Topics that it may write. */
  readonly produce?: readonly string[]
  /** Topics that it may read. */
  readonly consume?: readonly string[]
  /** Queues to which it may send jobs, scheduled ones too. */
  readonly send?: readonly string[]
  /** Queues whose jobs it may run. */
  readonly work?: readonly string[]
  /** Queues whose jobs it looks up, lists, counts, retries, removes and purges. */
  readonly manage?: readonly string[]
  /** Queues whose jobs and results it only reads. */
  readonly watch?: readonly string[]
  /** Default, if it consumes: its own name. `billing-*` allows all that begin so. */
  readonly groups?: readonly string[]
  /** Default, if it produces: the same. */
  readonly transactionalIds?: readonly string[]
  /** `admin`, `operator` or `viewer`. */
  readonly roles?: readonly string[]
  /** Further rules, each for one resource. */
  readonly acls?: readonly AclOptions[]
}

export type AclOptions = {
  /** Kafka's name, such as `CREATE` or `DESCRIBE_CONFIGS`. */
  readonly operation: string
  readonly topic?: string
  readonly group?: string
  readonly transactionalId?: string
  readonly cluster?: boolean
  readonly deny?: boolean
}

/** As the option `sasl` of kafkajs takes it. */
export type Sasl = {
  readonly mechanism: 'scram-sha-512'
  readonly username: string
  readonly password: string
}

export type TopicOptions = {
  /** Number of partitions. Default: 1. */
  readonly partitions?: number
  /** Number of replicas. Default: 3, or as many as there are brokers. */
  readonly replicas?: number
  /** Configs by Kafka's names. */
  readonly config?: Readonly<Record<string, string>>
}

/** The settings of `dmq queue create`, with its defaults. But a new topic has one partition. */
export type QueueOptions = {
  /** The topic whose events become its jobs. False: none. Default: its name. */
  readonly topic?: string | false
  /** `earliest`, `latest`, a time ago such as `7d`, a time in ISO 8601, or a consumer group. Default: `earliest`. */
  readonly from?: string | { readonly group: string }
  /** @deprecated Every job has a status. */
  readonly track?: true
  /** @deprecated It is true of every queue. */
  readonly direct?: true
  /** Further configs of the queue. */
  readonly config?: Readonly<Record<string, string>>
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

/** What a job is made of. */
export type JobContent = {
  /** As the handler sees it. */
  readonly id: string
  readonly key: string | null
  /** Parsed JSON, or the text if it is none. */
  readonly value: unknown
  readonly headers: Readonly<Record<string, string>>
}

export type UnfinishedJob = JobContent & {
  /** `retrying`: in a backoff. `blocked`: behind an earlier job with its key. */
  readonly phase: 'scheduled' | 'available' | 'running' | 'retrying' | 'blocked'
  /** Attempts so far. One whose lock has expired does not count. */
  readonly attempts: number
  /** Of a job that is scheduled or retrying: epoch milliseconds by the cluster's clock. */
  readonly dueAt: number | null
  /** How its last attempt has failed. */
  readonly reason: string | null
}

export type DeadLetter = JobContent & { readonly attempts: number; readonly reason: string }

export type AdvanceOptions = {
  /** True: the locks of running jobs grow older too, as if their workers had died. */
  readonly endLocks?: boolean
}

export type Content = string | Uint8Array | null

export type NewRecord = {
  /** Decides the partition, as Kafka's clients do it. */
  readonly key?: Content
  readonly value?: Content
  /** By name, or as a list, in which a name may come twice. */
  readonly headers?:
    | Readonly<Record<string, string | Uint8Array>>
    | readonly { readonly name: string; readonly value: Content }[]
  readonly partition?: number
  /** Epoch milliseconds. */
  readonly timestamp?: number
}

export type Position = { readonly partition: number; readonly offset: number }

export type RecordsQuery = NonNullable<Parameters<Cluster['records']>[1]>

export type StoredRecord = Position & {
  readonly timestamp: number
  readonly key: string | null
  readonly value: string | null
  /** As text. Of a name that comes twice, the last one. */
  readonly headers: Readonly<Record<string, string>>
  /** All headers in their order. It is not enumerable: comparisons of whole records leave it out. */
  readonly headerList: readonly StoredHeader[]
  readonly keyBytes: Uint8Array | null
  readonly valueBytes: Uint8Array | null
}

export type StoredHeader = {
  readonly name: string
  readonly value: string | null
  readonly valueBytes: Uint8Array | null
}

/** The offset from which a group would go on reading a partition. */
export type CommittedOffset = Position & { readonly topic: string }

export type ResetOptions = {
  /** True: the topics and the queues of `startCluster` are there again, empty, and as they were first configured. */
  readonly keepTopics?: boolean
}

/** Time to wait, in milliseconds. Default: 10,000. */
export type Within = { readonly withinMs?: number }

/** The names of Kafka's requests that brokers answer. */
export type ApiName =
  | 'Produce'
  | 'Fetch'
  | 'ListOffsets'
  | 'Metadata'
  | 'ApiVersions'
  | 'SaslHandshake'
  | 'SaslAuthenticate'
  | 'InitProducerId'
  | 'OffsetForLeaderEpoch'
  | 'FindCoordinator'
  | 'JoinGroup'
  | 'SyncGroup'
  | 'Heartbeat'
  | 'LeaveGroup'
  | 'ConsumerGroupHeartbeat'
  | 'ConsumerGroupDescribe'
  | 'OffsetCommit'
  | 'OffsetFetch'
  | 'OffsetDelete'
  | 'DescribeGroups'
  | 'ListGroups'
  | 'DeleteGroups'
  | 'DeleteRecords'
  | 'AddPartitionsToTxn'
  | 'AddOffsetsToTxn'
  | 'EndTxn'
  | 'TxnOffsetCommit'
  | 'WriteTxnMarkers'
  | 'CreateTopics'
  | 'DeleteTopics'
  | 'CreatePartitions'
  | 'DescribeConfigs'
  | 'DescribeCluster'
  | 'AlterConfigs'
  | 'IncrementalAlterConfigs'
  | 'DescribeTopicPartitions'
  | 'DescribeLogDirs'
  | 'AlterReplicaLogDirs'
  | 'DescribeQuorum'
  | 'UnregisterBroker'
  | 'UpdateFeatures'
  | 'ElectLeaders'
  | 'AlterPartitionReassignments'
  | 'ListPartitionReassignments'
  | 'DescribeProducers'
  | 'DescribeTransactions'
  | 'ListTransactions'
  | 'DescribeAcls'
  | 'CreateAcls'
  | 'DeleteAcls'
  | 'DescribeClientQuotas'
  | 'AlterClientQuotas'
  | 'DescribeUserScramCredentials'
  | 'AlterUserScramCredentials'
  | 'ListConfigResources'
  | 'ShareGroupHeartbeat'
  | 'ShareGroupDescribe'
  | 'ShareFetch'
  | 'ShareAcknowledge'
  | 'DescribeShareGroupOffsets'
  | 'AlterShareGroupOffsets'
  | 'DeleteShareGroupOffsets'

/** Errors as Kafka names them. */
export type KafkaErrorName =
  | 'BROKER_ID_NOT_REGISTERED'
  | 'BROKER_NOT_AVAILABLE'
  | 'CLUSTER_AUTHORIZATION_FAILED'
  | 'CONCURRENT_TRANSACTIONS'
  | 'COORDINATOR_LOAD_IN_PROGRESS'
  | 'COORDINATOR_NOT_AVAILABLE'
  | 'CORRUPT_MESSAGE'
  | 'DELEGATION_TOKEN_AUTH_DISABLED'
  | 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'
  | 'DUPLICATE_RESOURCE'
  | 'FEATURE_UPDATE_FAILED'
  | 'FENCED_INSTANCE_ID'
  | 'FENCED_LEADER_EPOCH'
  | 'FENCED_MEMBER_EPOCH'
  | 'FETCH_SESSION_ID_NOT_FOUND'
  | 'FETCH_SESSION_TOPIC_ID_ERROR'
  | 'GROUP_AUTHORIZATION_FAILED'
  | 'GROUP_ID_NOT_FOUND'
  | 'GROUP_MAX_SIZE_REACHED'
  | 'GROUP_SUBSCRIBED_TO_TOPIC'
  | 'ILLEGAL_GENERATION'
  | 'ILLEGAL_SASL_STATE'
  | 'INCONSISTENT_GROUP_PROTOCOL'
  | 'INVALID_COMMIT_OFFSET_SIZE'
  | 'INVALID_CONFIG'
  | 'INVALID_FETCH_SESSION_EPOCH'
  | 'INVALID_GROUP_ID'
  | 'INVALID_PARTITIONS'
  | 'INVALID_PRODUCER_EPOCH'
  | 'INVALID_PRODUCER_ID_MAPPING'
  | 'INVALID_RECORD'
  | 'INVALID_RECORD_STATE'
  | 'INVALID_REGULAR_EXPRESSION'
  | 'INVALID_REPLICATION_FACTOR'
  | 'INVALID_REPLICA_ASSIGNMENT'
  | 'INVALID_REQUEST'
  | 'INVALID_REQUIRED_ACKS'
  | 'INVALID_SESSION_TIMEOUT'
  | 'INVALID_SHARE_SESSION_EPOCH'
  | 'INVALID_TIMESTAMP'
  | 'INVALID_TOPIC_EXCEPTION'
  | 'INVALID_TRANSACTION_TIMEOUT'
  | 'INVALID_TXN_STATE'
  | 'INVALID_UPDATE_VERSION'
  | 'KAFKA_STORAGE_ERROR'
  | 'LEADER_NOT_AVAILABLE'
  | 'LISTENER_NOT_FOUND'
  | 'LOG_DIR_NOT_FOUND'
  | 'MEMBER_ID_REQUIRED'
  | 'MESSAGE_TOO_LARGE'
  | 'MISMATCHED_ENDPOINT_TYPE'
  | 'NETWORK_EXCEPTION'
  | 'NON_EMPTY_GROUP'
  | 'NOT_COORDINATOR'
  | 'NOT_ENOUGH_REPLICAS'
  | 'NOT_ENOUGH_REPLICAS_AFTER_APPEND'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'OFFSET_METADATA_TOO_LARGE'
  | 'OFFSET_MOVED_TO_TIERED_STORAGE'
  | 'OFFSET_NOT_AVAILABLE'
  | 'OFFSET_OUT_OF_RANGE'
  | 'OPERATION_NOT_ATTEMPTED'
  | 'OUT_OF_ORDER_SEQUENCE_NUMBER'
  | 'POLICY_VIOLATION'
  | 'PRODUCER_FENCED'
  | 'REBALANCE_IN_PROGRESS'
  | 'REBOOTSTRAP_REQUIRED'
  | 'RECORD_LIST_TOO_LARGE'
  | 'REPLICA_NOT_AVAILABLE'
  | 'REQUEST_TIMED_OUT'
  | 'RESOURCE_NOT_FOUND'
  | 'SASL_AUTHENTICATION_FAILED'
  | 'SECURITY_DISABLED'
  | 'SHARE_SESSION_LIMIT_REACHED'
  | 'SHARE_SESSION_NOT_FOUND'
  | 'STALE_MEMBER_EPOCH'
  | 'THROTTLING_QUOTA_EXCEEDED'
  | 'TOPIC_ALREADY_EXISTS'
  | 'TOPIC_AUTHORIZATION_FAILED'
  | 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED'
  | 'TRANSACTIONAL_ID_NOT_FOUND'
  | 'TRANSACTION_ABORTABLE'
  | 'TRANSACTION_COORDINATOR_FENCED'
  | 'UNACCEPTABLE_CREDENTIAL'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'UNKNOWN_MEMBER_ID'
  | 'UNKNOWN_SERVER_ERROR'
  | 'UNKNOWN_TOPIC_ID'
  | 'UNKNOWN_TOPIC_OR_PARTITION'
  | 'UNRELEASED_INSTANCE_ID'
  | 'UNSTABLE_OFFSET_COMMIT'
  | 'UNSUPPORTED_ASSIGNOR'
  | 'UNSUPPORTED_COMPRESSION_TYPE'
  | 'UNSUPPORTED_ENDPOINT_TYPE'
  | 'UNSUPPORTED_FOR_MESSAGE_FORMAT'
  | 'UNSUPPORTED_SASL_MECHANISM'
  | 'UNSUPPORTED_VERSION'

/** A fault, and the requests that it meets: all of an API, or those about one topic or of one client. */
export type Failure = {
  readonly topic?: string
  readonly clientId?: string
  /** Number of requests that it meets. Default: 1. */
  readonly times?: number
  /** The answer comes this much later, in milliseconds. */
  readonly delayMs?: number
  /** Nothing is done, and this is the answer. */
  readonly error?: KafkaErrorName
  /** The connection closes: before anything is done, or after, so that only the answer is lost. */
  readonly drop?: 'before' | 'after'
}

export type SeenRequest = {
  readonly api: ApiName
  readonly version: number
  readonly clientId: string | null
  readonly topics: readonly string[]
  /** Epoch milliseconds. */
  readonly time: number
}

/** A running cluster, as a test holds it. */
export interface Cluster extends AsyncDisposable {
  /** Addresses for any Kafka client. */
  readonly brokers: string[]
  /** Address of the REST API, as the option `--bootstrap` of the commands takes it: with several controllers, that of each, with commas. */
  readonly restUrl: string
  /** The address for the serializers of a schema registry. */
  readonly schemaRegistryUrl: string
  /** The REST addresses of the brokers, for `connect({ urls })` of `dmq/queue`. */
  readonly urls: string[]
  /** Returns the login of a user of `security`, or of `admin`, as `connect` takes it. */
  login(user: string): { readonly user: string; readonly password: string }
  /** Returns the login of a user of `security`, or of `admin`. */
  sasl(user: string): Sasl
  /** Resolves when every partition can be written. */
  createTopic(name: string, options?: TopicOptions): Promise<void>
  /** Resolves when no broker knows the topic any more. */
  deleteTopic(name: string): Promise<void>
  /** Writes records as a producer with acks=all. Resolves with their positions. */
  produce(topic: string, ...records: NewRecord[]): Promise<Position[]>
  /**
   * Returns all records of a topic, in the order of partitions and offsets. `atLeast` waits for that number. If they do not come, the error says
   * what was there, and what the cluster did meanwhile. With `decode`, a key or a value that fits a schema of the registry is its JSON.
   */
  records(
    topic: string,
    query?: Within & { readonly atLeast?: number; readonly decode?: boolean },
  ): Promise<StoredRecord[]>
  /** Waits until the group has committed everything that its topics hold. The group need not exist yet. */
  consumed(group: string, within?: Within): Promise<void>
  /** Waits until the group has `members` (default: 1) or more, and they read all their partitions. What is written from then on reaches them. */
  assigned(group: string, query?: Within & { readonly members?: number }): Promise<void>
  /** Returns what the group has committed, in the order of topics and partitions. Empty if there is no such group. */
  committed(group: string): Promise<CommittedOffset[]>
  /** Resolves when every broker serves the queue. */
  createQueue(name: string, options?: QueueOptions): Promise<void>
  /** Returns the unfinished jobs in the order of partitions and offsets, and then the 1,000 scheduled ones that are due next. */
  jobs(queue: string): Promise<UnfinishedJob[]>
  /** Waits until each job is accepted or has its dead letter. Jobs that are scheduled for later do not count. */
  drained(queue: string, within?: Within): Promise<void>
  /** Waits until workers have done all that they can do now, and its events are written. Jobs in a backoff, a sleep or a wait may be left. Without a name: until all queues are idle at once. */
  idle(queue?: string, within?: Within): Promise<void>
  /** Returns the dead letters of a queue, the oldest first. `atLeast` waits for that number. */
  deadLetters(queue: string, query?: Within & { readonly atLeast?: number }): Promise<DeadLetter[]>
  /** Returns the last lines that the nodes have logged, the newest last. */
  logs(): Promise<string[]>
  /** Waits until brokers have the newest metadata, partitions have leaders, replicas are in sync, and groups are stable. */
  settled(within?: Within): Promise<void>
  /** Takes the broker's id: 1, 2, 3. */
  broker(id: number): Broker
  leader(topic: string, partition?: number): Promise<Broker>
  /** The node that decides about the cluster now. Clients do not know it. */
  controller(): Promise<Node>
  /** Cuts these brokers off from all others, the controller among them, until it is healed. Clients still reach all. */
  cut(...brokers: number[]): Promise<Fault>
  /** Makes every request to the bucket of tiered topics fail, until it is healed. The bucket is in memory. */
  failBucket(): Promise<Fault>
  /** Makes the next requests of this kind go wrong. */
  fail(api: ApiName, how: Failure): Promise<Fault>
  /** Returns the requests of clients, the newest last. */
  requests(api?: ApiName): Promise<SeenRequest[]>
  /**
   * Makes everything `ms` milliseconds older at once: records, transactions, what groups have committed, and members that are not connected any more.
   * Resolves when everything that is too old by then is gone, and the jobs that are due are available. Running jobs keep their locks.
   */
  advance(ms: number, options?: AdvanceOptions): Promise<void>
  /** Resets the cluster as if just started: no topics, no queues, no groups, no faults. */
  reset(options?: ResetOptions): Promise<void>
  /** Stops the cluster. A second call does no harm. A warning names clients that are still connected. */
  stop(): Promise<void>
}

export interface Node {
  readonly id: number
  /** Ends the node as with `kill -9`: its connections close, and what it had not written is lost. */
  kill(): Promise<void>
  /** Starts a killed node again, with what it had on its disk. Resolves when it serves. */
  start(): Promise<void>
  /** Silences the node, which stays alive, like a process that is stopped by a signal, or a machine that stands still. Others take over after a second. */
  pause(): Promise<void>
  /** Lets the node go on as if nothing had been. */
  resume(): Promise<void>
}

export interface Broker extends Node {
  /** Delays each answer of the broker to clients by `ms` milliseconds. */
  slow(ms: number): Promise<Fault>
}

/** A fault that was made on purpose. */
export interface Fault extends AsyncDisposable {
  /** Returns how many requests the fault has affected. */
  hits(): Promise<number>
  /** Ends the fault: later requests are not affected. */
  heal(): Promise<void>
}
