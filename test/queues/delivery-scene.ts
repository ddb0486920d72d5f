import assert from 'node:assert/strict'
import { after, before, type TestContext } from 'node:test'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import type { RecordLine } from 'dmq-wire/rest/record-schemas'
import { GROUPS_TOPIC, partitionOfId } from '../../src/shared/metadata/internal-topics.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { produceRequest } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { QueueScene } from './queue-scene.ts'

export const valuesOf = (jobs: readonly Pick<ReceivedJob, 'value'>[]) => jobs.map(({ value }) => value)
export const receiptsOf = (jobs: readonly ReceivedJob[]) => jobs.map(({ receipt }) => receipt)

export function headersOf({ headers }: Pick<ReceivedJob, 'headers'>): Record<string, unknown> {
  return Object.fromEntries(headers.map(({ name, value }) => [name, value]))
}

/** A {@link QueueScene} in which time leaps, nodes are killed, and topics are read. */
export class DeliveryScene extends QueueScene {
  readonly cluster: InnerCluster

  constructor(cluster: InnerCluster) {
    super(cluster)
    this.cluster = cluster
  }

  /** Locks end on the way. */
  advance(ms: number): Promise<void> {
    return this.cluster.nodes.expiryClock.advance(ms, () => {})
  }

  async configure(group: string, config: Record<string, string>): Promise<void> {
    await this.known(this.write('PATCH', '/configs', { group, config }))
  }

  /** Resolves when every storage node that runs knows of a change. */
  async known(change: Promise<unknown>): Promise<void> {
    await change
    await this.cluster.nodes.reached((await this.write('GET', '/configs')).version)
  }

  /** Gives a queue's log another target, past the guard of the routes: releases before 0.9 had none. */
  async retarget(topicName: string, target: string | null): Promise<void> {
    const config = { 'dmq.schedule.target': target }
    await this.known(
      this.cluster.nodes.atController(({ controller }) =>
        controller.duties.proposer.propose({ type: 'UpdateTopicConfigCommand', topicName, config }),
      ),
    )
  }

  async records(topic: string, query = ''): Promise<RecordLine[]> {
    return until(`the records of ${topic}`, async () => {
      const text = await (
        await fetch(`${this.cluster.storage[0]!.url}/api/v1/storage/records/${topic}?${query}`)
      ).text()
      const lines = text
        .trim()
        .split('\n')
        .map(line => JSON.parse(line))
      return lines.some(line => 'error' in line) ? null : lines.filter(line => 'offset' in line)
    })
  }

  /** Resolves with the records of a topic once it has so many. */
  arrived(topic: string, count: number): Promise<RecordLine[]> {
    return until(`${count} records in ${topic}`, async () => {
      const all = await this.records(topic)
      return all.length >= count ? all : null
    })
  }

  async drained(queue: string): Promise<void> {
    await until(`${queue} has no lag`, async () => (await this.describe(queue)).lag === 0)
  }

  /** Sends a batch to partition 0 by Kafka's protocol, and resolves with the leader's word on it. */
  async produce(name: string, batch: Buffer, transactionalId: string | null = null) {
    const client = await RawClient.connect(this.cluster.kafkaPorts[(await this.leaderOf(name)) - 1]!)
    const request = produceRequest({ name, topicId: '' }, batch, { transactionalId })
    return until(`${name} takes a batch`, async () => {
      const outcome = (await client.ask(produce, 9, request)).topics[0]!.partitions[0]!
      return [KAFKA_ERRORS.NOT_ENOUGH_REPLICAS, KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER].some(
        code => code === outcome.errorCode,
      )
        ? null
        : outcome
    }).finally(() => client.close())
  }

  leaderOf(topic: string, partition = 0): Promise<number> {
    return until(`${topic} has a leader`, async () => this.cluster.nodes.leaderOf(topic, partition)?.brokerId)
  }

  coordinatorOf(group: string): Promise<number> {
    return this.leaderOf(GROUPS_TOPIC, partitionOfId(group, 50))
  }

  /** Kills a storage node, and starts it again. Resolves when all partitions of these topics have all replicas in sync. */
  async bounce(brokerId: number, topics: readonly string[]): Promise<void> {
    const { nodes } = this.cluster
    await this.cluster.kill(brokerId)
    await nodes.start(brokerId)
    await until('all replicas are in sync', async () => {
      const all = [GROUPS_TOPIC, ...topics]
        .flatMap(name => nodes.image.topic(name) ?? [])
        .flatMap(topic => nodes.image.partitionsOf(topic))
      return all.every(({ isr, replicas }) => isr === 2 ** replicas.length - 1)
    })
  }

  /** Shrinks the memory for ids at the first node, so that a schedule has room for only so many more. */
  leaveRoom(t: TestContext, name: string, ids: number): void {
    const { nodes } = this.cluster
    const { schedules } = nodes.running[0]!.jobs
    const { queueLog } = schedules.of(nodes.leaderOf(name, 0)!)!
    const { jobsMax } = schedules
    const shrunk = jobsMax - schedules.capacityOf(queueLog) + ids
    // A mock of a property would remember each of its reads.
    Object.assign(schedules, { jobsMax: shrunk })
    // A test may shrink it several times.
    t.after(() => Object.assign(schedules, { jobsMax: Math.max(jobsMax, schedules.jobsMax) }))
  }

  async accept(queue: string, jobs: readonly ReceivedJob[]): Promise<void> {
    assert.deepEqual(await this.acknowledge(queue, { accept: receiptsOf(jobs) }), [])
  }
}

/** Starts one cluster for the tests of a `describe`. The result has its scene from the first test on. */
export function sharedScene(
  brokers: number,
  options: Parameters<typeof InnerCluster.start>[2] = {},
): { scene: DeliveryScene } {
  const shared = {} as { scene: DeliveryScene }
  before(async () => {
    shared.scene = new DeliveryScene(await InnerCluster.start(brokers, {}, options))
  })
  after(() => shared.scene?.cluster[Symbol.asyncDispose]())
  return shared
}
