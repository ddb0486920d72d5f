// It stands apart from the schemas, so that a worker loads no schema library.

import { QUEUE_SETTINGS } from '../base/queue-settings.ts'

/** The most jobs in one response, and in each list of acknowledgements. */
export const JOBS_MAX = 1_000

/** With this header, one partition without a leader does not fail a request. Its receipts are listed as `undecided`. */
export const PREFER_PARTIAL = { prefer: 'partial' } as const

/** In a response about jobs: the id of the broker that leads all partitions of the topic, if that is another one. */
export const LEADER_HEADER = 'x-leader-id'
/** In the response of a storage node to `/health/ready`: its own id. */
export const BROKER_HEADER = 'x-broker-id'

/** The most unique jobs in one request. */
export const UNIQUE_JOBS_MAX = 5_000

/** The most queues of one worker. */
export const QUEUES_MAX = 32
/** One request asks how this many jobs have ended, at most. */
export const OUTCOMES_MAX = 500

/** The highest `maxRunning` of a queue. */
export const [, RUNNING_MAX] = QUEUE_SETTINGS.maxRunning.range
/** The partition of a job that a queue has handed out. It has no record, and its offset only names it. */
export const NO_PARTITION = -1
/** `dmq-queue` 0.8 first writes a job to its topic, with this preference. That is refused, and it then adds the job to the queue. */
export const PREFER_DIRECT = 'direct'

/** `dmq explain` names a key with so many jobs behind its first. */
export const BLOCKED_MIN = 100

/** A queue reads no more of its topic while so many of those jobs could run. So the backlog of a topic takes no memory. */
export const READY_MAX = 1_000
/** Nor while it has so many dead jobs: a bug in a handler must not turn a whole topic into those. */
export const DEAD_MAX = 100_000
