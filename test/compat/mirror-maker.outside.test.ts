import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import kafkajs, { Kafka, logLevel } from 'kafkajs'
import { findCoordinator, GROUP, TRANSACTION } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { spawnKafka } from '../harness/apache-kafka/kafka.ts'
import { startScratchKafka } from '../harness/apache-kafka/scratch-kafka.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { until } from '../harness/until.ts'

const CONFIG = {
  'cleanup.policy': 'compact,delete',
  'compression.type': 'gzip',
  'max.message.bytes': '200000',
  'retention.ms': '86400000',
}
const RECORDS = 600
const PATIENCE_MS = 300_000

const addressOf = (port: number): string => `127.0.0.1:${port}`
const clientOf = (port: number): Kafka =>
  new Kafka({ brokers: [addressOf(port)], logLevel: logLevel.NOTHING })

/** Resolves when the broker has made its internal topics, which it does when it is first asked for a coordinator. */
async function hasCoordinators(port: number): Promise<void> {
  const client = await RawClient.connect(port)
  const asked = { key: 'any', coordinatorKeys: [] }
  for (const keyType of [GROUP, TRANSACTION])
    await until(`the broker at port ${port} has a coordinator of type ${keyType}`, async () => {
      const { errorCode } = await client.ask(findCoordinator, 3, { ...asked, keyType })
      return errorCode === 0
    })
  client.close()
}

async function fill(client: Kafka, topic: string): Promise<void> {
  const [admin, producer] = [client.admin(), client.producer()]
  const configEntries = Object.entries(CONFIG).map(([name, value]) => ({ name, value }))
  await admin.createTopics({ topics: [{ topic, numPartitions: 3, configEntries }], waitForLeaders: false })
  await producer.connect()
  const messages = Array.from({ length: RECORDS }, (_, i) => ({
    partition: i % 3,
    key: `key ${i}`,
    value: i % 50 === 0 ? null : `value ${i}`,
    headers: { number: `${i}` },
    timestamp: `${Date.now() - i}`,
  }))
  await until('the records are written', () => producer.send({ topic, messages }).catch(() => null))
  const partitions = [0, 1, 2].map(partition => ({ partition, offset: `${RECORDS / 3}` }))
  await admin.setOffsets({ groupId: `service ${topic}`, topic, partitions })
  await Promise.all([admin.disconnect(), producer.disconnect()])
}

/** Waits for all records, and returns them with the configs that are set for their topic. */
async function contentOf(client: Kafka, topic: string) {
  const [admin, consumer] = [client.admin(), client.consumer({ groupId: `reads ${topic}` })]
  await until(`${topic} is there`, async () => (await admin.listTopics()).includes(topic), PATIENCE_MS)
  const records: object[][] = [[], [], []]
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message: { key, value, headers, timestamp } }) =>
      void records[partition]!.push({ key, value, headers, timestamp }),
  })
  await until(`${topic} has its records`, async () => records.flat().length >= RECORDS, PATIENCE_MS)
  const { resources } = await admin.describeConfigs({
    resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic }],
    includeSynonyms: false,
  })
  await Promise.all([admin.disconnect(), consumer.disconnect()])
  const own = resources[0]!.configEntries.filter(
    ({ configSource }) => configSource === kafkajs.ConfigSource.TOPIC_CONFIG,
  )
  return {
    records,
    config: Object.fromEntries(own.map(({ configName, configValue }) => [configName, configValue])),
  }
}

describe('MirrorMaker 2', unlessInstalled(APACHE_KAFKA), () => {
  test('copies records, configs and groups from Apache Kafka into DMQ, and out of it', async t => {
    await using kafka = await startScratchKafka(1)
    await using cluster = await InnerCluster.start(1, { 'group-heartbeat-interval-ms': '5000' })
    const [apache, dmq] = [kafka.ports[0]!, cluster.kafkaPorts[0]!]
    await Promise.all([apache, dmq].map(hasCoordinators))
    const [theirs, ours] = [clientOf(apache), clientOf(dmq)]
    await Promise.all([fill(theirs, 'in'), fill(ours, 'out')])

    const folder = mkdtempSync(join(tmpdir(), 'dmq-mirror-maker-'))
    const topicKinds = [
      'checkpoints.topic',
      'heartbeats.topic',
      'offset-syncs.topic',
      'offset.storage',
      'status.storage',
      'config.storage',
    ]
    const lines = [
      'clusters=apache,dmq',
      `apache.bootstrap.servers=${addressOf(apache)}`,
      `dmq.bootstrap.servers=${addressOf(dmq)}`,
      ...[
        'apache->dmq.enabled=true',
        'apache->dmq.topics=in',
        'dmq->apache.enabled=true',
        'dmq->apache.topics=out',
      ],
      'replication.factor=1',
      ...['apache->dmq', 'dmq->apache'].flatMap(way => [
        `${way}.sync.group.offsets.enabled=true`,
        `${way}.offset.lag.max=0`,
        ...['sync.group.offsets', 'emit.checkpoints', 'refresh.groups'].map(
          name => `${way}.${name}.interval.seconds=1`,
        ),
      ]),
      ...topicKinds.map(kind => `${kind}.replication.factor=1`),
    ]
    writeFileSync(join(folder, 'mm2.properties'), lines.join('\n'))
    const mirrorMaker = spawnKafka('org.apache.kafka.connect.mirror.MirrorMaker', [
      join(folder, 'mm2.properties'),
    ])
    t.after(() => {
      mirrorMaker.kill('SIGKILL')
      rmSync(folder, { recursive: true })
    })

    const [into, intoCopy, outOf, outOfCopy] = await Promise.all([
      contentOf(theirs, 'in'),
      contentOf(ours, 'apache.in'),
      contentOf(ours, 'out'),
      contentOf(theirs, 'dmq.out'),
    ])
    assert.deepEqual(intoCopy, into)
    assert.deepEqual(outOfCopy, outOf)
    assert.deepEqual([into.config, outOf.config], [CONFIG, CONFIG])
    for (const [client, from, topic] of [
      [ours, 'apache', 'in'],
      [theirs, 'dmq', 'out'],
    ] as const) {
      const admin = client.admin()
      const hasArrived = async () => {
        const [found] = await admin.fetchOffsets({
          groupId: `service ${topic}`,
          topics: [`${from}.${topic}`],
        })
        return found!.partitions.every(({ offset }) => Number(offset) === RECORDS / 3)
      }
      await until(`the group of ${topic} has arrived`, hasArrived, PATIENCE_MS).finally(() =>
        admin.disconnect(),
      )
    }
  })
})
