import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { type Consumer, type EachMessageHandler, Kafka, logLevel } from 'kafkajs'
import { consumerGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

const WITHIN = { withinMs: 200 }

describe('waiting for a group', () => {
  let cluster: Cluster
  const consumers: Consumer[] = []
  before(async () => {
    cluster = await startCluster()
  })
  beforeEach(async () => {
    await Promise.all(consumers.splice(0).map(one => one.disconnect()))
    await cluster.reset()
  })
  after(async () => {
    await Promise.all(consumers.map(one => one.disconnect()))
    await cluster?.stop()
  })

  async function consume(topic: string, eachMessage: EachMessageHandler): Promise<Consumer> {
    const kafka = new Kafka({
      brokers: cluster.brokers,
      logLevel: logLevel.NOTHING,
      connectionTimeout: 60_000,
    })
    const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50, retry: { retries: 0 } })
    consumers.push(consumer)
    await consumer.connect()
    await consumer.subscribe({ topics: [topic], fromBeginning: true })
    await consumer.run({ eachMessage, autoCommitThreshold: 1 })
    return consumer
  }

  test('it lasts until the last record is committed, and the group may come late', async () => {
    await cluster.createTopic('orders', { partitions: 2 })
    await cluster.produce('orders', ...[0, 1, 0, 1].map(partition => ({ value: 'x', partition })))
    let done = 0
    let isOver = false
    const waiting = cluster.consumed('billing').then(() => {
      isOver = true
    })
    await consume('orders', async () => {
      // The cluster answers other calls meanwhile, so it has looked at the group several times.
      await cluster.settled()
      assert.equal(isOver, false)
      done += 1
    })
    await waiting
    assert.equal(done, 4)
  })

  test('a service that fails: the error shows the records that it has not committed', async () => {
    await cluster.createTopic('orders')
    await cluster.produce('orders', { key: 'o-1', value: 'good' }, { key: 'o-2', value: 'bad' })
    const failed = Promise.withResolvers<void>()
    const consumer = await consume('orders', async ({ message }) => {
      if (String(message.value) === 'bad') throw new Error('this service is broken')
    })
    consumer.on('consumer.crash', () => failed.resolve())
    await failed.promise
    await assert.rejects(
      cluster.consumed('billing', WITHIN),
      /group billing is not done: 1 records of orders-0\n {2}0:1 o-2: bad\nGroups: billing\. billing is \w+, with [01] members\. /,
    )
  })

  test('a service that never commits: the error shows what the topics hold', async () => {
    await cluster.createTopic('orders')
    await cluster.produce('orders', { key: 'o-1', value: 'x' })
    const consumer = await consume('orders', async () => {
      throw new Error('this service is broken')
    })
    await new Promise(resolve => consumer.on('consumer.stop', resolve))
    await assert.rejects(
      cluster.consumed('billing', WITHIN),
      /not done: its members have left, and committed nothing\ntopic orders has 1 records\n {2}0:0 o-1: x\nGroups: billing/,
    )
  })

  test('a group that waits for a topic that is not there has not consumed it', async () => {
    await cluster.createTopic('orders')
    await cluster.produce('orders', { value: 'x' })
    const admin = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    // It resolves when the group has a coordinator.
    await admin.fetchOffsets({ groupId: 'billing' })
    await admin.disconnect()
    const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    const { errorCode } = await client.ask(consumerGroupHeartbeat, 1, {
      groupId: 'billing',
      memberId: 'one',
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: 60_000,
      subscribedTopicNames: ['order'],
      subscribedTopicRegex: null,
      serverAssignor: null,
      topicPartitions: [],
    })
    assert.equal(errorCode, 0)
    await assert.rejects(
      cluster.consumed('billing', WITHIN),
      /group billing is not done: there is no topic order\ntopic orders has 1 records\n {2}0:0 null: x\n/,
    )
    client.close()
  })
})
