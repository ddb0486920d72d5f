import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from 'dmq/testing'
import { Kafka, logLevel } from 'kafkajs'

test('billing may write bills, and no orders', async t => {
  const cluster = await startCluster({
    topics: { bills: {}, orders: {} },
    security: { users: { billing: { consume: ['orders'], produce: ['bills'] } } },
  })
  const sasl = cluster.sasl('billing')
  const producer = new Kafka({ brokers: cluster.brokers, sasl, logLevel: logLevel.NOTHING }).producer()
  t.after(() => producer.disconnect().then(() => cluster.stop()))
  await producer.connect()

  const send = topic => producer.send({ topic, messages: [{ value: '12' }] })
  await send('bills')
  await assert.rejects(send('orders'), { type: 'TOPIC_AUTHORIZATION_FAILED' })
})
