import { setTimeout as pause } from 'node:timers/promises'
import { findCoordinator } from '../../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { metadata } from '../../../src/shared/protocol/kafka/apis/metadata.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../src/shared/protocol/kafka/fields.ts'
import { within } from '../until.ts'
import { RawClient } from './raw-client.ts'
import {
  type Acknowledgement,
  type Place,
  ShareConsumer,
  type SharedRecord,
  sharedRecords,
} from './share-consumer.ts'

const ANSWER_MS = 10_000
const RETRY_MS = 200

/** `askedAt`: `process.hrtime.bigint()` before its fetch. */
export type Fetched = SharedRecord & { readonly askedAt: bigint }
export type Judged = Fetched & Pick<Acknowledgement, 'type'>

export type ShareWork = {
  readonly ports: readonly number[]
  readonly group: string
  readonly topic: string
  readonly maxRecords: number
  /** It fetches only this partition, counted round and round. Left out: all of them. */
  readonly partition?: number
  /** Gives each record its outcome. */
  readonly judge: (records: readonly Fetched[]) => Judged[] | Promise<Judged[]>
  /** Follows each `judge` that had records, with those outcomes that the leader has confirmed: none, if its answer is lost. */
  readonly confirmed: (records: readonly Judged[]) => void
  readonly signal: AbortSignal
}

/** Works as a member of a share group, at DMQ or at Kafka, until the signal aborts. After any failure it joins anew. */
export async function workShared(work: ShareWork): Promise<void> {
  for (let turn = 0; !work.signal.aborted; turn++) {
    const membership = new Membership(work)
    await membership.run(work.ports[turn % work.ports.length]!).catch(async error => {
      if (error instanceof TypeError) throw error
      membership.end()
      await pause(RETRY_MS)
    })
  }
}

class Membership {
  readonly #work: ShareWork
  readonly #member: ShareConsumer
  readonly #clients: RawClient[] = []
  readonly #failed = new AbortController()

  constructor(work: ShareWork) {
    this.#work = work
    this.#member = new ShareConsumer(work.group)
  }

  async run(port: number): Promise<void> {
    const first = await this.#connect(port)
    const found = await inTime(
      first.ask(findCoordinator, 3, { key: this.#work.group, keyType: 0, coordinatorKeys: [] }),
    )
    requireSuccess(found)
    const coordinator = await this.#connect(found.port)
    requireSuccess(await inTime(this.#member.heartbeat(coordinator, [this.#work.topic])))
    const fetching = Array.from(await this.#placesByPort(first), async ([port, places]) =>
      this.#fetch(await this.#connect(port), places),
    )
    await Promise.all([...fetching, this.#stay(coordinator)])
    await inTime(this.#member.leave(coordinator))
    this.end()
  }

  async #connect(port: number): Promise<RawClient> {
    const client = await inTime(RawClient.connect(port))
    this.#clients.push(client)
    if (this.#failed.signal.aborted) client.close()
    return client
  }

  async #placesByPort(client: RawClient): Promise<Map<number, Place[]>> {
    const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
    const asked = { topics: [{ topicId: NO_UUID, name: this.#work.topic }], allowAutoTopicCreation: false }
    const { brokers, topics } = await inTime(client.ask(metadata, 12, { ...asked, ...operations }))
    requireSuccess(topics[0]!)
    const { topicId, partitions } = topics[0]!
    const only = this.#work.partition
    const places = partitions
      .filter(({ partitionIndex }) => only === undefined || partitionIndex === only % partitions.length)
      .map(({ partitionIndex: partition, leaderId }) => {
        const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
        if (leader === undefined) throw new Error(`partition ${partition} has no leader`)
        return { topicId, partition, port: leader.port }
      })
    return Map.groupBy(places, ({ port }) => port)
  }

  async #stay(coordinator: RawClient): Promise<void> {
    const signal = AbortSignal.any([this.#work.signal, this.#failed.signal])
    while (await pause(2_000, true, { signal }).catch(() => false))
      requireSuccess(await inTime(this.#member.heartbeat(coordinator, [this.#work.topic])))
  }

  /** Each fetch carries the outcomes of the one before, as those of Kafka's Java client do. */
  async #fetch(leader: RawClient, places: readonly Place[]): Promise<void> {
    const { maxRecords, judge, confirmed, signal } = this.#work
    let judged: readonly Judged[] = []
    while (!signal.aborted) {
      const askedAt = process.hrtime.bigint()
      // With a wait, the confirmation of the last outcomes would wait too.
      const options = { maxRecords, maxWaitMs: judged.length > 0 ? 0 : 500 }
      const answer = await inTime(this.#member.fetch(leader, places, judged, options)).catch(() => null)
      const partitions = answer?.responses.flatMap(({ partitions }) => partitions) ?? []
      const isTaken = ({ partition }: Judged): boolean =>
        partitions.find(one => one.partitionIndex === partition)?.acknowledgeErrorCode === KAFKA_ERRORS.NONE
      if (judged.length > 0) confirmed(judged.filter(isTaken))
      if (answer === null) throw new Error('the leader does not answer')
      for (const one of [answer, ...partitions]) requireSuccess(one)
      judged = await judge((await sharedRecords(answer)).map(record => ({ ...record, askedAt })))
    }
    await inTime(this.#member.acknowledge(leader, judged, true))
  }

  end(): void {
    this.#failed.abort()
    for (const client of this.#clients) client.close()
  }
}

function inTime<T>(answer: Promise<T>): Promise<T> {
  return within('a broker', answer, ANSWER_MS)
}

function requireSuccess({ errorCode }: { readonly errorCode: number }): void {
  if (errorCode !== KAFKA_ERRORS.NONE) throw new Error(errorNameOf(errorCode))
}
