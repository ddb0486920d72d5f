import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { valuesOf } from './delivery-scene.ts'
import { QueueScene } from './queue-scene.ts'

describe('creating queues', () => {
  let cluster: InnerCluster
  let scene: QueueScene
  before(async () => {
    cluster = await InnerCluster.start(3)
    scene = new QueueScene(cluster)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  const configOf = async (topic: string) => (await cluster.read(`/topics/${topic}`)).body.config
  const groupConfigOf = async (name: string) =>
    (await cluster.read('/configs')).body.own?.find((one: any) => one.name === name)?.config

  test('a new queue has its topics and configs, and every storage node serves it at once', async () => {
    const created = await scene.create({ name: 'mails', partitions: 3, attempts: 2 })
    assert.deepEqual([created.topic, created.letterTopic], ['mails', 'dlq.mails'])
    for (const node of [0, 1, 2]) assert.deepEqual(await scene.receive('mails', {}, node), [])

    assert.equal((await configOf('dlq.mails'))['errors.deadletterqueue.group.enable'], 'true')
    assert.equal((await configOf('mails.scheduled'))['dmq.schedule.target'], 'mails')
    assert.partialDeepStrictEqual(await groupConfigOf('mails'), {
      'errors.deadletterqueue.copy.record.enable': 'true',
      'errors.deadletterqueue.topic.name': 'dlq.mails',
      'share.auto.offset.reset': 'earliest',
      'share.delivery.count.limit': '2',
      'share.isolation.level': 'read_committed',
      'share.record.lock.duration.ms': '3600000',
      'share.release.backoff.mode': 'exponential',
    })
  })

  test('a job that the queue takes fits into its schedule and its dead letter, and a schedule is no queue', async () => {
    const limitsAfter = async (bytes: number) => {
      await scene.create({ name: 'large', topicConfig: { 'max.message.bytes': bytes } })
      const all = await Promise.all(['large', 'large.scheduled', 'dlq.large'].map(configOf))
      return all.map(config => Number(config['max.message.bytes']))
    }
    assert.deepEqual(await limitsAfter(5_000_000), [5_000_000, 5_000_000, 5_016_384])
    assert.deepEqual(await limitsAfter(2_000_000), [2_000_000, 5_000_000, 5_016_384])
    for (const body of [{ name: 'large.scheduled' }, { name: 'other', topic: 'large.scheduled' }])
      assert.match(
        (await cluster.write('POST', '/queues', body)).body.error.message,
        /scheduled jobs of large/,
      )
  })

  test('a repeat adds what is missing, and keeps jobs and the settings that it does not give', async () => {
    await scene.create({ name: 'again', attempts: 7, backoff: 'fixed' })
    await scene.send('again', ['a', 'b'])
    await scene.take('again', 1)
    await cluster.write('DELETE', '/topics/dlq.again')

    const repeated = await scene.create({ name: 'again', order: 'key', from: 'latest' })
    assert.deepEqual([repeated.isNew, repeated.createdTopics], [false, ['dlq.again']])
    const { settings, running, lag } = await scene.describe('again')
    assert.deepEqual([settings!.attempts, settings!.backoff, settings!.order], [7, 'fixed', 'key'])
    assert.deepEqual([running, lag], [1, 2])
  })

  test('several requests at once make one queue', async () => {
    await Promise.all([1, 2, 3].map(() => scene.create({ name: 'raced' })))
    assert.deepEqual((await scene.describe('raced')).topics, ['raced'])
  })

  test('queues on a topic that exists begin with its first record, or behind its last', async () => {
    await cluster.write('POST', '/topics', { topicName: 'orders', numPartitions: 1, replicationFactor: 2 })
    await scene.send('orders', ['old'])
    await scene.create({ name: 'billing', topic: 'orders' })
    await scene.create({ name: 'shipping', topic: 'orders', from: 'latest' })
    await scene.send('orders', ['new'])

    assert.deepEqual(valuesOf(await scene.take('billing', 2)), ['old', 'new'])
    assert.deepEqual(valuesOf(await scene.take('shipping', 1)), ['new'])
    assert.equal((await scene.describe('shipping')).lag, 1)
  })

  test('a repeat keeps a queue on its topic, and cannot give it another', async () => {
    await scene.create({ name: 'audit', topic: 'events' })
    const repeated = await scene.create({ name: 'audit', attempts: 9 })
    assert.deepEqual([repeated.topic, repeated.createdTopics], ['events', []])

    const { body } = await cluster.write('POST', '/queues', { name: 'audit', topic: 'others' })
    assert.match(body.error.message, /takes its jobs from events, not from others/)
    const { topics, settings } = await scene.describe('audit')
    assert.deepEqual([topics, settings!.attempts], [['events'], 9])
  })

  test('a queue on one topic cannot have the name of another, which would get its jobs', async () => {
    await cluster.write('POST', '/topics', { topicName: 'bills', numPartitions: 1, replicationFactor: 1 })
    const { body } = await cluster.write('POST', '/queues', { name: 'bills', topic: 'sales' })
    assert.match(body.error?.message, /would land in the topic bills/)
  })

  for (const [wrong, code, message] of [
    [{ name: 'a b' }, 'INVALID_TOPIC', /cannot have this name/],
    [{ name: '__mine' }, 'INVALID_TOPIC', /begin with __/],
    [{ name: 'x'.repeat(201) }, 'INVALID_TOPIC', /201 characters/],
    [{ replicationFactor: 4 }, 'NOT_ENOUGH_BROKERS', /4/],
    [{ config: { 'share.nothing': 1 } }, 'INVALID_CONFIG', /share\.nothing/],
    [{ topicConfig: { 'retention.ms': 'long' } }, 'INVALID_CONFIG', /retention\.ms/],
    [{ attempts: 2, config: { 'share.delivery.count.limit': 3 } }, 'INVALID_REQUEST', /give it once/],
    [{ config: { 'errors.deadletterqueue.topic.name': 'letters' } }, 'INVALID_CONFIG', /begins with "dlq\."/],
    [{ topic: 'mails', partitions: 5 }, 'TOPIC_ALREADY_EXISTS', /is 3, not 5/],
  ] as const)
    test(`${JSON.stringify(wrong).slice(0, 70)} is refused, and leaves nothing behind`, async () => {
      const { body } = await cluster.write('POST', '/queues', { name: 'wrong', ...wrong })
      assert.equal(body.error.code, code)
      assert.match(body.error.message, message)
      assert.equal((await cluster.read('/topics/dlq.wrong')).status, 404)
      assert.equal(await groupConfigOf('wrong'), undefined)
    })
})
