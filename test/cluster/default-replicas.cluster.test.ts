import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'

const partitionOf = async (cluster: InnerCluster, topic: string) =>
  (await cluster.read(`/topics/${topic}`)).body.partitions[0]
const replicasOf = (cluster: InnerCluster, ...topics: string[]) =>
  Promise.all(topics.map(async topic => (await partitionOf(cluster, topic)).replicas.length))

test('every way to make a topic gives it three replicas while a broker is down, which copies its own when it is back', async () => {
  await using cluster = await InnerCluster.start(3, { 'auto-create-topics': 'true' })
  await cluster.kill(3)
  await cluster.caughtUp()
  await cluster.dmq('topic', 'create', 'command')
  await cluster.dmq('topic', 'create', 'chosen', '-r', '3')
  await cluster.dmq('queue', 'create', 'queue')
  assert.equal((await cluster.write('POST', '/topics', { topicName: 'rest' })).status, 201)
  const kafka = clientOf(cluster.nodes.addresses.slice(0, 1))
  const admin = kafka.admin()
  await admin.createTopics({ topics: [{ topic: 'kafka' }] })
  await admin.disconnect()
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic: 'automatic', messages: [{ value: 'a' }] })
  await producer.disconnect()

  const topics = ['command', 'chosen', 'queue', 'queue.scheduled', 'dlq.queue', 'rest', 'kafka', 'automatic']
  assert.deepEqual(await replicasOf(cluster, ...topics), Array(topics.length).fill(3))
  assert.match(await cluster.dmq('plan', 'create-topic', 'planned'), /[12],[12],3/)
  await cluster.nodes.start(3)
  for (const topic of topics)
    await until(`${topic} is on all three`, async () => (await partitionOf(cluster, topic)).isr.length === 3)
})

test('POST /topics with a replication factor needs that many live brokers, unless it allows offline ones', async () => {
  await using cluster = await InnerCluster.start(3)
  await cluster.kill(3)
  const create = (more: object) => cluster.write('POST', '/topics', { topicName: 'orders', ...more })
  assert.equal((await create({ replicationFactor: 3 })).body.error.code, 'NOT_ENOUGH_BROKERS')
  assert.equal(
    (await create({ replicationFactor: 4, allowOffline: true })).body.error.code,
    'NOT_ENOUGH_BROKERS',
  )
  assert.equal((await create({ replicationFactor: 3, allowOffline: true })).status, 201)
})

test('a thin topic makes neither its queue nor its copy thin, and one command raises all thin topics', async t => {
  await using cluster = await InnerCluster.start(3)
  for (const name of ['orders', '-dashed']) await cluster.dmq('topic', 'create', '-r', '1', '--', name)
  await cluster.dmq('queue', 'create', 'orders')
  assert.deepEqual(await replicasOf(cluster, 'orders', 'orders.scheduled', 'dlq.orders'), [1, 3, 3])

  const backup = mkdtempSync(join(tmpdir(), 'dmq-thin-'))
  t.after(() => rmSync(backup, { recursive: true }))
  await cluster.dmq(
    'copy',
    '--from',
    `kafka://${cluster.nodes.addresses[0]}`,
    '--to',
    backup,
    '--topic=-dashed',
  )
  await cluster.dmq('copy', '--from', backup, '--to', cluster.url, '--rename=-dashed=restored', '--finish')
  assert.deepEqual(await replicasOf(cluster, 'restored'), [3])

  assert.match(
    await cluster.dmq('explain'),
    /2 topics could have more replicas: -dashed, orders.*raise-replicas/,
  )
  assert.match(await cluster.dmq('topic', 'raise-replicas', '--dry-run'), /orders +1 +would get 3/)
  assert.deepEqual(await replicasOf(cluster, 'orders'), [1])
  await cluster.dmq('topic', 'raise-replicas')
  for (const topic of ['orders', '-dashed'])
    await until(`${topic} is on all three`, async () => (await partitionOf(cluster, topic)).isr.length === 3)
  assert.match(await cluster.dmq('topic', 'raise-replicas'), /no topic has fewer than 3 replicas/)
})

test('default.replication.factor is the explicit setting for fewer replicas', async () => {
  await using cluster = await InnerCluster.start(3)
  await cluster.dmq('config', 'set', 'default.replication.factor=1')
  await cluster.dmq('topic', 'create', 'orders')
  assert.deepEqual(await replicasOf(cluster, 'orders'), [1])
  assert.deepEqual((await cluster.read('/thin-topics')).body, { replicationFactor: 1, topics: [] })
})
