import { crc32 } from 'node:zlib'
import type { Client } from '../../../shared/io/request-client.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import type { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { KafkaCall } from '../handler.ts'
import { FetchSession } from './fetch-session.ts'

/** A session that was not used for this long is forgotten. Kafka's `min.incremental.fetch.session.eviction.ms`. */
const IDLE_MS = 120_000
/** A session takes as much memory as so many of its partitions. */
const SESSION_COST = 4
const EPOCH_END = 2 ** 31
const IDS_FROM_VERSION = 13

type Request = RequestOf<typeof fetch>
type Kept = {
  readonly session: FetchSession
  /** Ids are easy to guess. To any other principal the session is not there. */
  readonly principal: string
  readonly hasIds: boolean
  epoch: number
  usedAt: number
  cost: number
  client: Client
}

/** The session of a request. `id` 0: it is not kept, and must be closed after the answer. `isCurrent`: no later request has come. */
export type Joined = {
  readonly session: FetchSession
  readonly id: number
  readonly isCurrent: () => boolean
}

/** The fetch sessions of a node. If there is no memory for another one, its client fetches without. */
export class FetchSessions {
  readonly #partitionsMax: number
  /** In the order in which they were last used. */
  readonly #kept = new Map<number, Kept>()
  #cost = 0
  #lastId: number

  /** `seed`: differs from process to process, so that no client takes a session of this one for its old one. */
  constructor(partitionsMax: number, seed: string) {
    this.#partitionsMax = partitionsMax
    this.#lastId = crc32(seed) % EPOCH_END
  }

  get count(): number {
    return this.#kept.size
  }

  /** Returns the session of a request, or an error code. `now`: milliseconds of the monotonic clock. */
  join(request: Request, { version, client, access }: KafkaCall, now: number): Joined | number {
    const { sessionId, sessionEpoch, topics, forgottenTopics } = request
    const hasIds = version >= IDS_FROM_VERSION
    const { principal } = access.caller
    const isOwn = this.#kept.get(sessionId)?.principal === principal
    if (sessionEpoch <= 0) {
      if (isOwn) this.#remove(sessionId)
      const session = new FetchSession()
      session.update(topics, [], true)
      const kept = { session, principal, hasIds, client, epoch: 1, usedAt: now, cost: 0 }
      const id = sessionEpoch === 0 && this.#keep(this.#nextId(), kept) ? this.#lastId : 0
      return { session, id, isCurrent: () => kept.epoch === 1 }
    }

    const kept = this.#kept.get(sessionId)
    if (kept === undefined || !isOwn) return KAFKA_ERRORS.FETCH_SESSION_ID_NOT_FOUND
    if (kept.epoch !== sessionEpoch) return KAFKA_ERRORS.INVALID_FETCH_SESSION_EPOCH
    if (kept.hasIds !== hasIds) return KAFKA_ERRORS.FETCH_SESSION_TOPIC_ID_ERROR
    const { session } = kept
    const epoch = (sessionEpoch + 1) % EPOCH_END || 1
    Object.assign(kept, { epoch, usedAt: now, client })
    session.update(topics, forgottenTopics, false)
    this.#kept.delete(sessionId)
    this.#cost -= kept.cost
    if (this.#keep(sessionId, kept)) return { session, id: sessionId, isCurrent: () => kept.epoch === epoch }
    session.close()
    return session.size === 0
      ? { session, id: 0, isCurrent: () => true }
      : KAFKA_ERRORS.FETCH_SESSION_ID_NOT_FOUND
  }

  /** False: the session is empty, or there is no memory for it. */
  #keep(id: number, kept: Kept): boolean {
    kept.cost = SESSION_COST + kept.session.size
    const fits = (): boolean => this.#cost + kept.cost <= this.#partitionsMax
    for (const [oldId, { usedAt, client }] of this.#kept) {
      if (kept.usedAt - usedAt < IDLE_MS && (client.isOpen || fits())) break
      this.#remove(oldId)
    }
    if (kept.session.size === 0 || !fits()) return false
    this.#kept.set(id, kept)
    this.#cost += kept.cost
    return true
  }

  #nextId(): number {
    do this.#lastId = (this.#lastId + 1) % EPOCH_END
    while (this.#lastId === 0 || this.#kept.has(this.#lastId))
    return this.#lastId
  }

  #remove(id: number): void {
    const kept = this.#kept.get(id)
    if (kept === undefined) return
    kept.session.close()
    this.#kept.delete(id)
    this.#cost -= kept.cost
  }
}
