// The events that jobs publish, and what operators and their permissions see of steps.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Job } from '../../packages/dmq-queue/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { TargetWriter } from '../../src/storage-node/delayed-records/target-writer.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { failureOf, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start({ brokers: 3 })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const valuesIn = async (topic: string) => (await scene.cluster.records(topic)).map(({ value }) => value)

test('only the run that completes writes its events, with keys, headers, bytes and tombstones', async () => {
  const queue = scene.connect().queue(await scene.newQueue())
  await scene.cluster.createTopic('runs')
  let runs = 0
  queue.work(async job => {
    job.publish('runs', { key: 'k', value: ++runs, headers: { trace: 't' } })
    await job.sleep('nap', 1)
    if (job.attempt === 1) throw new Error('once more')
    job.publish('runs', { key: 'k', value: Buffer.from('raw') })
    job.publish('runs', { key: 'k', value: null })
  }, QUIETLY)
  await queue.result(await queue.send(1))
  await scene.cluster.idle(queue.name, PATIENTLY)
  assert.deepEqual(
    (await scene.cluster.records('runs')).map(({ key, value, headers }) => [key, value, headers]),
    [
      ['k', '3', { trace: 't' }],
      ['k', 'raw', {}],
      ['k', null, {}],
    ],
  )
})

test('an event that cannot be written fails its attempt, and says why', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue({ attempts: 1 }))
  await scene.cluster.createTopic('fine')
  await scene.cluster.createTopic('strict', {
    config: { 'cleanup.policy': 'compact', 'max.message.bytes': '1000' },
  })
  const cases: [RegExp, (job: Job<number>) => unknown][] = [
    [/missing.*no such topic/, job => job.publish('missing', { value: 1 })],
    [/the log of a queue/, job => job.publish(`${queue.name}.scheduled`, { value: 1 })],
    [/no key, and the topic is compacted/, job => job.publish('strict', { value: 1 })],
    [/max.message.bytes/, job => job.publish('strict', { key: 'k', value: 'x'.repeat(1_000) })],
    [/fine-value.*not found/, job => job.publish('fine', { value: 1, schema: 'latest' })],
    [
      /cannot publish inside a step/,
      job => job.step('a', async () => job.publish('fine', { value: await 1 })),
    ],
    [/the limit is 524288/, job => job.publish('fine', { value: 'x'.repeat(2 ** 19) })],
    [/no option 'partition'/, job => job.publish('fine', { value: 1, partition: 0 } as any)],
  ]
  const errors: unknown[] = []
  queue.work(
    job => {
      job.publish('fine', { value: 'never' })
      return cases[job.value]![1](job)
    },
    { onError: error => errors.push(error) },
  )
  for (const [i, [reason]] of cases.entries())
    assert.match((await failureOf(queue.result(await queue.send(i)))).message, reason)
  await until('its worker has heard of each', async () => errors.length === cases.length)
  assert.deepEqual(await valuesIn('fine'), [])
})

test('a completion that is repeated after its topic was deleted is not called refused', async () => {
  await using cluster = await InnerCluster.start()
  const { url } = cluster.storage[0]!
  await using dmq = connect({ urls: url })
  const queue = await dmq.createQueue('source')
  await createTopic(cluster, 'out')
  const post = async (route: string, body: object) =>
    (await ask('POST', `${url}/api/v1/storage/queues/source/${route}`, body)).body
  const id = await queue.send(1)
  const [{ receipt }] = (await post('receive', {})).records
  const complete = [{ receipt, events: [{ topic: 'out', value: '1' }] }]
  assert.deepEqual(await post('acknowledge', { complete }), { lost: [] })
  await cluster.dmq('topic', 'delete', 'out', '--yes')
  await until('its node knows', async () => !cluster.nodes.running[0]!.broker.clusterView.image.topic('out'))
  assert.equal((await post('acknowledge', { complete })).refused, undefined)
  assert.equal((await queue.job(id))!.phase, 'completed')
})

test('a value is encoded with its schema, so another queue gets it as JSON', async () => {
  const dmq = scene.connect()
  const [first, second] = [
    dmq.queue(await scene.newQueue({ attempts: 1 })),
    dmq.queue(await scene.newQueue()),
  ]
  const schema = JSON.stringify({ type: 'record', name: 'Doc', fields: [{ name: 'pages', type: 'int' }] })
  await ask('POST', `${scene.cluster.schemaRegistryUrl}/subjects/${second.name}-value/versions`, { schema })
  const got: unknown[] = []
  first.work(job => job.publish(second.name, { value: job.value, schema: 'latest' }), QUIETLY)
  second.work(job => void got.push(job.value))
  assert.match(
    (await failureOf(first.result(await first.send({ pages: 'many' })))).message,
    /does not fit schema/,
  )
  await first.send({ pages: 3 })
  for (const { name } of [first, second]) await scene.cluster.idle(name, PATIENTLY)
  assert.deepEqual([got, await valuesIn(second.name)], [[{ pages: 3 }], ['\0\0\0\0\x01\x06']])
})

test('each event arrives once and in the order of its key while leaders are killed', async () => {
  const queue = scene
    .connect()
    .queue<number>(await scene.newQueue({ order: 'key', replicationFactor: 3, lockMs: 5_000 }))
  await scene.cluster.createTopic('once', { partitions: 3, replicas: 3 })
  const values = Array.from({ length: 600 }, (_, i) => i)
  await queue.sendMany(values.map(value => ({ value, key: `${value % 10}` })))
  let runs = 0
  queue.work(
    job => {
      runs += 1
      job.publish('once', { key: job.key, value: job.value })
    },
    { concurrency: 10, ...QUIETLY },
  )
  for (const [i, topic] of [`${queue.name}.scheduled`, 'once', `${queue.name}.scheduled`].entries()) {
    await until('jobs have run', async () => runs >= 100 * (i + 1))
    const leader = await scene.cluster.leader(topic)
    await leader.kill()
    await leader.start()
  }
  await scene.cluster.idle(queue.name, PATIENTLY)
  const written = (await valuesIn('once')).map(Number)
  assert.deepEqual(
    Object.groupBy(written, one => one % 10),
    Object.groupBy(values, one => one % 10),
  )
})

test('events for a topic that is away outlast a purge and their leader, hold up no others, and are named', async t => {
  await using cluster = await InnerCluster.start()
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  const queue = await dmq.createQueue('source')
  for (const topic of ['away', 'here']) await createTopic(cluster, topic)
  const { broker } = cluster.nodes.running[0]!
  const held = broker.hosted(broker.clusterView.image.topic('away')!.id, 0)!
  t.mock.method(held, 'appendAsLeader', () => ({ kind: 'notLeader' }))
  queue.work(job => ['away', 'here'].forEach(topic => void job.publish(topic, { value: job.value })))
  for (const value of [1, 2]) await queue.result(await queue.send(value))
  const read = (topic: string, count: number) =>
    cluster.dmq('consume', topic, '--from', 'earliest', '--limit', `${count}`, '--follow')
  assert.deepEqual((await read('here', 2)).match(/\b[12]$/gm), ['1', '2'])
  await cluster.dmq('topic', 'delete', 'away', '--yes')
  assert.equal(await queue.purge({ state: 'completed' }), 2)
  await cluster.nodes.kill(broker.clusterView.brokerId)
  await cluster.nodes.start(broker.clusterView.brokerId)
  await until('it is named', async () =>
    /published 2 events that away has not taken/.test(
      await cluster.dmq('explain', 'queue', 'source').catch(String),
    ),
  )
  await assert.rejects(cluster.dmq('queue', 'delete', 'source', '--yes'), /2 events.*--drop-events/s)
  await assert.rejects(cluster.dmq('topic', 'delete', 'source.scheduled'), /unwritten events/)
  await createTopic(cluster, 'away')
  assert.deepEqual((await read('away', 2)).match(/\b[12]$/gm), ['1', '2'])
})

test('a batch is found in its topic although a deposed leader has fenced a later one', async () => {
  await using cluster = await InnerCluster.start()
  await createTopic(cluster, 'out')
  const { broker, coordinators } = cluster.nodes.running[0]!
  const target = broker.clusterView.image.topic('out')!
  const writer = new TargetWriter(broker, {
    send: async (_topic, partition, batch) =>
      broker.hosted(target.id, partition)!.appendAsLeader(batch) as any,
    newProducerId: () => coordinators.producerIds.next(),
  })
  async function named() {
    const name = await until('it has a leader', async () => {
      const one = await writer.nameBatch(target, 0)
      return 'state' in one && one
    })
    return name.state
  }
  const [first, second] = [await named(), await named()]
  const delivered = { kind: 'delivered', baseOffset: 0 }
  assert.deepEqual(
    await writer.send(target, 0, [{ key: null, value: Buffer.from('event') }], first),
    delivered,
  )
  assert.equal((await writer.settle(target, 0, second)).kind, 'failed')
  assert.deepEqual(await writer.settle(target, 0, first), delivered)
})

test('a queue whose leader cannot say whether it has unwritten events is not deleted unasked', async () => {
  await using cluster = await InnerCluster.start(2)
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  await dmq.createQueue('alone', { replicationFactor: 1 })
  const { image } = cluster.nodes.running[0]!.broker.clusterView
  const { leader } = image.partition(image.topic('alone.scheduled')!.rows[0]!)
  await cluster.nodes.kill(leader!)
  await assert.rejects(cluster.dmq('queue', 'delete', 'alone', '--yes'), /Nothing was deleted/)
  await cluster.nodes.start(leader!)
  assert.match(await cluster.dmq('topic', 'describe', 'alone.scheduled'), /alone/)
})

test('the log of a queue names each topic to which its jobs have published, also if they begin at once', async () => {
  await using cluster = await InnerCluster.start()
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  const queue = await dmq.createQueue<string>('source')
  const topics = ['one', 'two']
  for (const topic of topics) await createTopic(cluster, topic)
  for (const _ of topics) queue.work(job => void job.publish(job.value, { value: 1 }), { prefetch: 0 })
  await Promise.all(topics.map(async topic => queue.result(await queue.send(topic))))
  assert.match(
    await cluster.dmq('topic', 'describe', 'source.scheduled'),
    /dmq.queue.outputs\W+(one,two|two,one)/,
  )
})

test('the commands show steps and waits, send a signal, and reset steps', async () => {
  await using cluster = await InnerCluster.start()
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  const queue = await dmq.createQueue('reviews')
  let calls = 0
  queue.work(async job => [
    await job.step('ocr', () => `text \x1b[31m${++calls}`),
    await job.waitForSignal('approved'),
  ])
  await queue.send(1, { id: 'r', key: 'doc-7' })
  const waits = () => until('it waits', async () => (await queue.job('r'))!.waitsFor !== undefined)
  await waits()
  const shown = await cluster.dmq('job', 'show', 'reviews', 'r')
  assert.match(shown, /waits for +a signal: approved[\s\S]*ocr +has run .*text/)
  assert.ok(!shown.includes('\x1b'))
  assert.match(await cluster.dmq('job', 'retry', 'reviews', 'r'), /waits for a signal/)
  await cluster.dmq('job', 'retry', 'reviews', 'r', '--reset-steps')
  await waits()
  assert.match(
    await cluster.dmq('job', 'signal', 'reviews', '--key', 'doc-7', '--name', 'approved', '--value', '7'),
    /job r has got/,
  )
  assert.deepEqual(await queue.result('r'), ['text \x1b[31m2', 7])
})

test('to publish needs WRITE, to signal needs what a send does, and a watcher changes nothing', async () => {
  const users = { worker: { work: ['q'], produce: ['open'] }, sender: { send: ['q'] }, api: { watch: ['q'] } }
  await using own = await Scene.start({
    security: { users },
    queues: { q: { attempts: 1 } },
    topics: { open: 1, shut: 1 },
  })
  const [worker, sender, api] = Object.keys(users).map(user =>
    own.connect(own.cluster.login(user)).queue<string>('q'),
  )
  worker!.work(async job => {
    job.publish(job.value, { value: await job.step('a', () => 1) })
    return job.waitForSignal('go')
  }, QUIETLY)
  for (const id of ['open', 'shut']) await sender!.send(id, { id })
  const refused = [
    worker!.sendSignal('open', 'go'),
    api!.sendSignal('open', 'go'),
    api!.send('x'),
    api!.remove('open'),
    api!.retry('open'),
    api!.purge(),
    api!.purge({ state: 'dead' }),
    api!.pause(),
    sender!.steps('open'),
  ]
  for (const { code } of await Promise.all(refused.map(failureOf))) assert.match(code, /AUTHORIZATION_FAILED/)
  for (const id of ['open', 'shut']) await sender!.sendSignal(id, 'go', 'done')
  const last = async (id: string) => (await Array.fromAsync(api!.watch(id))).at(-1)!
  assert.equal((await last('open')).result, 'done')
  assert.match((await last('shut')).reason!, /shut.*WRITE/)
  assert.deepEqual([(await api!.job('open'))!.value, (await api!.steps('open')).length], ['open', 2])
})
