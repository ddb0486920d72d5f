import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import type { SharePartition } from '../../src/shared/protocol/rest/group-schemas.ts'
import { describeShareGroupOffsets, findCoordinator, GROUP } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { HOUR_MS } from '../harness/kafka/requests.ts'
import {
  type Acknowledgement,
  ShareConsumer,
  type SharedRecord,
  sharedRecords,
} from '../harness/kafka/share-consumer.ts'
import { until } from '../harness/until.ts'
import type { DeliveryScene } from '../queues/delivery-scene.ts'

type Config = Record<string, string>
type Options = { readonly config?: Config; readonly topicConfig?: Config; readonly assignment?: number[] }

export const TAKES_LETTERS = { 'errors.deadletterqueue.group.enable': 'true' }

export const valuesOf = (all: readonly SharedRecord[]) => all.map(({ record }) => record?.value?.toString())

export function createTopic(
  scene: DeliveryScene,
  topicName: string,
  config: Config = {},
  assignment?: number[],
) {
  const assignments = [assignment ?? scene.cluster.storage.map((_, i) => i + 1)]
  return scene.known(scene.write('POST', '/topics', { topicName, assignments, config }))
}

/** A member of a share group that is no queue. It reads the one partition of a topic by Kafka's protocol, and follows its leader. */
export class Member {
  readonly #t: TestContext
  readonly #scene: DeliveryScene
  readonly #topic: string
  readonly #consumer: ShareConsumer
  readonly #clients = new Map<number, RawClient>()

  /** Creates a topic, and a group with its name that has a topic for dead letters. No lock ends by itself. */
  static async ofNewGroup(t: TestContext, scene: DeliveryScene, name: string, options: Options = {}) {
    await createTopic(scene, name, options.topicConfig, options.assignment)
    await createTopic(scene, `dlq.${name}`, TAKES_LETTERS)
    await scene.configure(name, {
      'share.auto.offset.reset': 'earliest',
      'share.record.lock.duration.ms': `${HOUR_MS}`,
      'errors.deadletterqueue.topic.name': `dlq.${name}`,
      'errors.deadletterqueue.copy.record.enable': 'true',
      ...options.config,
    })
    return Member.join(t, scene, name)
  }

  static async join(t: TestContext, scene: DeliveryScene, group: string, topic = group): Promise<Member> {
    const member = new Member(t, scene, group, topic)
    // The first request for a coordinator creates the topic of the groups.
    await findGroup(await member.#clientAt(1), group)
    await until(`a member has joined ${group}`, async () => {
      await member.#consumer.heartbeat(await member.#clientAt(await scene.coordinatorOf(group)), [topic])
      return member.#consumer.assigned.length > 0
    })
    return member
  }

  private constructor(t: TestContext, scene: DeliveryScene, group: string, topic: string) {
    this.#t = t
    this.#scene = scene
    this.#topic = topic
    this.#consumer = new ShareConsumer(group)
  }

  async #clientAt(brokerId: number): Promise<RawClient> {
    const known = this.#clients.get(brokerId)
    if (known !== undefined && !known.socket.closed) return known
    const client = await RawClient.connect(this.#scene.cluster.kafkaPorts[brokerId - 1]!)
    this.#t.after(() => client.close())
    this.#clients.set(brokerId, client)
    return client
  }

  async #leader(): Promise<RawClient> {
    return this.#clientAt(await this.#scene.leaderOf(this.#topic))
  }

  /** Resolves with the first answer that has no error. */
  #fetch(maxRecords: number, maxWaitMs: number) {
    return until(`a fetch from ${this.#topic}`, async () => {
      const place = { topicId: this.#scene.cluster.nodes.image.topic(this.#topic)!.id, partition: 0 }
      const answer = await this.#consumer.fetch(await this.#leader(), [place], [], { maxRecords, maxWaitMs })
      const partitions = answer.responses.flatMap(one => one.partitions)
      return [answer, ...partitions].every(one => one.errorCode === KAFKA_ERRORS.NONE) && answer
    })
  }

  async fetch(maxRecords = 500, maxWaitMs = 0): Promise<SharedRecord[]> {
    return sharedRecords(await this.#fetch(maxRecords, maxWaitMs))
  }

  /** Takes one record without opening its batch. */
  takeUnopened(): Promise<SharedRecord> {
    return until(`a record of ${this.#topic}`, async () => {
      const { topicId, partitions } = (await this.#fetch(1, 500)).responses[0]!
      const { firstOffset: offset, deliveryCount } = partitions[0]!.acquiredRecords[0]!
      return { topicId, partition: 0, offset, deliveryCount, record: undefined }
    })
  }

  async take(count: number): Promise<SharedRecord[]> {
    const all: SharedRecord[] = []
    while (all.length < count)
      all.push(
        ...(await until(`${count} records of ${this.#topic}`, async () => {
          const some = await this.fetch(Math.min(1_500, count - all.length), 500)
          return some.length > 0 && some
        })),
      )
    return all
  }

  /** Resolves with the error code of the request, or else of its partition. */
  async tryTo(type: Acknowledgement['type'], records: readonly SharedRecord[]): Promise<number> {
    const all = records.map(({ topicId, partition, offset }) => ({ topicId, partition, offset, type }))
    const { errorCode, responses } = await this.#consumer.acknowledge(await this.#leader(), all)
    return errorCode || responses[0]!.partitions[0]!.errorCode
  }

  async acknowledge(type: Acknowledgement['type'], records: readonly SharedRecord[]): Promise<void> {
    assert.equal(await this.tryTo(type, records), KAFKA_ERRORS.NONE)
  }

  /** Takes so many records, accepts them, and resolves with their values. */
  async run(count: number) {
    const records = await this.take(count)
    await this.acknowledge('accept', records)
    return valuesOf(records)
  }

  async coordinator(): Promise<RawClient> {
    return this.#clientAt(await this.#scene.coordinatorOf(this.#consumer.groupId))
  }

  async leave(): Promise<void> {
    await this.#consumer.leave(await this.coordinator())
  }

  /** Resolves with its partition as the description of its group has it. */
  async partition(): Promise<SharePartition> {
    const { share } = await this.#scene.write('GET', `/consumer-groups/${this.#consumer.groupId}`)
    return share.partitions.find(({ topic }: SharePartition) => topic === this.#topic)
  }

  async reachesLag(lag: number): Promise<void> {
    const request = {
      groups: [{ groupId: this.#consumer.groupId, topics: [{ topicName: this.#topic, partitions: [0] }] }],
    }
    await until(`a lag of ${lag} in ${this.#topic}`, async () => {
      const { groups } = await (await this.coordinator()).ask(describeShareGroupOffsets, 1, request)
      return groups[0]!.topics[0]?.partitions[0]?.lag === lag
    })
  }
}

function findGroup(client: RawClient, key: string): Promise<unknown> {
  return until(`the coordinator of ${key}`, async () => {
    return (await client.ask(findCoordinator, 3, { key, keyType: GROUP })).errorCode === KAFKA_ERRORS.NONE
  })
}
