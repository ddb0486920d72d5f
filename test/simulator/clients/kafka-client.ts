import {
  INTERNAL_PARTITIONS,
  INTERNAL_TOPICS,
  partitionOfId,
} from '../../../src/shared/metadata/internal-topics.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { fetch } from '../../../src/shared/protocol/kafka/apis/fetch.ts'
import { ConnectionClosed } from '../../../src/shared/protocol/kafka/client-connection.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import type { Chance } from '../../harness/chance.ts'
import { KafkaConnections } from '../brokers/kafka-connection.ts'
import type { Caller } from '../brokers/wire.ts'
import type { BrokerWorld } from '../brokers/world.ts'
import type { Trace } from '../trace.ts'
import { ProcessLife } from '../world/process-life.ts'
import type { Timeline } from '../world/timeline.ts'

/** Node id of the clients. It is no machine of the cluster, and its cables are never cut. */
export const CLIENT = 1_000
/** Date at the start of a run, in epoch milliseconds. Near that of the machines. */
const EPOCH = 1_700_000_000_000
const TIMEOUT_MS = 3_000
const TRIES = 8
const RETRY_MS = 100

/** A partition whose leader a client asks. In internal topics the leader is the coordinator. */
export type Place = { readonly topic: string; readonly partition: number }

export function coordinatorOf(topic: string, id: string): Place {
  return { topic, partition: partitionOfId(id, INTERNAL_PARTITIONS) }
}

/** Errors that pass: a client that asks again may get its answer. */
const PASSING: ReadonlySet<number> = new Set([
  KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
  KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER,
  KAFKA_ERRORS.REQUEST_TIMED_OUT,
  KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS,
  KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE,
  KAFKA_ERRORS.NOT_COORDINATOR,
  KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
  KAFKA_ERRORS.CONCURRENT_TRANSACTIONS,
  KAFKA_ERRORS.UNSTABLE_OFFSET_COMMIT,
])

export type KafkaClientParts = {
  /** Its number in the trace. */
  readonly id: number
  readonly world: BrokerWorld
  readonly chance: Chance
  readonly trace: Trace
}

/** Returns the date at a time of the world. */
export function epochAt(now: number): number {
  return EPOCH + Math.floor(now)
}

export function isPassing(errorCode: number): boolean {
  return PASSING.has(errorCode)
}

/** One process that speaks Kafka's protocol. It dies, or stands still, with its life. */
export class KafkaClient implements Caller {
  readonly nodeId = CLIENT
  readonly life = new ProcessLife()
  readonly #world: BrokerWorld
  readonly #chance: Chance
  readonly #trace: Trace
  readonly #connections: KafkaConnections
  readonly id: number
  /** Leaders as this client knows them. It never goes back to an older one, as Kafka's clients do not. */
  readonly #leaders = new Map<string, { readonly epoch: number; readonly leader: number | null }>()
  /** Requests without an answer: each may still be on its way, and come late. */
  unanswered = 0

  constructor({ id, world, chance, trace }: KafkaClientParts) {
    this.id = id
    this.#world = world
    this.#chance = chance
    this.#trace = trace
    this.#connections = new KafkaConnections(world.wire, this, chance)
  }

  get #timeline(): Timeline {
    return this.#world.cluster.timeline
  }

  get now(): number {
    return this.#timeline.now
  }

  /** The date, in epoch milliseconds. */
  get epoch(): number {
    return epochAt(this.now)
  }

  sleep(ms: number): Promise<void> {
    return new Promise(resolve => {
      this.#timeline.after(ms, () => this.life.enter('timer', resolve))
    })
  }

  /** Stops the process for this long. */
  pause(ms: number): void {
    this.life.pause(ms, this.#timeline)
  }

  /** Ends the process. The promise never settles: its caller does not go on. */
  end(): Promise<never> {
    this.life.end()
    return new Promise(() => {})
  }

  /** Resolves with null if no leader is known or no answer came. */
  async ask<A extends AnyApi>(
    place: Place,
    api: A,
    version: number,
    request: RequestOf<A>,
    timeoutMs = TIMEOUT_MS,
  ): Promise<ResponseOf<A> | null> {
    const leader = this.#leaderOf(place)
    if (leader === null) return null

    // Kafka's clients, too, keep requests that wait apart from those to coordinators.
    const purpose =
      api.key === fetch.key
        ? `${place.topic} ${place.partition}`
        : INTERNAL_TOPICS.has(place.topic)
          ? place.topic
          : ''
    const response = await this.#connections
      .to(leader, purpose)
      .client.ask(api, version, request, { timeoutMs })
      .catch(error => (error instanceof ConnectionClosed ? null : Promise.reject(error)))

    this.#trace.note(leader, api.name, () => `client ${this.id}: ${responseText(response)}`)
    if (response === null) this.unanswered += 1
    return response
  }

  /** Asks again for as long as that may help. `codeOf` finds the error code in an answer. Resolves with the last answer, or with null if none came. */
  async askWithRetries<A extends AnyApi>(
    place: Place,
    api: A,
    version: number,
    request: RequestOf<A>,
    codeOf: (answer: ResponseOf<A>) => number,
  ): Promise<ResponseOf<A> | null> {
    for (let left = TRIES; ; left--) {
      const answer = await this.ask(place, api, version, request)
      if ((answer !== null && !PASSING.has(codeOf(answer))) || left === 1) return answer
      await this.sleep(this.#chance.exponential(RETRY_MS))
    }
  }

  /** Looks up the leader in the metadata of some broker. */
  #leaderOf({ topic, partition }: Place): number | null {
    const name = `${topic}/${partition}`
    const known = this.#leaders.get(name)
    const image = this.#chance.pick(this.#world.machines).process?.copy.image
    const row = image?.topic(topic)?.rows[partition]
    if (image === undefined || row === undefined) return known?.leader ?? null
    const { leader, leaderEpoch: epoch } = image.partition(row)
    if (known !== undefined && known.epoch > epoch) return known.leader
    this.#leaders.set(name, { epoch, leader })
    return leader
  }
}

/** Returns an answer as JSON, with the length of bytes instead of the bytes. */
function responseText(response: object | null): string {
  if (response === null) return 'no answer'
  const short = (_: string, value: unknown): unknown =>
    (value as { type?: string } | null)?.type === 'Buffer'
      ? (value as { data: unknown[] }).data.length
      : value
  return JSON.stringify(response, short)
}
