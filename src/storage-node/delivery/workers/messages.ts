/** What the node that a worker asks over HTTP says to the leaders of the partitions. That node has checked the rights. */

import {
  type AnyMessages,
  messages,
  type RequestOf,
  type ResponseOf,
} from '../../../shared/protocol/kafka/apis/api.ts'
import { bool, bytes, i8, i32, i64, list, struct, text, uuid } from '../../../shared/protocol/kafka/fields.ts'
import type { Broker } from '../../broker/broker.ts'
import { PeerRequest } from '../../broker/peer-request.ts'

/** A {@link PeerRequest} that is not encoded when this node is the one asked. */
export class LeaderRequest<A extends AnyMessages> {
  readonly #remote: PeerRequest<A>
  readonly #local = new WeakMap<Broker, (request: RequestOf<A>) => Promise<ResponseOf<A>>>()

  constructor(name: string, api: A) {
    this.#remote = new PeerRequest(name, api, 0)
  }

  serve(broker: Broker, answer: (request: RequestOf<A>) => Promise<ResponseOf<A>>): void {
    this.#local.set(broker, answer)
    this.#remote.serve(broker.peers, answer)
  }

  /** Null: there is no answer. The request may have been heard. */
  ask(broker: Broker, brokerId: number, request: RequestOf<A>): Promise<ResponseOf<A> | null> {
    const local = brokerId === broker.place.brokerId ? this.#local.get(broker) : undefined
    return local?.(request) ?? this.#remote.ask(broker.peers, brokerId, request)
  }
}

const queue = { group: text, topicId: uuid }
const asker = { ...queue, worker: text, request: text }

/**
 * Asks what the partitions that a node leads have for a worker, and locks nothing. `wakes`: the node that is to get
 * {@link WAKE} when one that has nothing gets work; -1: none. The response lists the partitions that are ready.
 */
export const LOOK = new LeaderRequest(
  'jobs-look',
  messages({
    flexible: 0,
    request: { ...asker, wakes: i32 },
    response: {
      isUnknownGroup: bool,
      partitions: list(struct({ partition: i32, available: i32, hasRecall: bool })),
    },
  }),
)

export const WAKE = new LeaderRequest('jobs-wake', messages({ flexible: 0, request: queue, response: {} }))

const content = bytes.nullable()

/** Acquires up to `max` jobs, from these partitions in turn. `isRecall`: returns those that the request has got before instead. */
export const TAKE = new LeaderRequest(
  'jobs-take',
  messages({
    flexible: 0,
    request: { ...asker, call: text, lockMs: i32, max: i32, isRecall: bool, partitions: list(i32) },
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
        }),
      ),
    },
  }),
)

export const OUTCOMES = ['accept', 'release', 'giveBack', 'reject', 'renew'] as const
/** Results for each job. After `unknown` the request is repeated. */
export const ACKNOWLEDGED = { done: 0, lost: 1, unknown: 2 } as const

/** `type`: the place in {@link OUTCOMES}. `delayMs` -1: none is given. */
export const ACKNOWLEDGE = new LeaderRequest(
  'jobs-acknowledge',
  messages({
    flexible: 0,
    request: {
      group: text,
      jobs: list(
        struct({
          topicId: uuid,
          partition: i32,
          offset: i64,
          stateEpoch: i64,
          lock: i64,
          type: i8,
          delayMs: i32,
          reason: text,
        }),
      ),
    },
    response: { results: list(i8) },
  }),
)

/** Gives back what a worker holds, or only what one call has got for it. The response lists the partitions where that is done. */
export const GIVE_BACK = new LeaderRequest(
  'jobs-give-back',
  messages({
    flexible: 0,
    request: { ...queue, worker: text, call: text.nullable(), partitions: list(i32) },
    response: { partitions: list(i32) },
  }),
)

/** Results for each record. `deleted`: the offset has no record any more, or another one. */
export const REOPENED = { done: 0, deleted: 1, unknown: 2 } as const

/** Makes finished records available again. `leaderEpoch`: that of the record which is meant. */
export const REOPEN = new LeaderRequest(
  'jobs-reopen',
  messages({
    flexible: 0,
    request: {
      group: text,
      jobs: list(struct({ topicId: uuid, partition: i32, offset: i64, leaderEpoch: i32 })),
    },
    response: { results: list(i8) },
  }),
)

export type RequestIn<R> = R extends LeaderRequest<infer A> ? RequestOf<A> : never
export type ResponseIn<R> = R extends LeaderRequest<infer A> ? ResponseOf<A> : never
export type TakenJob = ResponseIn<typeof TAKE>['jobs'][number]
