import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import kafkajs from 'kafkajs'
import {
  BUCKETS_ARE_TIED,
  RECORDS_ARE_HELD,
  TOPICS_HAVE_TIERS,
} from '../../../src/shared/metadata/features.ts'
import { consumed, patientClient } from '../../harness/kafka/kafkajs.ts'
import { readAll } from '../../harness/kafka/read-all.ts'
import { createTopic } from '../../harness/kafka-cluster.ts'
import { allEvicted, EVICTING } from '../../harness/tiers.ts'
import { until } from '../../harness/until.ts'
import type { Scene, Subject } from './scene.ts'

const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
const KEYS = 10
/** Only large batches reach a segment at once. The others stay in the journal. */
export const LARGE = 300_000

export function numbered(from: number, count: number, paddingBytes = 0) {
  return Array.from({ length: count }, (_, i) => ({
    key: `${(from + i) % KEYS}`,
    value: `${from + i}`,
    headers: { padding: 'x'.repeat(paddingBytes) },
  }))
}

export async function produce(scene: Scene, ...batches: kafkajs.ProducerRecord[]): Promise<void> {
  const producer = (await patientClient(scene.cluster)).producer()
  await producer.connect()
  for (const batch of batches) await producer.send(batch)
  await producer.disconnect()
}

/** Returns a line for each committed record. */
export async function linesOf(scene: Scene, topic: string, count: number): Promise<string[]> {
  const records = await consumed(await patientClient(scene.cluster), topic, count)
  return records.map(({ offset, timestamp, key, value, headers }) =>
    [offset, timestamp, key, value, hash('sha1', JSON.stringify(headers)).slice(0, 8)].join(' '),
  )
}

async function writeTransactions(scene: Scene): Promise<void> {
  const kafka = await patientClient(scene.cluster)
  const producer = kafka.producer({ transactionalId: 'writer', maxInFlightRequests: 1, idempotent: true })
  await producer.connect()
  for (const [i, end] of (['commit', 'abort', 'commit'] as const).entries()) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'transactions', messages: numbered(100 * i, 5) })
    await transaction[end]()
  }
  await producer.disconnect()
}

async function writeCompacted(scene: Scene): Promise<void> {
  // Compaction looks once a minute, at closed segments that are older than five minutes.
  const old = numbered(0, 100, 4_000).map(one => ({ ...one, timestamp: `${scene.now - 3_600_000}` }))
  const last = { ...numbered(100, 1, LARGE)[0]!, key: 'last' }
  await produce(scene, { topic: 'compacted', messages: old }, { topic: 'compacted', messages: [last] })
  await until(
    'the topic is compacted',
    async () => (await readAll(scene.kafkaPort, 'compacted')).length === KEYS + 1,
  )
}

/** Plain, compressed and compacted records, transactions, and the offset of a group. */
export const groupsAndRecords: Subject = {
  name: 'records',
  since: RECORDS_ARE_HELD,
  async write(scene) {
    for (const topic of ['plain', 'transactions']) await createTopic(scene.cluster, topic)
    await createTopic(scene.cluster, 'compacted', { config: COMPACTED })
    await writeCompacted(scene)
    await writeTransactions(scene)
    await produce(
      scene,
      { topic: 'plain', messages: numbered(0, 2, LARGE) },
      { topic: 'plain', messages: numbered(2, 5), compression: kafkajs.CompressionTypes.GZIP },
      { topic: 'plain', messages: numbered(7, 5) },
    )
    const admin = (await patientClient(scene.cluster)).admin()
    await admin.setOffsets({
      groupId: 'readers',
      topic: 'plain',
      partitions: [{ partition: 0, offset: '7' }],
    })
    await admin.disconnect()
  },
  async read(scene) {
    const admin = (await patientClient(scene.cluster)).admin()
    const [offsets] = await admin.fetchOffsets({ groupId: 'readers', topics: ['plain'] })
    await admin.disconnect()
    return {
      plain: await linesOf(scene, 'plain', 12),
      transactions: await linesOf(scene, 'transactions', 10),
      compacted: await linesOf(scene, 'compacted', KEYS + 1),
      offsets,
    }
  },
  async use(scene) {
    await produce(scene, { topic: 'plain', messages: [{ value: '12', timestamp: `${scene.now}` }] })
    assert.deepEqual(await readAll(scene.kafkaPort, 'plain', 0, 12), [12])
  },
}

/** The producer of those transactions. A backup does not hold it. */
export const transactionalIds: Subject = {
  name: 'transactional ids',
  since: RECORDS_ARE_HELD,
  write: async () => {},
  async read(scene) {
    const { producerId, producerEpoch, state } = await scene.get('/transactions/writer')
    return { producerId, producerEpoch, state }
  },
}

/** Several objects in the bucket, whose records are evicted. */
export const tiers: Subject = {
  name: 'tiered records',
  since: TOPICS_HAVE_TIERS,
  async write(scene) {
    await createTopic(scene.cluster, 'tiered', { config: EVICTING })
    for (let i = 0; i < 5; i++) {
      await produce(scene, { topic: 'tiered', messages: numbered(2 * i, 2) })
      await allEvicted(scene.cluster, 'tiered')
    }
  },
  read: scene => linesOf(scene, 'tiered', 10),
  async use(scene) {
    // The cluster remembers the path of its bucket, and each run unpacks that in another folder.
    if (scene.release.level >= BUCKETS_ARE_TIED) await scene.dmq('tier', 'move', '--timeout', '2m')
    await produce(scene, { topic: 'tiered', messages: [{ value: '10', timestamp: `${scene.now}` }] })
    await allEvicted(scene.cluster, 'tiered')
    assert.deepEqual(await readAll(scene.kafkaPort, 'tiered'), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10])
  },
}
