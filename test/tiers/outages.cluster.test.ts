// The bucket hangs or fails, and nothing is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fetch, listOffsets } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { fetchRequest, TIMEOUT_MS } from '../harness/kafka/requests.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { until, within } from '../harness/until.ts'
import { DeliveryScene, valuesOf } from '../queues/delivery-scene.ts'
import { findingOf, leaderPort, ledBy, numbers, read, startTiered, TIERED, write } from './scene.ts'

const MAX_WAIT_MS = 60_000

type Scene = Awaited<ReturnType<typeof startTiered>>

/** Empties the caches, and lets all reads hang until the result is called. `asked` has their keys. */
async function hang(cluster: Scene, asked = new Set<string>()): Promise<() => void> {
  await cluster.kill(1)
  await cluster.nodes.start(1)
  const get = cluster.bucket.readPart.bind(cluster.bucket)
  const { promise, resolve } = Promise.withResolvers<void>()
  cluster.bucket.readPart = (key, ...part) => {
    asked.add(key)
    return promise.then(() => get(key, ...part))
  }
  return resolve
}

test('an outage is reported with its cause, and not as a loss', async () => {
  await using cluster = await startTiered([1], {}, { 'timeout-factor': '1' })
  await write(cluster, [0])
  await cluster.evict()
  cluster.bucket.isDown = true
  await until('the cause is named', () =>
    cluster
      .dmq('consume', 'x')
      .catch(({ message }) => /RECORDS_UNREADABLE.*in the bucket.*the bucket is down/.test(message)),
  )
  await findingOf(cluster, /TIER_FAILS.*the bucket is down/)
  await assert.rejects(
    cluster.dmq('topic', 'damage', 'x-0', '--give-up'),
    /not known whether .* the bucket is down/,
  )
  const logged = cluster.nodes.logs.all.join('\n')
  assert.match(logged, /tiered storage cannot go on.*the bucket is down/)
  assert.doesNotMatch(logged, /cannot be read from the bucket/)
  cluster.bucket.isDown = false
  assert.deepEqual(await until('it is read', () => read(cluster).catch(() => null)), [0])
})

test('explain: in an outage, evicted records are not called served, although nobody has tried to read them', async () => {
  await using cluster = await startTiered([1])
  await write(cluster, [0])
  await cluster.evict()
  const verdictIs = (pattern: RegExp) =>
    cluster.inTime(`the verdict is ${pattern}`, async () =>
      pattern.test((await cluster.read('/explain')).body.verdict),
    )
  cluster.bucket.isDown = true
  await verdictIs(/^1 partition cannot be read from its start$/)
  await findingOf(cluster, /TIER_UNREADABLE.*x-0.*the bucket is down/)
  cluster.bucket.isDown = false
  await verdictIs(/^Everything is served$/)
})

test('searches by time ask for all partitions at once, and hold no memory that a fetch needs', async () => {
  await using cluster = await startTiered([1], {}, { memory: '256MiB' })
  await createTopic(cluster, 'live')
  await createTopic(cluster, 'y', { config: TIERED })
  for (const topic of ['x', 'y', 'live']) await write(cluster, [0], topic)
  for (const topic of ['x', 'y']) await cluster.evict(topic)
  const asked = new Set<string>()
  const heal = await hang(cluster, asked)

  const port = await leaderPort(cluster)
  await read(cluster, 'live')
  const clients = await Promise.all(numbers(0, 60).map(() => RawClient.connect(port)))
  const topics = ['x', 'y'].map(name => ({ name, partitions: [{ timestamp: 1 }] }))
  const searches = clients.map(client =>
    client.ask(listOffsets, 7, { replicaId: -1, timeoutMs: TIMEOUT_MS, topics } as never),
  )
  await until('both partitions wait for the bucket', async () => asked.size === 2)
  assert.deepEqual(await within('the fetch', read(cluster, 'live')), [0])
  heal()
  for (const { topics: found } of await Promise.all(searches))
    assert.deepEqual(
      found.map(({ partitions }) => partitions[0]!.offset),
      [0, 0],
    )
  for (const client of clients) client.close()
})

test('searches by time that wait for the same footer share the read of their chunk', async t => {
  await using cluster = await startTiered()
  await write(cluster, [0])
  await cluster.evict()
  const heal = await hang(cluster)
  const reads = t.mock.method(cluster.bucket, 'readPart')
  await ledBy(cluster, 1)
  await cluster.caughtUp()
  const searched = t.mock.method(cluster.replicaOn(1), 'offsetForTime')

  const port = await leaderPort(cluster)
  const clients = await Promise.all(numbers(0, 30).map(() => RawClient.connect(port)))
  const topics = [{ name: 'x', partitions: [{ timestamp: 1 }] }]
  const searches = clients.map(client =>
    client.ask(listOffsets, 7, { replicaId: -1, timeoutMs: TIMEOUT_MS, topics } as never),
  )
  await until('all searches wait', async () => searched.mock.callCount() === clients.length)
  heal()
  for (const { topics: found } of await Promise.all(searches))
    assert.equal(found[0]!.partitions[0]!.offset, 0)
  // The chunk begins its object, and the footer follows it.
  assert.equal(reads.mock.calls.filter(({ arguments: [, position] }) => position === 0).length, 1)
  for (const client of clients) client.close()
})

test('a fetch from the bucket does not wait for fetch.min.bytes', async () => {
  await using cluster = await startTiered()
  for (const value of [0, 1]) {
    await write(cluster, [value])
    await cluster.evict()
  }
  const client = await RawClient.connect(await leaderPort(cluster))
  const request = fetchRequest({ name: 'x', topicId: '' }, {}, { minBytes: 50_000, maxWaitMs: MAX_WAIT_MS })
  const began = performance.now()
  const { topics } = await client.ask(fetch, 11, request as never)
  client.close()
  assert.ok(Buffer.concat(topics[0]!.partitions[0]!.records as Buffer[]).length > 0)
  assert.ok(performance.now() - began < MAX_WAIT_MS, 'it was answered before its wait was over')
})

test('in an outage a queue lists, redrives and runs its jobs, and it reads its events afterwards', async () => {
  await using cluster = await startTiered()
  await write(cluster, [7])
  await cluster.evict()
  const heal = await hang(cluster)
  cluster.bucket.isDown = true
  heal()

  const scene = new DeliveryScene(cluster)
  await scene.create({ name: 'mail', topic: 'x' })
  await cluster.dmq('job', 'send', 'mail', '--id', 'sent', '--value', '{}')
  await scene.kill('mail', 1)
  assert.match(await cluster.dmq('job', 'list', 'mail', '--state', 'dead'), /sent/)
  assert.match(await cluster.dmq('queue', 'redrive', 'mail'), /1 job redriven/)
  assert.deepEqual(
    [valuesOf(await scene.take('mail', 1)), (await scene.describe('mail')).unread],
    [['{}'], 1],
  )
  cluster.bucket.isDown = false
  assert.equal((await scene.take('mail', 1))[0]!.status!.id, '0-0')
})
