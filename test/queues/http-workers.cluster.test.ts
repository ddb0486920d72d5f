import assert from 'node:assert/strict'
import { request } from 'node:http'
import { describe, test } from 'node:test'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { RawStream } from '../queue-client/raw-stream.ts'
import { receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('workers over HTTP', () => {
  const shared = sharedScene(1)
  const post = (path: string, body: unknown) =>
    ask('POST', `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body)

  test('for its last attempt, a job of a crashed worker shares its next worker with no other such job', async () => {
    const { scene } = shared
    await scene.create({ name: 'poison', partitions: 1, attempts: 2, backoff: 'off' })
    await scene.send('poison', ['a', 'b', 'c'])
    assert.equal(
      (await scene.receive('poison', { worker: 'crashed', max: 3, lockMs: 3_000, waitMs: 60_000 })).length,
      3,
    )
    await until('the locks end', async () => (await scene.describe('poison')).available === 3)
    await scene.send('poison', ['d', 'e'])
    assert.deepEqual(valuesOf(await scene.receive('poison', { worker: 'one', max: 9 })), ['a', 'd', 'e'])
    assert.deepEqual(valuesOf(await scene.receive('poison', { worker: 'other', max: 9 })), ['b'])
  })

  test('a crowd that waits is served as jobs come, each job to one worker', async () => {
    const { scene } = shared
    await scene.create({ name: 'crowd', partitions: 2 })
    const waiting = Array.from({ length: 100 }, (_, i) => scene.take('crowd', 1, { worker: `w${i}` }))
    await scene.send(
      'crowd',
      Array.from({ length: 100 }, (_, i) => ({ value: `${i}`, partition: i % 2 })),
    )
    assert.equal(new Set(valuesOf((await Promise.all(waiting)).flat())).size, 100)
  })

  test('acknowledgements in a receive free the locks that it waits for', async () => {
    const { scene } = shared
    await scene.create({ name: 'narrow', partitions: 1, config: { 'share.partition.max.record.locks': '2' } })
    await scene.send('narrow', ['a', 'b', 'c', 'd'])
    const first = await scene.take('narrow', 2)
    assert.deepEqual(await scene.receive('narrow', { max: 9 }), [])
    const next = await scene.receive('narrow', { max: 9, waitMs: 60_000, accept: receiptsOf(first) })
    assert.deepEqual(valuesOf(next), ['c', 'd'])
  })

  test('a repeated receive gets the same receipts, and leave gives back all uncounted', async () => {
    const { scene } = shared
    await scene.create({ name: 'again', partitions: 1 })
    await scene.send('again', ['a', 'b', 'c'])
    const asked = { requestId: 'r', max: 2, waitMs: 60_000 }
    const first = await scene.receive('again', asked)
    assert.deepEqual([valuesOf(first), await scene.receive('again', asked)], [['a', 'b'], first])
    await scene.acknowledge('again', { accept: [first[0]!.receipt], leave: { worker: 'w' } })
    const rest = await scene.take('again', 2)
    assert.deepEqual(
      rest.map(({ value, deliveryCount }) => [value, deliveryCount]),
      [
        ['b', 1],
        ['c', 1],
      ],
    )
  })

  test('a client that hangs up during a receive leaves nothing locked, and uses no attempt', async () => {
    const { scene } = shared
    await scene.create({ name: 'hung', partitions: 1 })
    await scene.send('hung', ['first'])
    const accept = receiptsOf(await scene.take('hung', 1))
    const url = `${scene.cluster.storage[0]!.url}/api/v1/storage/queues/hung/receive`
    const waiting = request(url, { method: 'POST', headers: { 'content-type': 'application/json' } })
    waiting.on('error', () => {}).end(JSON.stringify({ worker: 'gone', waitMs: 60_000, accept }))
    // Its acknowledgement shows that it has arrived.
    await scene.drained('hung')
    await new Promise(resolve => waiting.destroy().once('close', resolve))
    await scene.send('hung', ['second'])
    const [job] = await scene.take('hung', 1)
    assert.deepEqual([job!.value, job!.deliveryCount], ['second', 1])
  })

  test('jobs count towards the consumer_byte_rate of their worker', async () => {
    const { scene } = shared
    await scene.create({ name: 'metered', partitions: 1 })
    await scene.send('metered', ['x'.repeat(500_000), 'next'])
    const limit = (rate: number | null) =>
      scene.known(scene.write('PATCH', '/quotas', { user: null, limits: { consumer_byte_rate: rate } }))
    await limit(10)
    const [job] = await scene.take('metered', 1)
    const { status, headers } = await post('metered/receive', {})
    assert.deepEqual([status, Number(headers.get('retry-after')) > 5], [429, true])
    await scene.accept('metered', [job!])
    await limit(null)
    assert.deepEqual(valuesOf(await scene.take('metered', 1)), ['next'])
  })

  test('a stream that does not read its responses stops no other worker of its queue', async () => {
    const { scene } = shared
    await scene.create({ name: 'clogged', partitions: 1 })
    const large = 'x'.repeat(900_000)
    using deaf = await RawStream.open(scene.cluster.storage[0]!.url)
    deaf.socket.pause()
    const asked = { worker: 'deaf', waitMs: 60_000, lockMs: HOUR_MS }
    for (let i = 0; i < 200; i++) deaf.send('receiveJobs', '/queues/clogged/receive', asked)
    for (let i = 0; i < 60; i++) await scene.send('clogged', [large])
    await scene.send('clogged', ['last'])
    const got = await until('the other worker gets the last job', async () => {
      const jobs = await scene.receive('clogged', { max: 100, waitMs: 1_000 })
      await scene.accept('clogged', jobs)
      return jobs.find(({ value }) => value === 'last')
    })
    assert.equal(got.deliveryCount, 1)
    assert.ok(
      (await scene.describe('clogged')).running < 36,
      'the deaf one holds less than the 32 MiB of its queue',
    )
  })

  test('nor does one whose requests arrive together, when the jobs are there already', async () => {
    const { scene } = shared
    await scene.create({ name: 'burst', partitions: 1 })
    for (let i = 0; i < 60; i++) await scene.send('burst', ['x'.repeat(900_000)])
    await scene.send('burst', ['last'])
    using deaf = await RawStream.open(scene.cluster.storage[0]!.url)
    deaf.socket.pause()
    deaf.socket.cork()
    const asked = { worker: 'deaf', waitMs: 60_000, lockMs: HOUR_MS }
    for (let i = 0; i < 200; i++) deaf.send('receiveJobs', '/queues/burst/receive', asked)
    deaf.socket.uncork()
    await until('it holds jobs', async () => (await scene.describe('burst')).running >= 8)
    await until('the other worker gets the last job', async () => {
      const jobs = await scene.receive('burst', { max: 100, waitMs: 1_000 })
      await scene.accept('burst', jobs)
      return jobs.some(({ value }) => value === 'last')
    })
    assert.ok((await scene.describe('burst')).running < 36)
  })

  test('a queue gives single jobs while 32 MiB of its responses are not read, and none at 256', async () => {
    const { scene } = shared
    await scene.create({ name: 'unread', partitions: 1 })
    await scene.send('unread', ['u', 'v'])
    const { unsent } = scene.cluster.nodes.running[0]!.jobs.receiver
    const response = new AbortController()
    unsent.add('unread', undefined, 2 ** 25, response.signal)
    assert.deepEqual(valuesOf(await scene.receive('unread', { max: 2, waitMs: 60_000 })), ['u'])
    unsent.add('unread', undefined, 2 ** 28, response.signal)
    assert.deepEqual(await scene.receive('unread'), [])
    response.abort()
    assert.deepEqual(valuesOf(await scene.take('unread', 1)), ['v'])
  })
})
