// From the node that a worker asks over HTTP to the leaders of the partitions.

import { bool, bytes, i32, i64, list, oneOf, optional, struct, text, uuid } from '../kafka/fields.ts'
import {
  ACCEPTED_ENDS,
  ACKNOWLEDGE_RESULTS,
  CHANGE_RESULTS,
  DROPPED_STATES,
  FINISHED_RESULTS,
  JOB_ACTIONS,
  OUTCOMES,
  REOPEN_RESULTS,
} from './job-codes.ts'
import { binaryMessage, type ResponseIn } from './message.ts'

const queue = { group: text, topicId: uuid }
const asker = { ...queue, worker: text, request: text }
/** For this long the worker's request has been at the node. If the worker has left since, it gets nothing. */
const ageMs = i32.tagged(0, 0).omissible()
const heldSuspects = struct({ count: i32, limit: i32 })

/**
 * Asks what the partitions that a node leads have for a worker, and locks nothing. `wakes`: the node that is to get
 * {@link wakeWorkers} when one that has nothing gets work; -1: none. The response lists the partitions that are ready.
 */
export const pollJobs = binaryMessage({
  name: 'jobs-look',
  version: 0,
  isIdempotent: true,
  request: { ...asker, wakes: i32, ageMs, waitMs: i32.tagged(1, 0).omissible() },
  response: {
    isUnknownGroup: bool,
    partitions: list(
      struct({
        partition: i32,
        /** As if the worker held no suspects in other partitions. */
        available: i32,
        hasRedelivery: bool,
        /** Null: there are none, neither ready nor with this worker. `queues/suspects.ts` explains them. */
        suspects: optional(
          struct({ offer: struct({ ordinary: i32, suspects: i32, suspectLimit: i32 }), held: heldSuspects }),
        ).tagged(0, 0),
        /** Records that are not committed yet, and that a worker who may wait can lock already. */
        early: i32.tagged(1, 0).omissible(),
      }),
    ),
    hasLeft: bool.tagged(0, 0),
  },
})

/** A leader tells a node whose workers wait that there is work. */
export const wakeWorkers = binaryMessage({
  name: 'jobs-wake',
  version: 0,
  isIdempotent: true,
  request: queue,
  response: {},
})

const content = bytes.nullable()

/** Acquires up to `max` jobs, from these partitions in turn. `isRedelivery`: returns those that the request has got before instead. */
export const acquireJobs = binaryMessage({
  name: 'jobs-take',
  version: 0,
  isIdempotent: false,
  request: {
    ...asker,
    call: text,
    lockMs: i32,
    max: i32,
    isRedelivery: bool,
    partitions: list(i32),
    ageMs,
    /** Those that the worker holds in all partitions. Null: only each partition knows its own. */
    suspects: optional(heldSuspects).tagged(1, 0),
    /** True: records may be locked before they are committed. The response waits for both. */
    isEarly: bool.tagged(2, 0).omissible(),
  },
  response: {
    /** Set if a lock is not known to be committed. The next leader may have it. */
    isDoubtful: bool,
    jobs: list(
      struct({
        partition: i32,
        offset: i64,
        stateEpoch: i64,
        lock: i64,
        lockMs: i32,
        deliveryCount: i32,
        timestamp: i64,
        key: content,
        value: content,
        // A name may be longer than a text of Kafka's protocol.
        headers: list(struct({ name: bytes, value: content })),
        /** Only for a tracked job: an operator has brought it back from its dead letter. */
        isRedriven: bool.tagged(0, 0).omissible(),
      }),
    ),
  },
})

/** `delayMs` -1: none is given. */
export const acknowledgeJobs = binaryMessage({
  name: 'jobs-acknowledge',
  version: 0,
  isIdempotent: true,
  request: {
    group: text,
    jobs: list(
      struct({
        topicId: uuid,
        partition: i32,
        offset: i64,
        stateEpoch: i64,
        lock: i64,
        type: oneOf(OUTCOMES),
        delayMs: i32,
        reason: text,
        countsAs: oneOf(ACCEPTED_ENDS).tagged(0, 0).omissible(),
      }),
    ),
  },
  response: { results: list(oneOf(ACKNOWLEDGE_RESULTS)) },
})

/** Gives back what a worker holds, or only what one call has got for it. The response lists the partitions where that is done. */
export const giveBackJobs = binaryMessage({
  name: 'jobs-give-back',
  version: 0,
  isIdempotent: true,
  request: { ...queue, worker: text, call: text.nullable(), partitions: list(i32) },
  response: { partitions: list(i32) },
})

/** Makes finished records available again. `leaderEpoch`: that of the record which is meant. */
export const reopenJobs = binaryMessage({
  name: 'jobs-reopen',
  version: 0,
  isIdempotent: true,
  request: {
    group: text,
    jobs: list(struct({ topicId: uuid, partition: i32, offset: i64, leaderEpoch: i32 })),
  },
  response: { results: list(oneOf(REOPEN_RESULTS)) },
})

const positions = list(struct({ topicId: uuid, partition: i32, offset: i64 }))

/** Retries or removes single jobs. */
export const changeJobs = binaryMessage({
  name: 'jobs-change',
  version: 0,
  isIdempotent: true,
  request: { group: text, action: oneOf(JOB_ACTIONS), jobs: positions, counts: bool.tagged(0, 0) },
  response: { results: list(oneOf(CHANGE_RESULTS)) },
})

/** Asks whether a group has finished these jobs. */
export const checkFinished = binaryMessage({
  name: 'jobs-finished',
  version: 0,
  isIdempotent: true,
  request: { group: text, jobs: positions },
  response: { results: list(oneOf(FINISHED_RESULTS)) },
})

/** Drops the jobs of one state that lie before these offsets. */
export const dropJobs = binaryMessage({
  name: 'jobs-drop',
  version: 0,
  isIdempotent: true,
  request: {
    group: text,
    state: oneOf(DROPPED_STATES),
    ends: list(struct({ topicId: uuid, partition: i32, offset: i64 })),
  },
  /** `counts`: for each of `ends`. */
  response: { results: list(oneOf(CHANGE_RESULTS)), counts: list(i64).tagged(0, 0) },
})

/** Hands out no job for `holdMs`; -1 ends a hold. The response lists the partitions where that is done. */
export const holdJobs = binaryMessage({
  name: 'jobs-hold',
  version: 0,
  isIdempotent: true,
  request: { ...queue, holdMs: i32, partitions: list(i32) },
  response: { partitions: list(i32) },
})

export type DeliveredJob = ResponseIn<typeof acquireJobs>['jobs'][number]
