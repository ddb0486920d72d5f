import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import type { Cluster } from '../../src/testing/index.ts'
import { registryAt } from '../schemas/registry-client.ts'

let cluster: Cluster
before(async () => {
  // The cluster's thread reads this when it starts.
  process.env.DMQ_TEST_PROCESSES = '1'
  const { startCluster } = await import('../../src/testing/index.ts')
  cluster = await startCluster({ brokers: 3, controllers: 3, topics: { orders: 2 } })
})
after(() => cluster?.stop())

test('the same interface, with processes that are really killed', async () => {
  const withinMs = 120_000
  const written = await cluster.produce(
    'orders',
    { key: 'o-1', value: 'first', headers: { by: 'shop' }, partition: 1 },
    { value: Uint8Array.of(0xff), partition: 0 },
  )
  assert.deepEqual(written, [
    { partition: 1, offset: 0 },
    { partition: 0, offset: 0 },
  ])
  const [bytes, first] = await cluster.records('orders', { atLeast: 2 })
  assert.deepEqual([...bytes!.valueBytes!], [0xff])
  assert.deepEqual([first!.key, first!.value, first!.headers], ['o-1', 'first', { by: 'shop' }])

  await assert.rejects(
    cluster.records('orders', { atLeast: 3, withinMs: 50 }),
    /orders has 2 records of 3:\n {2}0:0 null: .*\n {2}1:0 o-1: first\n/,
  )
  await assert.rejects(
    cluster.consumed('billing', { withinMs: 50 }),
    /billing is not done: it has not come yet\ntopic orders has 2 records\n.*\n {2}1:0 o-1: first\n/,
  )

  const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topics: ['orders'], fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  await cluster.assigned('billing', { withinMs })
  await cluster.consumed('billing', { withinMs })
  assert.deepEqual(
    (await cluster.committed('billing')).map(({ offset }) => offset),
    [1, 1],
  )
  assert.deepEqual(
    first!.headerList.map(({ name }) => name),
    ['by'],
  )
  assert.ok((await cluster.logs()).some(line => line.includes('orders')))
  await consumer.disconnect()
  await cluster.produce('orders', { key: 'o-2', value: 'later', partition: 1 })
  await assert.rejects(
    cluster.consumed('billing', { withinMs: 50 }),
    /billing is not done: 1 records of orders-1\n {2}1:1 o-2: later\n/,
  )

  const leader = await cluster.leader('orders', 1)
  await leader.kill()
  await leader.start()
  await cluster.settled({ withinMs })
  assert.equal((await cluster.records('orders')).length, 3)

  await (await cluster.controller()).kill()
  await cluster.createTopic('bills')

  await cluster.deleteTopic('bills')
  await cluster.reset({ keepTopics: true })
  assert.deepEqual(await cluster.records('orders'), [])
})

test('a partition without a leader is not taken for an empty one', async () => {
  await cluster.createTopic('alone', { replicas: 1 })
  await cluster.produce('alone', { value: 'kept' })
  const leader = await cluster.leader('alone', 0)
  await leader.kill()
  await assert.rejects(cluster.records('alone'), /alone: partition 0 cannot be read now/)
  await leader.start()
  const records = await cluster.records('alone', { withinMs: 120_000 })
  assert.deepEqual(
    records.map(({ value }) => value),
    ['kept'],
  )
})

test('what is done inside nodes is refused, and that is said', async () => {
  await assert.rejects(cluster.advance(1_000), /advance is done inside nodes: not with DMQ_TEST_PROCESSES=1/)
})

test('a broker that has just started is waited for, before a topic is said not to exist', async () => {
  await cluster.broker(1).kill()
  await cluster.broker(1).start()
  await Promise.all([
    assert.rejects(cluster.records('nothing'), /topic nothing does not exist/),
    assert.rejects(cluster.produce('nothing', { value: 'v' }), /topic nothing does not exist/),
  ])
})

test('a reset empties the schema registry, whose ids go on', async () => {
  const registry = registryAt(cluster.schemaRegistryUrl)
  const { id } = await registry.register('before', '"int"')
  await cluster.reset()
  assert.deepEqual(await registry.get('/subjects'), [])
  assert.equal((await registry.register('after', '"int"')).id, id + 1)
})
