export type ErrorRow = {
  /** The HTTP status. */
  readonly status: number
  /** The Kafka protocol error number; -1 where Kafka has none. */
  readonly kafka: number
  /** True if the same request can succeed later without being changed. */
  readonly retriable: boolean
  readonly meaning: string
}

function row(status: number, kafka: number, retriable: boolean, meaning: string): ErrorRow {
  return { status, kafka, retriable, meaning }
}

/**
 * Every failure that a user, an operator or another node can be told about: one row each.
 * `docs/reference/errors.md` lists the same rows; a test compares them.
 */
export const ERRORS = {
  INVALID_REQUEST: row(400, 42, false, 'The request is malformed.'),
  INVALID_TOPIC: row(400, 17, false, 'The topic name is invalid.'),
  INVALID_PARTITIONS: row(400, 37, false, 'The number of partitions is invalid.'),
  INVALID_REPLICATION_FACTOR: row(400, 38, false, 'The replication factor is invalid.'),
  INVALID_REPLICA_ASSIGNMENT: row(400, 39, false, 'The replica assignment is invalid.'),
  INVALID_CONFIG: row(400, 40, false, 'A config key or value is invalid.'),
  UNAUTHENTICATED: row(
    401,
    58,
    false,
    'Authentication failed: the credentials, or the proof of the cluster key, are missing or wrong.',
  ),
  TLS_REQUIRED: row(403, 31, false, 'The endpoint accepts only requests over TLS.'),
  TOPIC_AUTHORIZATION_FAILED: row(
    403,
    29,
    false,
    'Authorization failed: no ACL or role gives the user this permission on the topic.',
  ),
  GROUP_AUTHORIZATION_FAILED: row(
    403,
    30,
    false,
    'Authorization failed: no ACL or role gives the user this permission on the consumer group.',
  ),
  CLUSTER_AUTHORIZATION_FAILED: row(
    403,
    31,
    false,
    'Authorization failed: the user lacks this permission on the cluster, or the endpoint is for nodes only.',
  ),
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: row(
    403,
    53,
    false,
    'Authorization failed: no ACL or role gives the user this permission on the transactional id.',
  ),
  FORBIDDEN: row(
    403,
    31,
    false,
    "The request is cross-origin, or its Host header is not among the node's allowed hosts.",
  ),
  NOT_FOUND: row(404, -1, false, 'There is no such endpoint.'),
  UNKNOWN_TOPIC: row(404, 3, false, 'There is no such topic.'),
  UNKNOWN_TOPIC_ID: row(404, 100, true, 'The topic with this id was deleted, and a new topic has its name.'),
  UNKNOWN_PARTITION: row(404, 3, false, 'The topic has no such partition.'),
  UNKNOWN_BROKER: row(404, 102, false, 'No broker with this id is registered.'),
  UNKNOWN_RACK: row(404, -1, false, 'No broker is in this rack.'),
  UNKNOWN_GROUP: row(404, 69, false, 'There is no such consumer group.'),
  UNKNOWN_JOB: row(404, -1, false, 'There is no such job, or no scheduled job waits with this id.'),
  UNKNOWN_TRANSACTIONAL_ID: row(404, 105, false, 'No producer has used this transactional id.'),
  UNKNOWN_USER: row(404, 91, false, 'There is no such user.'),
  UNKNOWN_SUBJECT: row(404, -1, false, 'The schema registry has no such subject.'),
  UNKNOWN_SCHEMA_VERSION: row(404, -1, false, 'The subject has no such version.'),
  UNKNOWN_SCHEMA: row(404, -1, false, 'No schema has this id, or the subject does not have this schema.'),
  SUBJECT_SOFT_DELETED: row(404, -1, false, 'The subject is soft-deleted already.'),
  SUBJECT_NOT_SOFT_DELETED: row(
    404,
    -1,
    false,
    'A subject is soft-deleted before it is deleted permanently.',
  ),
  SCHEMA_VERSION_SOFT_DELETED: row(404, -1, false, 'The version is soft-deleted already.'),
  SCHEMA_VERSION_NOT_SOFT_DELETED: row(
    404,
    -1,
    false,
    'A version is soft-deleted before it is deleted permanently.',
  ),
  NO_SUBJECT_CONFIG: row(404, -1, false, 'The subject has no compatibility level of its own.'),
  NO_SUBJECT_MODE: row(404, -1, false, 'The subject has no mode of its own.'),
  INCOMPATIBLE_SCHEMA: row(409, -1, false, 'The schema breaks the compatibility level of its subject.'),
  USER_ALREADY_EXISTS: row(409, 92, false, 'A user with this name exists.'),
  NO_COPY: row(409, 44, false, 'The topic is not a target of dmq copy from that source.'),
  LAST_ADMIN: row(409, 44, false, 'The cluster would be left without an administrator.'),
  WOULD_CUT_OFF: row(409, -1, true, 'The new security mode would lock out nodes or clients.'),
  GROUP_NOT_EMPTY: row(409, 68, false, 'The consumer group has members.'),
  INTERNAL_TOPIC: row(
    409,
    17,
    false,
    'The topic is internal: it stores consumer offsets, transaction state, schemas or the jobs of a queue.',
  ),
  TOPIC_ALREADY_EXISTS: row(409, 36, false, 'A topic with this name exists.'),
  DUPLICATE_BROKER: row(409, 101, true, 'Another live process has this broker id.'),
  STALE_BROKER_EPOCH: row(409, 77, false, 'The broker epoch is stale: the broker has registered again.'),
  FENCED_LEADER_EPOCH: row(409, 74, false, 'The partition has a newer leader epoch.'),
  INVALID_UPDATE_VERSION: row(
    409,
    95,
    true,
    'The partition epoch is stale: the partition has changed since it was read.',
  ),
  INELIGIBLE_REPLICA: row(
    409,
    107,
    true,
    'A proposed ISR member is not ONLINE with that broker epoch. Or a reassignment cannot be cancelled, because its new replicas are needed.',
  ),
  REASSIGNMENT_IN_PROGRESS: row(409, 60, true, 'A reassignment of the partition is in progress.'),
  NO_REASSIGNMENT_IN_PROGRESS: row(409, 85, false, 'No reassignment of the partition is in progress.'),
  PREFERRED_LEADER_NOT_AVAILABLE: row(409, 80, true, 'The preferred replica cannot be elected leader now.'),
  ELIGIBLE_LEADERS_NOT_AVAILABLE: row(409, 83, true, 'No replica is eligible to be elected leader.'),
  ELECTION_NOT_NEEDED: row(
    409,
    84,
    false,
    'The partition already has the leader that the election asks for.',
  ),
  FEATURE_UPDATE_FAILED: row(
    409,
    96,
    true,
    'The feature, such as metadata.version, cannot be set to this level, or not yet.',
  ),
  BROKER_HAS_REPLICAS: row(409, 42, false, 'The broker still holds replicas.'),
  NOT_ENOUGH_BROKERS: row(409, 38, true, 'Too few live brokers for this placement.'),
  LEADER_NOT_AVAILABLE: row(409, 5, true, 'The partition has no leader now.'),
  CLUSTER_ID_MISMATCH: row(409, 104, false, 'The message is from another cluster.'),
  NODE_NOT_RECOGNIZED: row(
    503,
    104,
    true,
    'The sender has the cluster key and the id of a node, but the receiver knows another process by that id.',
  ),
  VOTER_MISMATCH: row(
    409,
    125,
    false,
    'The sender or receiver of a Raft message is not the voter that the quorum has recorded.',
  ),
  MEMBERSHIP_CHANGE_REFUSED: row(
    409,
    -1,
    true,
    "This change of the quorum's members is not allowed, or not yet.",
  ),
  IDEMPOTENCY_KEY_REUSED: row(
    409,
    -1,
    false,
    'The Idempotency-Key was already used for a different request.',
  ),
  SCHEDULE_FULL: row(
    409,
    44,
    false,
    'The leader of a schedule has no room for another unique or repeating job.',
  ),
  KEY_IS_FULL: row(409, -1, false, 'The key of the job has as many unfinished jobs as its queue allows.'),
  NO_ROOM_FOR_CHILDREN: row(
    409,
    -1,
    false,
    'A handler adds children for which the node has no memory, and to wait would not help.',
  ),
  AMBIGUOUS_JOB: row(409, -1, false, 'Several unfinished or dead jobs have this id. Name one by its offset.'),
  QUEUE_IS_DIRECT: row(
    409,
    -1,
    false,
    'dmq-queue 0.8 has written a job to the topic of its queue. It then adds it to the queue by itself.',
  ),
  LOCK_LOST: row(409, -1, false, 'The attempt that the request names has ended, or another has begun.'),
  JOB_ID_TAKEN: row(
    409,
    -1,
    false,
    "A dead unique job is not retried while another job has its id. A send cannot have the id of an event's job.",
  ),
  SEARCH_INCOMPLETE: row(
    409,
    -1,
    false,
    'The job may be among those that a queue is still migrating: try again. Or a list has lost its place: begin it again.',
  ),
  VERSION_CHANGED: row(
    409,
    -1,
    false,
    'The metadata has changed since the plan was made, or a delayed job since the version that was named. Nothing was done.',
  ),
  VERSION_COMPACTED: row(410, -1, false, 'The metadata changes since that version are no longer retained.'),
  BODY_TOO_LARGE: row(413, 10, false, 'The request body is over the limit.'),
  UNSUPPORTED_MEDIA_TYPE: row(415, -1, false, 'The request body is not JSON.'),
  INVALID_SCHEMA: row(422, -1, false, 'The schema does not parse, or a reference is missing.'),
  INVALID_SUBJECT: row(422, -1, false, 'The name of the subject is not legal, or names a context.'),
  INVALID_SCHEMA_VERSION: row(422, -1, false, 'The version is neither a number from 1 on, nor latest.'),
  INVALID_COMPATIBILITY_LEVEL: row(
    422,
    -1,
    false,
    'The compatibility level is unknown, or the setting is not supported.',
  ),
  INVALID_REGISTRY_MODE: row(422, -1, false, 'The mode of the schema registry is unknown.'),
  SCHEMA_TOO_LARGE: row(422, -1, false, 'The schema, its references or the whole registry are over a limit.'),
  SCHEMA_TOO_COMPLEX: row(422, -1, false, 'The work on the schema takes too much time or memory.'),
  SCHEMA_MISMATCH: row(422, 87, false, 'The value does not fit its schema.'),
  SCHEMA_REFERENCED: row(422, -1, false, 'Other schemas refer to this one.'),
  SCHEMA_OPERATION_NOT_PERMITTED: row(422, -1, false, 'The mode forbids this, or the registry is read-only.'),
  INTERNAL: row(500, -1, false, 'A bug in DMQ; the node has logged it.'),
  NOT_CONTROLLER: row(503, 41, true, 'This node is not the controller.'),
  NO_CONTROLLER: row(503, 41, true, 'There is no controller now.'),
  COORDINATOR_NOT_AVAILABLE: row(
    503,
    15,
    true,
    'The group coordinator or transaction coordinator is not available.',
  ),
  RECORDS_UNREADABLE: row(503, 56, true, 'The leader of the partition cannot read its records.'),
  REGISTRY_UNAVAILABLE: row(
    503,
    -1,
    true,
    'The topic of the schema registry has no leader now. Nothing was changed.',
  ),
  STORAGE_FULL: row(503, 56, true, 'The disk of the controller is nearly full.'),
  ISSUER_UNAVAILABLE: row(502, -1, true, 'The OpenID Connect provider for single sign-on is unreachable.'),
  THROTTLING_QUOTA_EXCEEDED: row(
    429,
    89,
    true,
    'The client is throttled by its quota, and nothing was written. Retry-After has the seconds to wait.',
  ),
  OVERLOADED: row(503, 89, true, 'Too many requests of this kind are in flight.'),
  COMMIT_TIMEOUT: row(504, 7, true, 'The write timed out before it was committed: its outcome is unknown.'),
  VERSION_TIMEOUT: row(504, 7, true, 'The request timed out before the node had that metadata version.'),
} as const satisfies Record<string, ErrorRow>

export type ErrorCode = keyof typeof ERRORS

/** A failure to report. Its code is a row of {@link ERRORS}. Its message says what was given, what was expected, and what to do. */
export class DmqError extends Error {
  override name = 'DmqError'
  readonly code: ErrorCode
  readonly details: Readonly<Record<string, unknown>> | undefined

  constructor(code: ErrorCode, message: string, details?: Readonly<Record<string, unknown>>) {
    super(message)
    this.code = code
    this.details = details
  }
}

/** For `catch`, where the caller can do without the result. Any error but a {@link DmqError} is a bug, and is thrown on. */
export function nullIfRefused(error: unknown): null {
  if (error instanceof DmqError) return null
  throw error
}

/**
 * Returns the message and details of an error that has a remedy. The remedy is written for users of REST. It is also in the details,
 * so that a client whose users know other terms (the CLI) can replace it.
 */
export function remedied(
  fact: string,
  remedy: string,
  details: Readonly<Record<string, unknown>> = {},
): [message: string, details: Readonly<Record<string, unknown>>] {
  return [`${fact} ${remedy}`, { ...details, remedy }]
}

/** Reason why a start, or a running process, cannot go on. It is printed as one clear line, without a stack. */
export class FatalError extends Error {
  override name = 'FatalError'
}

/**
 * True for an error that is no bug: a start that cannot go on, a damaged log, or a refusal of the operating system (a file of
 * another user, a full disk). Its message says what is wrong, and a stack would only hide that.
 */
export function isExplained(error: unknown): boolean {
  return error instanceof FatalError || (error as Error).name === 'DamagedLog' || isOfSystem(error)
}

/** True for an error of the operating system, such as a file of another user. It says nothing about the content of the file. */
export function isOfSystem(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall !== undefined
}

/** Returns the message of an error on one line. Messages of parsers may have line breaks: they quote the file. */
export function lineOf(error: unknown): string {
  return messageOf(error).replaceAll(/\s+/g, ' ').trim()
}

/** Returns the message of a thrown value. If all addresses of a host refuse, Node's error has none: it is made of the errors inside. */
export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && error.message === '') return error.errors.map(messageOf).join('; ')
  return error instanceof Error ? error.message : String(error)
}
