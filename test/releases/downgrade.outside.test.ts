// The programs of older releases, on what this one has written and beside it.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Kafka } from 'kafkajs'
import { Cluster } from '../harness/cluster.ts'
import { readFrom } from '../harness/http.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { installed } from '../harness/old-release.ts'
import { freePorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { LAST_RELEASE } from './releases.ts'

const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
const QUICK = ['--group-initial-rebalance-delay-ms', '0']
const KEYS = 10

async function topicsOf(cluster: Cluster): Promise<string[]> {
  const { topics } = await readFrom(cluster.metadata[0]!, '/api/v1/metadata/cluster?consistency=linearizable')
  return topics.map(({ topicName }: any) => topicName)
}

function numbered(from: number, count: number) {
  return Array.from({ length: count }, (_, i) => ({ key: `${(from + i) % KEYS}`, value: `${from + i}` }))
}

function numbersOf(messages: readonly { value: string }[]): number[] {
  return messages.map(({ value }) => Number(value))
}

/** Writes plain records, a compacted topic, a committed and an aborted transaction, and a group's offset. */
async function writeRecords(cluster: Cluster): Promise<void> {
  await createTopic(cluster, 'plain')
  await createTopic(cluster, 'transactions')
  await createTopic(cluster, 'compacted', { config: COMPACTED })
  const kafka = await patientClient(cluster)

  const producer = kafka.producer({ transactionalId: 'writer', maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  for (const [from, end] of [
    [0, 'commit'],
    [100, 'abort'],
    [200, 'commit'],
  ] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'transactions', messages: numbered(from, 5) })
    await transaction[end]()
  }
  await producer.disconnect()

  const plain = kafka.producer()
  await plain.connect()
  await plain.send({ topic: 'plain', messages: numbered(0, 1_000) })
  // Compaction looks once a minute, at closed segments that are older than five minutes. Only large batches reach segments at once.
  const old = { timestamp: `${Date.now() - 3_600_000}`, headers: { padding: 'x'.repeat(4_000) } }
  await plain.send({ topic: 'compacted', messages: numbered(0, 100).map(one => ({ ...one, ...old })) })
  const last = { key: 'last', value: '-1', headers: { padding: 'x'.repeat(300_000) } }
  await plain.send({ topic: 'compacted', messages: [last] })
  await until('the topic is compacted', async () => (await compactedAt(cluster)).length === KEYS)
  await plain.disconnect()

  const admin = kafka.admin()
  await admin.setOffsets({
    groupId: 'readers',
    topic: 'plain',
    partitions: [{ partition: 0, offset: '700' }],
  })
  await admin.disconnect()
}

async function compactedAt(cluster: Cluster): Promise<number[]> {
  return (await readAll(await kafkaPort(cluster), 'compacted')).filter(number => number >= 0)
}

async function assertRecords(cluster: Cluster): Promise<void> {
  const kafka = await patientClient(cluster)
  const committed = numbersOf([...numbered(0, 5), ...numbered(200, 5)])
  assert.deepEqual(await committedUpTo(kafka, 'transactions', committed.at(-1)!), committed)
  assert.deepEqual(await readAll(await kafkaPort(cluster), 'plain'), numbersOf(numbered(0, 1_000)))
  assert.deepEqual(await compactedAt(cluster), numbersOf(numbered(100 - KEYS, KEYS)))

  const admin = kafka.admin()
  const [offsets] = await admin.fetchOffsets({ groupId: 'readers', topics: ['plain'] })
  await admin.disconnect()
  assert.equal(offsets!.partitions[0]!.offset, '700')
}

/** Returns the numbers that a consumer of committed records reads, from the start up to `last`. */
async function committedUpTo(kafka: Kafka, topic: string, last: number): Promise<number[]> {
  const consumer = kafka.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 100 })
  const numbers: number[] = []
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void numbers.push(Number(message.value)) })
  await until(`${last} is read`, async () => numbers.includes(last))
  await consumer.disconnect()
  return numbers
}

for (const signal of ['SIGTERM', 'SIGKILL'] as const)
  describe('back to the last release, before the level is raised', () => {
    const { program, skip } = installed(LAST_RELEASE)

    test(`it has all that this release has written, after ${signal}`, { skip }, async () => {
      await using cluster = await Cluster.prepare({ metadata: 3, storage: 1 })
      for (const node of cluster.metadata) node.ownArgs = ['--snapshot-bytes', '4096']
      cluster.storage[0]!.ownArgs = ['--kafka-port', `${(await freePorts(1))[0]}`, ...QUICK]
      const rollTo = async (release?: string): Promise<void> => {
        for (const node of cluster.all) {
          await node.end(signal)
          node.start(release)
          await cluster.ready()
        }
      }
      await cluster.startAll(program)
      await rollTo()
      for (let i = 0; i < 40; i++) await createTopic(cluster, `topic-${i}`)
      await writeRecords(cluster)
      const topics = await topicsOf(cluster)

      await rollTo(program)
      assert.deepEqual(await topicsOf(cluster), topics)
      await assertRecords(cluster)
      await createTopic(cluster, 'afterwards')

      await rollTo()
      await cluster.dmq('features', 'upgrade')
      await assertRecords(cluster)
      for (const node of cluster.all) assert.doesNotMatch(node.output, /"event":"\w+\.diverged"/)
    })
  })
