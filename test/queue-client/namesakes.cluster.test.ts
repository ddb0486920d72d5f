// Jobs that share an id: dead ones, successors, and the runs of a repeating job.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, afterEach, before, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { type Queue, Reject, type SendOptions } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (options = {}) => scene.connect().queue<number>(await scene.newQueue(options))
const range = (length: number) => Array.from({ length }, (_, i) => i)

/** Each is sent when the one before is dead. */
async function letDie(
  queue: Queue<number>,
  values: number[],
  options: SendOptions,
  error = new Reject('no') as Error,
) {
  await using _ = queue.work(() => Promise.reject(error), QUIETLY)
  for (const [i, value] of values.entries()) {
    await queue.send(value, options)
    await until('it is dead', async () => (await queue.counts()).dead === i + 1)
  }
}

test('calls of runNow that come together add one run each', async () => {
  const queue = await newQueue()
  await queue.repeat('report', 0, { cron: '0 0 1 1 *' })
  await Promise.all(range(10).map(() => queue.runNow('report')))
  assert.equal((await queue.counts()).available, 10)
})

test("BullMQ's retry moves no id, so its later calls hit the jobs that it has listed", async t => {
  const queue = await newQueue()
  await letDie(queue, [1, 2, 3, 4], { id: 'nightly' })
  const app = new Application(
    createRequire(import.meta.url)('bullmq'),
    dmqBackend({ urls: scene.cluster.urls }),
  )
  t.after(() => app.close())
  const ofBullmq = app.queue(queue.name)
  const failed = await ofBullmq.getFailed()
  await failed.at(-1).retry()
  await failed[0].remove()
  await ofBullmq.retryJobs()
  assert.deepEqual((await scene.valuesIn(queue.name)).sort(), [1, 2, 3])
})

test('a dead unique job that holds its key can be retried though its id was sent again', async () => {
  const queue = await newQueue({ order: 'key', attempts: 1 })
  const options = { id: 'sync', key: 'a', unique: 'untilDone' }
  await letDie(queue, [1], options, new Error('an outage'))
  await queue.send(2, options)
  assert.equal(await queue.retry((await queue.jobs({ state: 'dead' }))[0]!), true)
  const ran: number[] = []
  queue.work(({ value }) => void ran.push(value))
  await scene.cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(ran, [1, 2])
})

test('the result of a debounced send is that of its own job', async () => {
  const queue = await newQueue()
  await queue.send(1, { id: 'index' })
  const result = queue.result(await queue.send(2, { id: 'index', delayMs: 1 }))
  queue.work(({ value }) => value)
  assert.equal(await result, 2)
})

test('a list shows a successor once, though it takes the row of a job that is gone', async () => {
  const queue = await newQueue()
  const ids = range(6).map(n => `id-${n}`)
  await queue.sendMany(ids.map(id => ({ id, value: 1 })))
  await queue.sendMany(ids.map(id => ({ id, value: 2, delayMs: HOUR_MS })))
  let page = await queue.jobs({ limit: 2 })
  const listed = [...page]
  for (let pages = 1; page.next !== null; pages++) {
    if (pages === 2) await queue.purge({ state: 'available' })
    page = await queue.jobs({ limit: 2, after: page.next })
    listed.push(...page)
  }
  assert.deepEqual(listed.flatMap(({ id, value }) => (value === 2 ? id : [])).sort(), ids)
})

test('keepFailed holds after a burst, once the dead letters are written', async () => {
  const queue = await newQueue()
  await queue.sendMany(range(100).map(value => ({ value, keepFailed: { count: 5 } })))
  queue.work(() => Promise.reject(new Reject('no')), { concurrency: 100, ...QUIETLY })
  await until('five are left', async () => {
    const { dead, available, running } = await queue.counts()
    return dead === 5 && available + running === 0
  })
})
