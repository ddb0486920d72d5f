import assert from 'node:assert/strict'
import { request } from 'node:http'
import { describe, test } from 'node:test'
import { TRACKED_BODY_BYTES_MAX } from '../../src/shared/protocol/rest/tracked-limits.ts'
import type { GroupShard } from '../../src/storage-node/coordinators/groups/group-shard.ts'
import { ask } from '../harness/http.ts'
import { batch, CODECS } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { RawStream } from '../queue-client/raw-stream.ts'
import { headersOf, receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const DAY_MS = 24 * HOUR_MS

describe('jobs over HTTP', () => {
  const shared = sharedScene(1)
  const post = (path: string, body: unknown) =>
    ask('POST', `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body)

  test('a job comes with its key, headers and bytes, once, and max is exact over all partitions', async () => {
    const { scene } = shared
    await scene.create({ name: 'plain', partitions: 3 })
    const job = {
      key: 'k',
      value: { base64: '/w==' },
      headers: [{ name: 'trace', value: 't' }],
      partition: 1,
    }
    await scene.send('plain', [job, ...[0, 0, 1, 2, 2].map(partition => ({ value: 'x', partition }))])
    const first = await scene.take('plain', 4)
    const all = [...first, ...(await scene.take('plain', 2))]
    const { key, value, headers, partition, deliveryCount } = all.find(one => one.key !== null)!
    assert.deepEqual({ key, value, headers, partition, deliveryCount }, { ...job, deliveryCount: 1 })
    assert.deepEqual(await scene.receive('plain', { accept: receiptsOf(all), max: 9 }), [])
    assert.equal((await scene.describe('plain')).lag, 0)
  })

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

  test('bad requests say what is wrong, and lose no job', async () => {
    const { scene } = shared
    for (const name of ['strict', 'other']) await scene.create({ name, partitions: 1 })
    await scene.send('strict', ['a', 'b'])
    const [a, b] = receiptsOf(await scene.take('strict', 2))
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'log', numPartitions: 1, replicationFactor: 1 }),
    )
    const refusals: [string, unknown, number, RegExp][] = [
      [
        'strict/acknowledge',
        { accept: [b, a!.replace('.0.0.', '.0.1.')] },
        400,
        /is not a receipt of the queue "strict"/,
      ],
      ['other/acknowledge', { accept: [a] }, 400, /is not a receipt of the queue "other"/],
      ['strict/acknowledge', { accept: [a], reject: [{ receipt: a }] }, 400, /two outcomes/],
      ['strict/acknowledge', { accept: Array(1_001).fill(a) }, 400, /1000/],
      [
        'strict/acknowledge',
        { reject: [{ receipt: a, reason: 'x'.repeat(TRACKED_BODY_BYTES_MAX) }] },
        413,
        /over the limit/,
      ],
      ['strict/receive', { max: 0 }, 400, /max/],
      ['strict/receive', { wait: 5 }, 400, /wait/],
      ['missing/receive', {}, 404, /there is no queue "missing"/],
      ['log/receive', {}, 404, /there is no queue "log"/],
      ['strict/receive', { topic: 'missing' }, 404, /topic missing does not exist/],
    ]
    for (const [path, body, status, message] of refusals) {
      const answer = await until(`an answer to ${path}`, async () => {
        const one = await post(path, body)
        return one.status === 0 || one.status >= 503 ? null : one
      })
      assert.equal(answer.status, status, path)
      assert.match(answer.body.error.message, message)
    }
    assert.equal((await scene.describe('strict')).running, 2)
  })

  test('records that are deleted or compacted while they wait are counted, and nothing hangs', async () => {
    const { scene } = shared
    const topicConfig = {
      'cleanup.policy': 'compact,delete',
      'segment.ms': '1000',
      'min.cleanable.dirty.ratio': '0',
    }
    await scene.create({ name: 'thin', partitions: 1, topicConfig })
    await scene.send(
      'thin',
      ['a', 'b', 'c', 'b', 'd'].map((key, i) => ({ key, value: `${key}${i}` })),
    )
    const release = receiptsOf(await scene.take('thin', 2)).map(receipt => ({ receipt, delayMs: 0 }))
    await scene.acknowledge('thin', { release })
    await scene.atStorage('DELETE', '/records/thin?before=1')
    await until('the log is compacted', async () => {
      await scene.advance(20_000)
      return (await scene.records('thin')).length === 3
    })
    // The leader may still have the batch that it has read.
    await scene.bounce(1, ['thin'])
    assert.deepEqual(valuesOf(await scene.take('thin', 3)), ['c2', 'b3', 'd4'])
    assert.equal((await scene.describe('thin')).deleted, 2)
  })

  test('a topic that is deleted and created again has new jobs at the old offsets', async () => {
    const { scene } = shared
    await scene.create({ name: 'anew', partitions: 1 })
    await scene.send('anew', ['old', 'older'])
    const [done, held] = await scene.take('anew', 2)
    await scene.accept('anew', [done!])
    await scene.write('DELETE', '/topics/anew')
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'anew', numPartitions: 1, replicationFactor: 1 }),
    )
    await scene.send('anew', ['new', 'newer'])
    assert.deepEqual(await scene.acknowledge('anew', { accept: [held!.receipt] }), [held!.receipt])
    assert.deepEqual(valuesOf(await scene.take('anew', 2)), ['new', 'newer'])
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

  test('a queue whose coordinator is stuck does not keep the places of other queues', async t => {
    const { scene } = shared
    for (const name of ['stuck', 'sound']) {
      await scene.create({ name, partitions: 1 })
      await scene.send(name, ['v'])
    }
    const renew = receiptsOf(await scene.take('stuck', 1))
    const { coordinators, jobs } = scene.cluster.nodes.running[0]!
    const { shares } = (await coordinators.groups.shardOf('stuck')) as GroupShard
    const stuck = t.mock.method(shares, 'write', (_: unknown, done: any) => done('COORDINATOR_NOT_AVAILABLE'))
    const first = post('stuck/acknowledge', { renew })
    const share = [...jobs.delivery.shares].find(({ key }) => key.group === 'stuck')!
    await until('it is stalled', async () => !share.isReady)
    const commits = t.mock.method(share, 'commit')
    const crowd = Array.from({ length: 30 }, () => post('stuck/acknowledge', { renew }))
    await scene.accept('sound', await scene.take('sound', 1))
    assert.equal(commits.mock.callCount(), 0)
    stuck.mock.restore()
    await Promise.all([first, ...crowd])
  })

  test('a partition whose write waits behind a stuck one hands out nothing either', async t => {
    const { scene } = shared
    await scene.create({ name: 'lined', partitions: 2 })
    await scene.send(
      'lined',
      [0, 1].map(partition => ({ value: 'v', partition })),
    )
    const taken = await scene.take('lined', 2)
    const { coordinators, jobs } = scene.cluster.nodes.running[0]!
    const { shares } = (await coordinators.groups.shardOf('lined')) as GroupShard
    const stuck = t.mock.method(shares, 'write', (_: unknown, done: any) => done('COORDINATOR_NOT_AVAILABLE'))
    const renewals = []
    for (const job of taken) {
      renewals.push(post('lined/acknowledge', { renew: receiptsOf([job]) }))
      const share = [...jobs.delivery.shares].find(
        ({ key }) => key.group === 'lined' && key.partition === job.partition,
      )!
      await until(`partition ${job.partition} is stalled`, async () => !share.isDelivering)
    }
    stuck.mock.restore()
    await Promise.all(renewals)
    await scene.accept('lined', taken)
  })

  test('jobs whose locks are nearly over when the last leader answers are not handed out', async t => {
    const { scene } = shared
    await scene.create({ name: 'stale', partitions: 1 })
    await scene.send('stale', ['first', 'second'])
    const accept = receiptsOf(await scene.take('stale', 1))
    const { jobs } = scene.cluster.nodes.running[0]!
    const share = [...jobs.delivery.shares].find(({ key }) => key.group === 'stale')!
    // The acknowledgement in the request ends only when the lock of its job has.
    const slow = t.mock.method(jobs.leaders, 'acknowledge', async () => {
      await until('the lock is over', async () => share.partition.state.jobs.get(1)?.cause === 'lockExpired')
      await scene.configure('stale', { 'dmq.share.paused': 'true' })
      return [false]
    })
    assert.deepEqual(await scene.receive('stale', { accept, lockMs: 1_000 }), [])
    assert(slow.mock.callCount() > 0)
  })

  test('a job whose lock would end before it is committed uses no attempt', async t => {
    const { scene } = shared
    await scene.create({ name: 'slow', partitions: 1 })
    await scene.send('slow', ['v'])
    const share = [...scene.cluster.nodes.running[0]!.jobs.delivery.shares].find(
      ({ key }) => key.group === 'slow',
    )!
    t.mock
      .method(share, 'commit')
      .mock.mockImplementationOnce(() =>
        until(
          'the lock is over',
          async () =>
            share.partition.state.jobs.get(0)?.lock !== 1 ||
            share.partition.state.jobs.get(0)?.state !== 'acquired',
        ),
      )
    const [job] = await scene.take('slow', 1, { lockMs: 1_000 })
    assert.equal(job!.deliveryCount, 1)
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

  test('a letter has its record, its reason and the time of the death', async () => {
    const { scene } = shared
    await scene.create({ name: 'fails', partitions: 1, attempts: 2 })
    await scene.send('fails', [{ key: 'k', value: 'v', headers: [{ name: 'trace', value: 't' }] }])
    const [first] = await scene.take('fails', 1)
    await scene.acknowledge('fails', { release: [{ receipt: first!.receipt, reason: 'first' }] })
    await scene.advance(6 * DAY_MS)
    const [second] = await scene.take('fails', 1)
    await scene.acknowledge('fails', { release: [{ receipt: second!.receipt, reason: 'no mailbox' }] })

    const [letter] = await scene.arrived('dlq.fails', 1)
    const headers = headersOf(letter!)
    assert.deepEqual([letter!.key, letter!.value, headers.trace], ['k', 'v', 't'])
    assert.deepEqual(
      ['topic', 'partition', 'offset', 'group', 'delivery.count', 'message'].map(
        name => headers[`__dlq.errors.${name}`],
      ),
      ['fails', '0', '0', 'fails', '2', 'no mailbox'],
    )
    assert(letter!.timestamp >= first!.timestamp + 6 * DAY_MS)
    await scene.drained('fails')
  })

  test('the largest record, and one that unpacks beyond all limits, get a letter without the value that says so', async () => {
    const { scene } = shared
    await scene.create({ name: 'huge', partitions: 1 })
    await scene.known(
      scene.write('PATCH', '/topics/dlq.huge', { config: { 'max.message.bytes': '1048588' } }),
    )
    await scene.send('huge', [{ key: 'large', value: 'x'.repeat(1_048_400) }])
    const bomb = batch([{ key: null, value: Buffer.alloc(40 * 2 ** 20) }], { codec: CODECS.zstd })
    assert.equal((await scene.produce('huge', bomb)).errorCode, 0)
    await scene.send('huge', ['small'])
    const jobs = await scene.take('huge', 2)
    assert.equal(jobs[1]!.value, 'small')
    await scene.acknowledge('huge', { reject: [{ receipt: jobs[0]!.receipt }] })

    const letters = await scene.arrived('dlq.huge', 2)
    const [large, packed] = ['0', '1'].map(
      offset => letters.find(one => headersOf(one)['__dlq.errors.offset'] === offset)!,
    )
    assert.deepEqual([large!.key, large!.value, packed!.value], ['large', null, null])
    assert.match(`${headersOf(large!)['dmq-dlq-omitted']}`, /value of 1048400 bytes/)
    assert.match(`${headersOf(packed!)['dmq-dlq-omitted']}`, /cannot be decompressed within 32 MiB/)
  })
})
