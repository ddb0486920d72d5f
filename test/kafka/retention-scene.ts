import type { Kafka } from 'kafkajs'
import type { Cluster } from '../harness/cluster.ts'
import { type Sample, scrape } from '../harness/exposition-format.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const DAY_MS = 86_400_000

/** A cluster with groups that retention overtakes. Each has a topic of its own name, with one partition. */
export class RetentionScene {
  readonly cluster: Cluster
  readonly kafka: Kafka
  #changes = 0

  static async start(): Promise<RetentionScene> {
    const cluster = await startKafkaCluster()
    return new RetentionScene(cluster, await patientClient(cluster))
  }

  private constructor(cluster: Cluster, kafka: Kafka) {
    this.cluster = cluster
    this.kafka = kafka
  }

  /** Writes 1,000 records of this age into a topic that keeps them for ten days, and commits the offset. */
  async group(
    name: string,
    offset: number,
    { days = 1, config = {}, inTransaction = false } = {},
  ): Promise<void> {
    await createTopic(this.cluster, name, {
      config: { 'retention.ms': `${10 * DAY_MS}`, 'dmq.retention.from': 'timestamp', ...config },
    })
    const timestamp = `${Date.now() - days * DAY_MS}`
    const messages = Array.from({ length: 1_000 }, (_, i) => ({ key: 'k', value: `${i}`, timestamp }))
    const producer = this.kafka.producer(inTransaction ? { transactionalId: name, idempotent: true } : {})
    await producer.connect()
    const transaction = inTransaction ? await producer.transaction() : null
    await (transaction ?? producer).send({ topic: name, messages })
    await transaction?.commit()
    await producer.disconnect()
    await this.cluster.dmq('group', 'reset-offsets', name, '--topic', name, '--to', `${offset}`, '--yes')
  }

  /** Lets retention delete all offsets of the topic, which ends at `end`. */
  async expire(topic: string, end = 1_000): Promise<void> {
    await until(`${topic} ends at ${end}`, async () => (await this.#endsOf(topic)).high === `${end}`)
    await until(`retention has emptied ${topic}`, async () => {
      // Each change of the retention makes the broker look at once. A marker has the time of now, so the first look may spare it.
      await this.cluster.dmq('topic', 'alter', topic, '--config', `retention.ms=${++this.#changes}`, '--yes')
      return (await this.#endsOf(topic)).low === `${end}`
    })
  }

  async #endsOf(topic: string): Promise<{ low: string; high: string }> {
    const admin = this.kafka.admin()
    return (await admin.fetchTopicOffsets(topic).finally(() => admin.disconnect()))[0]!
  }

  /** Waits until the controller's metric has this value for the group. Returns all samples of that scrape. */
  metricIs(name: string, group: string, value: number): Promise<Sample[]> {
    return until(`${name} of ${group} is ${value}`, async () => {
      const samples = [...(await scrape(this.cluster.metadata[0]!)).values()].flatMap(
        family => family.samples,
      )
      return samples.some(one => one.name === name && one.labels.group === group && one.value === value)
        ? samples
        : null
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]()
  }
}
