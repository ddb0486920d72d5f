import assert from 'node:assert/strict'
import { cpSync, existsSync, rmSync } from 'node:fs'
import { after, test } from 'node:test'
import { newestCopy } from '../../src/server/offline/newest-copy.ts'
import { nodeDisk } from '../../src/shared/io/node-disk.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import type { Cluster } from '../harness/cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { createTopic, kafkaPort, metadataVersionAt, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

/** A cluster with one topic of three replicas, whose records are counted. */
class Counted {
  readonly cluster: Cluster
  acknowledged = 0

  static async start(): Promise<Counted> {
    const counted = new Counted(await startKafkaCluster(3))
    await createTopic(counted.cluster, 'x', { assignments: [[101, 102, 103]] })
    await counted.inSync()
    return counted
  }

  private constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  async partition(): Promise<{ readonly leader: number | null; readonly isr: readonly number[] }> {
    return (await this.cluster.read('/topics/x')).body.partitions[0]
  }

  async inSync(): Promise<void> {
    await until('all replicas are in sync', async () => (await this.partition()).isr.length === 3)
  }

  async leader(): Promise<NodeProcess> {
    return until('somebody leads, and knows it', async () => {
      const { body, headers } = await this.cluster.read('/topics/x')
      const node = this.cluster.storage.find(({ entry }) => entry.id === body.partitions[0].leader)
      if (node === undefined) return null
      return (await metadataVersionAt(node.url)) >= Number(headers.get('x-metadata-version')) && node
    })
  }

  /** Writes records, one after the other, each acknowledged by all replicas in sync. */
  async write(count: number): Promise<void> {
    const client = await RawClient.connect(await kafkaPort(this.cluster, await this.leader()))
    for (let i = 0; i < count; i++) {
      const value = Buffer.from(`${this.acknowledged}`)
      const records = batchWith([{ key: null, value }], { timestamp: Date.now() })
      const topics = [{ name: 'x', partitions: [{ index: 0, records }] }]
      const request = { transactionalId: null, acks: -1, timeoutMs: 60_000, topics }
      const answer = await client.ask(produce, 9, request)
      assert.equal(answer.topics[0]!.partitions[0]!.errorCode, 0)
      this.acknowledged += 1
    }
    client.close()
  }

  async read(): Promise<number[]> {
    return readAll(await kafkaPort(this.cluster, await this.leader()), 'x')
  }
}

function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i)
}

test('records that were acknowledged after the last copy of the metadata are there after a recovery', async () => {
  const counted = await Counted.start()
  const { cluster } = counted
  after(() => cluster[Symbol.asyncDispose]())
  const [metadata] = cluster.metadata
  const [first] = cluster.storage
  await counted.write(5)
  // The copies that the recovery uses name a leader and an ISR from before its death.
  const copies = cluster.storage.map(({ folder }) => `${folder}/metadata-copy`)
  const { version } = (await cluster.read('/cluster')).body
  for (const copy of copies)
    await until('it has kept what it knows', async () => {
      const kept = existsSync(copy) && (await newestCopy(nodeDisk, [copy]))
      return kept && kept.head.version >= version
    })
  for (const copy of copies) cpSync(copy, `${copy}.old`)
  await first!.end('SIGKILL')
  await until('another leads', async () => ![null, 101].includes((await counted.partition()).leader))
  await counted.write(20)
  for (const node of cluster.all) if (node.running) await node.end('SIGKILL')

  rmSync(metadata!.folder, { recursive: true })
  const named = copies.flatMap(copy => ['--copy', `${copy}.old`])
  await cluster.dmq('recover', metadata!.folder, '--node-id', '1', ...named, '--yes')
  metadata!.start()
  for (const node of cluster.storage) node.start()
  await counted.inSync()
  assert.deepEqual(await counted.read(), numbers(25))
})

test('a backup that is restored twice costs no records, and the cluster takes new ones', async () => {
  const counted = await Counted.start()
  const { cluster } = counted
  after(() => cluster[Symbol.asyncDispose]())
  const [metadata] = cluster.metadata
  await counted.write(5)
  await metadata!.end('SIGTERM')
  const backup = `${metadata!.folder}.backup`
  cpSync(metadata!.folder, backup, { recursive: true })
  metadata!.start()
  await cluster.ready()

  for (let i = 0; i < 2; i++) {
    await counted.write(5)
    await cluster.write('POST', '/brokers/101/drain')
    await until('another leads', async () => ![null, 101].includes((await counted.partition()).leader))
    await counted.write(5)
    await metadata!.end('SIGKILL')
    rmSync(metadata!.folder, { recursive: true })
    cpSync(backup, metadata!.folder, { recursive: true })
    await cluster.dmq('recover', metadata!.folder, '--without-copies', '--yes')
    metadata!.start()
    await cluster.ready()
    await counted.inSync()
  }
  await counted.write(5)
  assert.deepEqual(await counted.read(), numbers(30))
})
