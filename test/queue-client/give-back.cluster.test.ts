// A job that leaves its worker without an attempt returns to the place that it had in its queue.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const VALUES = [1, 2, 3, 4, 5, 6]

for (const [what, settings, options] of [
  ['without keys', {}, {}],
  ['with one priority', {}, { priority: 3 }],
  ['with one key in a fair queue', { fair: true }, { key: 'ada' }],
] as const)
  for (const how of ['stops', 'loses its locks'])
    test(`jobs ${what} keep their order when their worker ${how}`, async () => {
      const name = await scene.newQueue(settings)
      const queue = scene.connect().queue<number>(name)
      await queue.sendMany(VALUES.map(value => ({ value, ...options })))
      const worker = queue.work(({ signal }) => untilAborted(signal), { prefetch: 3, ...QUIETLY })
      await until(
        'it holds four',
        async () => (await queue.counts()).running === 4 && worker.status().running === 1,
      )
      if (how === 'stops') await worker.stop({ graceMs: 0 })
      else await scene.cluster.advance(2 * HOUR_MS, { endLocks: true })
      await until('all are available', async () => (await queue.counts()).available === VALUES.length)
      assert.deepEqual(
        (await queue.jobs({ state: 'available' })).map(({ value }) => value),
        VALUES,
      )
    })

test("BullMQ's moveToWait puts a job first, unless it has a group, whose order holds", async t => {
  const { urls } = scene.cluster
  const app = new Application(bullmq, dmqBackend({ urls, timeoutMs: PATIENTLY.withinMs }))
  t.after(() => app.close())
  for (const [name, opts, expected] of [
    ['loose', {}, [2, 1, 3]],
    ['grouped', { group: { id: 'ada' } }, [1, 2, 3]],
  ] as const) {
    await app.queue(name).addBulk([1, 2, 3].map(data => ({ name, data, opts })))
    const worker = app.worker(name, null)
    const taken = [await worker.getNextJob('token'), await worker.getNextJob('token')]
    for (const job of taken) await job.moveToWait('token')
    const waiting = await scene.connect().queue(name).jobs({ state: 'available' })
    assert.deepEqual(
      waiting.map(({ value }) => value),
      expected,
    )
  }
})
