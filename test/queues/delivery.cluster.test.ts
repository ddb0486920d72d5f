import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { CHANGES_BYTES_MAX } from 'dmq-wire/rest/status-limits'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { headersOf, receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const DAY_MS = 24 * HOUR_MS

describe('events as jobs, over HTTP', () => {
  const shared = sharedScene(1)
  const post = (path: string, body: unknown) =>
    ask('POST', `${shared.scene.cluster.storage[0]!.url}/api/v1/storage/queues/${path}`, body)

  test('a job comes with its key, headers and bytes, once, and max is exact over all partitions', async () => {
    const { scene } = shared
    await scene.create({ name: 'whole', partitions: 3 })
    const job = {
      key: 'k',
      value: { base64: '/w==' },
      headers: [{ name: 'trace', value: 't' }],
      partition: 1,
    }
    await scene.send('whole', [job, ...[0, 0, 1, 2, 2].map(partition => ({ value: 'x', partition }))])
    const first = await scene.take('whole', 4)
    const all = [...first, ...(await scene.take('whole', 2))]
    const { key, value, headers, status, deliveryCount } = all.find(one => one.key !== null)!
    assert.deepEqual(
      [key, value, headers[0], status!.id, deliveryCount],
      [job.key, job.value, job.headers[0], '1-0', 1],
    )
    assert.deepEqual(await scene.receive('whole', { accept: receiptsOf(all), max: 9 }), [])
    assert.equal((await scene.describe('whole')).lag, 0)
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
        { accept: [b, a!.replace('.-1.', '.-1.9')] },
        400,
        /is not a receipt of the queue "strict"/,
      ],
      ['other/acknowledge', { accept: [a] }, 400, /is not a receipt of the queue "other"/],
      ['strict/acknowledge', { accept: [a], reject: [{ receipt: a }] }, 400, /two outcomes/],
      ['strict/acknowledge', { accept: Array(1_001).fill(a) }, 400, /1000/],
      [
        'strict/acknowledge',
        { reject: [{ receipt: a, reason: 'x'.repeat(CHANGES_BYTES_MAX) }] },
        413,
        /over the limit/,
      ],
      ['strict/receive', { max: 0 }, 400, /max/],
      ['strict/receive', { wait: 5 }, 400, /wait/],
      ['missing/receive', {}, 404, /there is no queue "missing"/],
      ['log/receive', {}, 404, /there is no queue "log"/],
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

  test('a topic that is deleted and created again has new jobs at the old offsets, and an old job can still end', async () => {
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
    assert.deepEqual(valuesOf(await scene.take('anew', 2)), ['new', 'newer'])
    await scene.accept('anew', [held!])
    assert.equal((await scene.describe('anew')).running, 2)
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
      ['topic', 'group', 'delivery.count', 'message'].map(name => headers[`__dlq.errors.${name}`]),
      ['fails', 'fails', '2', 'no mailbox'],
    )
    assert.equal(headers['dmq-job-id'], '0-0')
    assert(letter!.timestamp >= first!.timestamp + 6 * DAY_MS)
    await scene.drained('fails')
  })

  test('a job that is too large for the dead-letter queue gets a letter without the value that says so', async () => {
    const { scene } = shared
    await scene.create({ name: 'huge', partitions: 1 })
    await scene.known(
      scene.write('PATCH', '/topics/dlq.huge', { config: { 'max.message.bytes': '1048588' } }),
    )
    await scene.send('huge', [{ key: 'large', value: 'x'.repeat(1_048_400) }])
    await scene.kill('huge', 1)

    const [letter] = await scene.arrived('dlq.huge', 1)
    assert.deepEqual([letter!.key, letter!.value], ['large', null])
    assert.match(`${headersOf(letter!)['dmq-dlq-omitted']}`, /value of 1048400 bytes/)
  })
})
