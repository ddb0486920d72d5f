// Follows docs/operating/upgrading.md, from the last release whose storage nodes hold no records.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { Cluster } from '../../harness/cluster.ts'
import { readFrom } from '../../harness/http.ts'
import { patientClient } from '../../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../../harness/kafka/number-writer.ts'
import { readAll } from '../../harness/kafka/read-all.ts'
import { createTopic, kafkaPort } from '../../harness/kafka-cluster.ts'
import type { NodeProcess } from '../../harness/node-process.ts'
import { installed } from '../../harness/old-release.ts'
import { freePorts } from '../../harness/ports.ts'
import { until } from '../../harness/until.ts'

const OLD_RELEASE = '3b578aa'
const OLD_TOPICS = {
  single: { numPartitions: 3, replicationFactor: 1 },
  triple: { numPartitions: 3, replicationFactor: 3, config: { 'min.insync.replicas': '2' } },
}
/** Leaders stay where they are, so that records can be read from the one that the metadata names. */
const ARGS = ['--leader-balance-delay-ms', '0', '--heartbeat-interval-ms', '200']

const { program, skip } = installed(OLD_RELEASE)

for (const kinds of [
  ['metadata', 'storage'],
  ['storage', 'metadata'],
] as const)
  test(`a cluster without records is upgraded under load, ${kinds[0]} nodes first`, { skip }, async () => {
    await using cluster = await Cluster.prepare({ metadata: 3, storage: 3, args: ARGS })
    for (const node of cluster.all) node.start(program)
    await cluster.ready()
    for (const [name, spec] of Object.entries(OLD_TOPICS)) await createTopic(cluster, name, spec)

    await using load = new TopicWriter(cluster)
    for (const node of kinds.flatMap(kind => cluster[kind])) {
      await upgrade(cluster, node)
      await load.more(2)
      if (node === cluster.storage[0]) await assertRefusesRecords(cluster)
    }
    await load.stop()

    await allInSync(cluster)
    await cluster.dmq('features', 'upgrade')

    const topics = [...Object.keys(OLD_TOPICS), 'mixed']
    await assertSameMetadata(cluster, [...topics, ...load.acknowledged])
    for (const topic of topics) await assertTakesRecords(cluster, topic)
  })

async function upgrade(cluster: Cluster, node: NodeProcess): Promise<void> {
  assert.equal(await node.end('SIGTERM'), 0, node.output)

  if (node.kind === 'storage') node.ownArgs = ['--kafka-port', `${(await freePorts(1))[0]}`]
  node.start()
  await cluster.ready()
}

/** The old replica is in the ISR, and holds no records. If it became leader, those of the upgraded one would be lost. */
async function assertRefusesRecords(cluster: Cluster): Promise<void> {
  const upgradedAndOld = cluster.storage.slice(0, 2).map(({ entry }) => entry.id)
  await createTopic(cluster, 'mixed', { assignments: [upgradedAndOld] })

  for (const acks of [1, -1]) await assert.rejects(writeOnce(cluster, acks), /fewer in-sync replicas/)
}

/** Writes a record to the topic `mixed`, and does not try again. */
async function writeOnce(cluster: Cluster, acks: number): Promise<void> {
  const brokers = [`localhost:${await kafkaPort(cluster)}`]
  const patience = { connectionTimeout: 300_000, enforceRequestTimeout: false }
  const kafka = new Kafka({ brokers, ...patience, logLevel: logLevel.NOTHING, retry: { retries: 0 } })
  const producer = kafka.producer()
  await producer.connect()

  try {
    await producer.send({ topic: 'mixed', acks, messages: [{ value: '0' }] })
  } finally {
    await producer.disconnect()
  }
}

async function partitionsOf(cluster: Cluster, topic: string): Promise<any[]> {
  return (await cluster.read(`/topics/${topic}?consistency=linearizable`)).body.partitions
}

function allInSync(cluster: Cluster): Promise<unknown> {
  return until('all replicas are in sync', async () =>
    (await cluster.dmq('cluster')).includes(' 0 without a leader, 0 under-replicated'),
  )
}

async function assertSameMetadata(cluster: Cluster, topics: readonly string[]): Promise<void> {
  for (const node of cluster.metadata) {
    const listed = await readFrom(node, '/api/v1/metadata/cluster?consistency=linearizable')
    assert.deepEqual(listed.topics.map(({ topicName }: any) => topicName).sort(), topics.toSorted())
  }

  // A copy that has diverged is replaced, so only the logs show that two releases have applied a command differently.
  for (const node of cluster.all) assert.doesNotMatch(node.output, /"event":"\w+\.diverged"/)
}

/** Writes with acks=all. The topic then has what was acknowledged, and nothing else. */
async function assertTakesRecords(cluster: Cluster, topic: string): Promise<void> {
  const writer = new NumberWriter(await patientClient(cluster), { topic })
  await writer.start()
  await writer.more(30)
  await writer.stop()

  const found: number[] = []
  for (const { id, leader } of await partitionsOf(cluster, topic)) {
    const node = cluster.storage.find(({ entry }) => entry.id === leader)!
    found.push(...(await readAll(await kafkaPort(cluster, node), topic, id)))
  }
  assert.deepEqual(
    found.sort((a, b) => a - b),
    writer.acknowledged,
  )
}

/** Creates topics, one after the other, until it is stopped. */
class TopicWriter {
  readonly acknowledged: string[] = []
  readonly #writing: Promise<void>
  #isOver = false

  constructor(cluster: Cluster) {
    this.#writing = this.#write(cluster)
  }

  async #write(cluster: Cluster): Promise<void> {
    while (!this.#isOver) {
      const topicName = `load-${this.acknowledged.length}`
      const { status, body } = await cluster.write('POST', '/topics', {
        topicName,
        numPartitions: 1,
        replicationFactor: 2,
      })
      // After a timeout or a broken connection the request is repeated. The first one may have created the topic.
      if (status === 504) continue
      assert.ok(status === 201 || body.error.code === 'TOPIC_ALREADY_EXISTS', JSON.stringify(body))
      this.acknowledged.push(topicName)

      // Restarting nodes need the cores as well.
      await pause(100)
    }
  }

  more(count: number): Promise<unknown> {
    const least = this.acknowledged.length + count
    return until(`${count} more topics are created`, async () => this.acknowledged.length >= least)
  }

  stop(): Promise<void> {
    this.#isOver = true
    return this.#writing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
