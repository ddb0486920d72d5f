// The order of a key while its topic gets more partitions.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { create, dmq, drain, numbers, scene, useScene } from './event-scene.ts'

useScene()

test('the events of a key keep their order across partitions that were added before the queue, and in a replay', async () => {
  await scene.cluster.createTopic('grown', { partitions: 1 })
  async function growTo(partitions: number): Promise<void> {
    await dmq('topic', 'alter', 'grown', '--partitions', `${partitions}`)
    await until('the broker has heard of it', () =>
      scene.cluster.leader('grown', partitions - 1).catch(() => false),
    )
  }
  const eventsAt = (timestamp: number, partition: number) =>
    numbers(700).map(n => ({
      key: `${n}`,
      value: `${partition}`,
      partition,
      timestamp,
      headers: { pad: 'p'.repeat(200) },
    }))
  const now = Date.now()
  for (const n of numbers(7))
    await scene.cluster.produce('grown', ...eventsAt(now - 2_000, 0).slice(100 * n, 100 * n + 100))
  await growTo(2)
  await scene.cluster.produce('grown', ...eventsAt(now - 1_000, 1).reverse())
  await growTo(3)
  // The keys of the second partition move to the first.
  await scene.cluster.produce('grown', { ...eventsAt(now - 500, 2)[0]!, key: 'other' })
  await scene.cluster.produce('grown', ...eventsAt(now - 500, 0).map(one => ({ ...one, value: '2' })))
  const queue = await create('grown', { order: 'key' })
  await queue.send(0, { key: 'other' })
  for (const isReplay of [false, true]) {
    if (isReplay) await queue.replay({ from: 'earliest' })
    const jobs = (await drain(queue)).filter(({ key }) => key !== 'other')
    const byKey = Map.groupBy(jobs, ({ key }) => key)
    assert.deepEqual(
      new Set(byKey.values().map(jobs => jobs.map(({ value }) => value).join())),
      new Set(['0,1,2']),
    )
  }
})

for (const late of ['order', 'commit'])
  test(`the events of a key keep their order across added partitions if the ${late} comes later`, async t => {
    const { cluster } = scene
    const name = `late-${late}`
    await cluster.createTopic(name, { partitions: 1 })
    const producer = clientOf(cluster.brokers).producer({ transactionalId: name, maxInFlightRequests: 1 })
    await producer.connect()
    t.after(() => producer.disconnect())
    // The open transaction keeps the events of the first partition unread.
    const transaction = await producer.transaction()
    await transaction.send({
      topic: name,
      messages: numbers(700).map(n => ({ key: `${n}`, value: '1', headers: { pad: 'p'.repeat(200) } })),
    })
    if (late === 'order') await create(name)
    await dmq('topic', 'alter', name, '--partitions', '2')
    await until('the broker has heard of it', () => cluster.leader(name, 1).catch(() => false))
    if (late === 'order') {
      await cluster.produce(name, { value: '0', partition: 1 })
      await until('the queue reads the new partition', () => scene.connect().queue(name).job('1-0'))
    }
    const queue = await create(name, { order: 'key' })
    await cluster.produce(name, { key: '699', value: '2', partition: 1 })
    await transaction.commit()
    const jobs = (await drain(queue)).filter(({ key }) => key === '699')
    assert.deepEqual(
      jobs.map(({ value }) => value),
      [1, 2],
    )
  })

test('the events of a key keep their order if a producer hears late of added partitions', async () => {
  const { cluster } = scene
  const queue = await create('stale', { order: 'key', partitions: 1 })
  await dmq('topic', 'alter', 'stale', '--partitions', '2')
  await until('the broker has heard of it', () => cluster.leader('stale', 1).catch(() => false))
  await cluster.produce('stale', { value: '0', partition: 1 })
  await drain(queue)
  const now = Date.now()
  const keys = numbers(2 * READY_MAX)
  const eventOf = (n: number, step: number) => ({
    key: `${n}`,
    value: `${step}`,
    partition: step,
    timestamp: now + step,
    headers: { pad: 'p'.repeat(200) },
  })
  for (const n of numbers(20))
    await cluster.produce('stale', ...keys.slice(100 * n, 100 * n + 100).map(key => eventOf(key, 0)))
  await cluster.produce('stale', ...keys.toReversed().map(key => eventOf(key, 1)))
  for (const isReplay of [false, true]) {
    if (isReplay) await queue.replay({ from: { 0: 0, 1: 1 } })
    const byKey = Map.groupBy(await drain(queue), ({ key }) => key)
    const orders = byKey.values().map(jobs => jobs.map(({ value }) => value).join())
    assert.deepEqual([byKey.size, new Set(orders)], [keys.length, new Set(['0,1'])])
  }
})
