import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

describe('figures', () => {
  let cluster: InnerCluster
  let kafka: Kafka
  before(async () => {
    cluster = await InnerCluster.start(1)
    kafka = new Kafka({ brokers: [`localhost:${await kafkaPort(cluster)}`], logLevel: logLevel.NOTHING })
    await until('the broker has given its first figures', async () => {
      return (await cluster.read('/trends?broker=1')).body.bytes.some((bytes: unknown) => bytes !== null)
    })
    await createTopic(cluster, 'bills', { numPartitions: 2 })

    // Each partition gets: two records, a marker, two aborted records, a marker, two records, a marker.
    const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    for (const outcome of ['commit', 'abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.send({
        topic: 'bills',
        messages: [0, 0, 1, 1].map(partition => ({ partition, value: 'x' })),
      })
      await transaction[outcome]()
    }
    await producer.disconnect()
    await until('all markers are written', async () => {
      const { partitions } = (await cluster.read('/topics/bills/logs')).body
      return partitions.every(({ endOffset }: { endOffset: number }) => endOffset === 9)
    })
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  async function commit(groupId: string, offset: string): Promise<void> {
    const admin = kafka.admin()
    await admin.connect()
    const partitions = [1, 0].map(partition => ({ partition, offset }))
    await admin.setOffsets({ groupId, topic: 'bills', partitions })
    await admin.disconnect()
  }

  for (const [offset, records] of [
    ['1', 3],
    ['8', 0],
  ] as const)
    test(`lag: a group at offset ${offset} has ${records} records left in each partition, by every view`, async () => {
      const groupId = `at-${offset}`
      await commit(groupId, offset)
      const { lag, offsets } = JSON.parse(await cluster.dmq('group', 'describe', groupId, '--json'))
      assert.equal(lag, 2 * records)
      assert.deepEqual(
        offsets.map((one: { partition: number; lag: number }) => [one.partition, one.lag]),
        [
          [0, records],
          [1, records],
        ],
      )
      await until('the list has the same lag', async () => {
        return (await cluster.read(`/figures/groups?contains=${groupId}`)).body.groups[0]?.lag === lag
      })
      const { findings } = (await cluster.read(`/explain/group/${groupId}`)).body
      assert.deepEqual(
        findings.map(({ code }: { code: string }) => code),
        [records === 0 ? 'HEALTHY' : 'NOBODY_READS'],
      )
    })

  test('trends: have the first records of a new topic, and what is read of it', async () => {
    await createTopic(cluster, 'fresh')
    await cluster.dmq('produce', 'fresh', '--value', 'x')
    await cluster.dmq('consume', 'fresh')
    for (const series of ['rate', 'readRate'])
      await until(`${series} is above 0 at some time`, async () => {
        return (await cluster.read('/trends?topic=fresh')).body[series].some((rate: number) => rate > 0)
      })
  })
})
