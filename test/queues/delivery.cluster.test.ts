import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { TRACKED_BODY_BYTES_MAX } from '../../src/shared/protocol/rest/tracked-limits.ts'
import type { GroupShard } from '../../src/storage-node/coordinators/groups/group-shard.ts'
import { ask } from '../harness/http.ts'
import { batch, CODECS } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { headersOf, receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const DAY_MS = 24 * HOUR_MS

describe('jobs on a topic, over HTTP', () => {
  const shared = sharedScene(1)
  const post = (path: string, body: unknown) =>
    ask('POST', `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body)

  test('a job comes with its key, headers and bytes, once, and max is exact over all partitions', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'plain', partitions: 3 })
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

  test('bad requests say what is wrong, and lose no job', async () => {
    const { scene } = shared
    for (const name of ['strict', 'other']) await scene.createOnTopic({ name, partitions: 1 })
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
    await scene.createOnTopic({ name: 'thin', partitions: 1, topicConfig })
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
    await scene.createOnTopic({ name: 'anew', partitions: 1 })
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

  test('a queue whose coordinator is stuck does not keep the places of other queues', async t => {
    const { scene } = shared
    for (const name of ['stuck', 'sound']) {
      await scene.createOnTopic({ name, partitions: 1 })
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
    await scene.createOnTopic({ name: 'lined', partitions: 2 })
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
    await scene.createOnTopic({ name: 'stale', partitions: 1 })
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
    await scene.createOnTopic({ name: 'slow', partitions: 1 })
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

  test('a letter has its record, its reason and the time of the death', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'fails', partitions: 1, attempts: 2 })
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
    await scene.createOnTopic({ name: 'huge', partitions: 1 })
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
