import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { describe, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { failureOf, PATIENTLY, QUIETLY } from '../queue-client/scene.ts'
import { sharedScene } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const bullmq = createRequire(import.meta.url)('bullmq')
const MIB = 2 ** 20
const timeoutMs = PATIENTLY.withinMs

describe('large results', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string, topicConfig = {}) {
    const { scene } = shared
    await scene.known(scene.create({ name, partitions: 1, topicConfig }))
    const post = (route: string, body: object) =>
      scene.atStorage('POST', `/queues/${name}/tracked/${route}`, body)
    const change = async (one: object) => (await post('change', { changes: [one] })).results[0]
    return {
      post,
      change,
      async complete(id: string, result: string, add = {}) {
        await change({ add: { id, value: id, ...add } })
        const [{ receipt }] = (await scene.take(name, 1)) as any
        return scene.acknowledge(name, { complete: [{ receipt, result }] })
      },
      status: async (id: string) => (await post('read', { ids: [id] })).jobs[0],
      schedule: () => {
        const { nodes } = scene.cluster
        return nodes.running[0]!.jobs.schedules.of(nodes.leaderOf(`${name}.scheduled`, 0)!)!
      },
      /** The last value of each key. */
      async stored(text: string) {
        const records = await scene.records(`${name}.scheduled`)
        const has = ({ value }: any) => JSON.stringify(value).includes(text)
        const last = new Map(records.map(record => [JSON.stringify(record.key), record]))
        return { written: records.filter(has).length, kept: [...last.values()].filter(has).length }
      },
    }
  }

  test('one is written once, and goes with a retry, a removal, or the event of a job that is not kept', async () => {
    const { change, complete, status, stored } = await newQueue('once')
    const resultOf = (id: string) => `result of ${id}`.padEnd(200_000)
    for (const id of ['removed', 'retried']) await complete(id, resultOf(id))
    await complete('gone', resultOf('gone'), { keepCompleted: { count: 0 } })
    for (const progress of ['1', '2']) await change({ update: { id: 'retried', progress } })
    assert.ok((await status('retried')).result === resultOf('retried'))
    assert.deepEqual(await stored('result of'), { written: 3, kept: 3 })

    await change({ remove: { id: 'removed' } })
    await change({ move: { id: 'retried' } })
    assert.equal((await status('retried')).result, null)
    assert.deepEqual(await stored('result of'), { written: 3, kept: 1 })
    await shared.scene.advance(HOUR_MS)
    await until('the last has expired', async () => {
      await shared.scene.advance(2_000)
      return (await stored('result of')).kept === 0
    })
  })

  test('an event whose result is gone is a gap, and does not tell of a job without a result', async t => {
    const { complete, post, schedule } = await newQueue('compacted')
    await complete('a', 'gone'.repeat(1_000))
    const { store } = schedule().queue!
    const recordAt = store.recordAt.bind(store)
    t.mock.method(store, 'recordAt', async (offset: number) => {
      const record = await recordAt(offset)
      return record?.value?.includes('gonegone') ? null : record
    })
    const { events, hasGap } = await post('events', { after: '0' })
    assert.deepEqual([hasGap, events.some(({ event }: any) => event === 'completed')], [true, false])
  })

  test('an acknowledgement with one that is too large completes its job without it', async () => {
    const { complete, status } = await newQueue('acknowledged')
    assert.deepEqual(await complete('a', 'x'.repeat(MIB)), [])
    const { state, result, resultError } = await status('a')
    assert.deepEqual([state, result], ['completed', null])
    assert.match(resultError, /the result has \d+ bytes.*jobBytesMax/)
  })

  test('one that a proxy refuses is left out, and its job runs once', async t => {
    const { url } = shared.scene.cluster.storage[0]!
    const proxy = createServer((asked, reply) => {
      const { method, headers } = asked
      if (Number(headers['content-length']) > 100_000)
        return void asked.resume().on('end', () => reply.writeHead(413).end())
      const passed = request(`${url}${asked.url}`, { method, headers }, answer =>
        answer.pipe(reply.writeHead(answer.statusCode!, answer.headers)),
      )
      asked.pipe(passed.on('error', () => reply.destroy()))
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    t.after(() => proxy.close().closeAllConnections())
    await using dmq = connect({
      urls: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
      stream: false,
      timeoutMs,
    })
    const queue = await dmq.createQueue('proxied')
    let runs = 0
    queue.work(() => `${++runs}`.repeat(200_000), QUIETLY)
    assert.match(
      (await failureOf(queue.result(await queue.send({})))).message,
      /has completed, but its result was not stored: a proxy/,
    )
    assert.equal(runs, 1)
  })

  test('completed jobs that only an option keeps give way to new jobs', async t => {
    const { scene } = shared
    const { change, post } = await newQueue('kept')
    await scene.configure('kept', { 'dmq.share.history.max': '1' })
    for (const id of ['a', 'b', 'c']) {
      await change({ add: { id, value: id } })
      const { lock } = (await scene.take('kept', 1))[0]!.status!
      await change({ end: { id, lock, outcome: 'completed', keep: { count: 10 } } })
    }
    await scene.advance(120_000)
    assert.equal((await post('read', {})).counts.completed, 3)
    // It is the only queue, and so within its share.
    for (const name of ['once', 'compacted', 'acknowledged', 'proxied'])
      await scene.known(scene.write('DELETE', `/topics/${name}.scheduled?force=true`))
    scene.leaveRoom(t, 'kept.scheduled', 0)
    assert.deepEqual(await change({ add: { id: 'd', value: 'd' } }), { id: 'd' })
    // They go by the thousand, or each send on a full node would wait for a write of its own.
    assert.equal((await post('read', {})).counts.completed, 0)
  })
})

test('jobs and results of 8 MiB pass each of three brokers, in both libraries', async () => {
  await using cluster = await InnerCluster.start(3)
  const large = (text: string) => text.padEnd(8 * MIB - 2, 'x')
  for (const [i, { url: urls }] of cluster.storage.entries()) {
    const app = new Application(bullmq, dmqBackend({ urls, timeoutMs, newQueues: { jobBytesMax: 8 * MIB } }))
    try {
      const queue = app.queue('large')
      const events = await app.events('large')
      const job = await queue.add('a', large(`job ${i}`))
      app.worker('large', async ({ data }: any) => data === large(`job ${i}`) && large(`end ${i}`), {
        lockDuration: HOUR_MS,
      })
      assert.ok((await job.waitUntilFinished(events)) === large(`end ${i}`))
    } finally {
      await app.close()
    }
    await using dmq = connect({ urls, timeoutMs })
    const queue = await dmq.createQueue('own', { jobBytesMax: 8 * MIB, lockMs: HOUR_MS })
    queue.work(({ value }) => value === large(`job ${i}`) && large(`end ${i}`))
    assert.ok((await queue.result(await queue.send(large(`job ${i}`)))) === large(`end ${i}`))
  }
})
