import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { startCluster } from '../../src/testing/index.ts'

test('a service fails for a right that its user lacks, and the test itself needs none', async () => {
  await using cluster = await startCluster({
    topics: { bills: {}, orders: {} },
    security: {
      users: { billing: { produce: ['bills'], acls: [{ operation: 'DESCRIBE', topic: 'orders' }] } },
    },
  })
  const send = async (topic: string, login: object) => {
    const producer = new Kafka({
      brokers: cluster.brokers,
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
      connectionTimeout: 60_000,
      ...login,
    }).producer()
    await producer.connect()
    await producer.send({ topic, messages: [{ value: topic }] }).finally(() => producer.disconnect())
  }
  const sasl = cluster.sasl('billing')
  await send('bills', { sasl })
  await assert.rejects(send('orders', { sasl }), { type: 'TOPIC_AUTHORIZATION_FAILED' })
  await assert.rejects(
    send('bills', { sasl: { ...cluster.sasl('billing'), password: 'wrong' } }),
    /Authentication failed/,
  )
  await assert.rejects(send('bills', {}), /Closed connection/)
  await send('orders', { sasl: cluster.sasl('admin') })
  await cluster.fail('SaslAuthenticate', { error: 'SASL_AUTHENTICATION_FAILED' })
  await assert.rejects(send('bills', { sasl }), /SASL/)
  await cluster.produce('bills', { value: 'own' })
  assert.deepEqual(
    (await cluster.records('bills')).map(({ value }) => value),
    ['bills', 'own'],
  )
  assert.throws(() => cluster.sasl('other'), /other/)

  await cluster.reset({ keepTopics: true })
  await cluster.broker(1).kill()
  await cluster.broker(1).start()
  await cluster.settled()
  await send('bills', { sasl })
  await assert.rejects(send('orders', { sasl }), { type: 'TOPIC_AUTHORIZATION_FAILED' })
})
