import type { Advice } from './advice.ts'

/** A fact, with its beginning and its causes. The chain of causes goes down to what the history knows. */
export type Finding = {
  readonly code: FindingCode
  /** A sentence without its time; names brokers and partitions. */
  readonly what: string
  /** Epoch milliseconds. */
  readonly since?: number
  /** Metadata version that brought it about, if the history reaches back to it. */
  readonly version?: number
  readonly remedy?: string
  /** The parts of the remedy that are commands, in their order. */
  readonly commands?: readonly string[]
  readonly because: readonly Finding[]
}

export type FindingCode =
  | 'HEALTHY'
  | 'NO_LEADER'
  | 'UNDER_MIN_ISR'
  | 'NOT_IN_SYNC'
  | 'NOT_ELIGIBLE'
  | 'ELIGIBLE'
  | 'LEFT_ISR'
  | 'LED_BY_ANOTHER'
  | 'MOVING'
  | 'MOVE_WAITS'
  | 'MOVE_QUEUED'
  | 'UNCLEAN_ELECTION_OFF'
  | 'BROKER_AWAY'
  | 'BROKER_GONE'
  | 'HOST_AWAY'
  | 'HOST_RUNS'
  | 'HOST_SHARED'
  | 'BROKER_LATE'
  | 'BROKER_DRAINS'
  | 'LEVEL_TOO_LOW'
  | 'NOT_DRAINED'
  | 'DRAINED'
  | 'STILL_NEEDED'
  | 'WITHOUT_LEADER'
  | 'BALANCE_DUE'
  | 'NOBODY_READS'
  | 'REBALANCING'
  | 'MEMBER_AWAITED'
  | 'LAGS'
  | 'NEARS_RETENTION'
  | 'DELETED_UNREAD'
  | 'COMMITTED_LAST'
  | 'QUEUE_PAUSED'
  | 'QUEUE_LAGS'
  | 'QUEUE_LIMITED'
  | 'READERS_MISS_JOBS'
  | 'RUNS_SKIPPED'
  | 'REPEATS_PAUSED'
  | 'SCHEDULER_STOPPED'
  | 'JOB_RUNS_LONG'
  | 'SCHEDULE_FULL'
  | 'HISTORY_DROPPED'
  | 'WORKERS_BUSY'
  | 'OLDEST_JOB'
  | 'LIMIT_REACHED'
  | 'JOBS_ISOLATED'
  | 'TOPIC_IS_COPY'
  | 'KEY_BLOCKS'
  | 'KEYS_HELD'
  | 'KEYS_HELD_BY_DEAD_JOBS'
  | 'DEAD_JOBS_UNREAD'
  | 'KEY_BACKLOG'
  | 'KEYS_FAIL'
  | 'KEYS_FULL'
  | 'SENDS_WAIT'
  | 'FLOW_WAITS'
  | 'CHILD_WAITS'
  | 'LETTERS_UNWRITTEN'
  | 'EVENTS_UNWRITTEN'
  | 'JOBS_DEAD'
  | 'JOBS_LOST'
  | 'RETENTION_WAITS'
  | 'SUBSCRIPTION_STOPPED'
  | 'QUEUE_RESTS'
  | 'SCHEDULE_LATE'
  | 'JOB_REFUSED'
  | 'TRANSACTION_OPEN'
  | 'TRANSACTION_LOST'
  | 'DISK_MISSING'
  | 'CANNOT_WRITE'
  | 'DISK_FILLS'
  | 'TAKES_ROOM'
  | 'QUEUE_LACKS_DISK'
  | 'RECORDS_DAMAGED'
  | 'RECORDS_MISSING'
  | 'LOGS_KEPT'
  | 'COMPACTION_DELAYED'
  | 'TIER_FAILS'
  | 'TIER_WAITS'
  | 'TIER_UNREADABLE'
  | 'TIER_UNCLAIMED'
  | 'TIER_NEWER'
  | 'LISTENER_MISSING'
  | 'ACCESS_ALLOWED'
  | 'ACCESS_DENIED'
  | 'ACCESS_NOTE'
  | 'CERTIFICATE_EXPIRES'
  | 'NO_CONTROLLER'
  | 'VOTER_AWAY'
  | 'VOTER_MISSING'
  | 'VOTER_JOINS'
  | 'VOTERS_OUTDATED'
  | 'DIVERGED'
  | 'NO_BROKER'
  | 'NO_CLUSTER'
  | 'STRANGER'
  | 'OTHER_CLUSTER'

/** Time and version at which something came about, as far as they are known. */
export type Origin = { readonly since?: number; readonly version?: number }

export type Details = Partial<Omit<Finding, 'code' | 'what' | 'remedy'>> & {
  readonly remedy?: string | Advice
}

export function finding(code: FindingCode, what: string, { remedy, ...more }: Details = {}): Finding {
  return { code, what, because: [], ...more, ...(typeof remedy === 'string' ? { remedy } : remedy) }
}
