// A removal with the `asOf` of its dry run takes no job that this has not counted.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Queue, QueueOptions, QueueSettings } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start({ config: { 'storage.small-job-steps': 'true' } })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const create = (name: string, settings: QueueSettings & QueueOptions<any> = {}) =>
  scene.connect().createQueue<any>(name, { backoff: 'off', lockMs: HOUR_MS, ...settings })
const numbers = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)
const write = (topic: string, key: string | null, values: unknown[]) =>
  scene.cluster.produce(topic, ...values.map(value => ({ key, value: JSON.stringify(value) })))
const counts = (queue: Queue<any>, name: 'available' | 'dead' | 'unread', count: number) =>
  until(`${count} are ${name}`, async () => (await queue.counts())[name] === count)

async function valuesOf(queue: Queue<any>): Promise<unknown[]> {
  const values: unknown[] = []
  await queue.resume()
  await using _ = queue.work(({ value }) => void values.push(value), QUIETLY)
  await scene.cluster.drained(queue.name, PATIENTLY)
  return values
}

/** Resolves with the jobs that were counted, and those that were removed. */
async function remove(
  queue: Queue<any>,
  state: string,
  meanwhile: () => Promise<unknown>,
): Promise<number[]> {
  const call = async (more: object) => {
    const url = `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}/change-jobs`
    const { status, body } = await ask('POST', url, { action: 'remove', state, ...more })
    assert.equal(status, 200, JSON.stringify(body))
    return body
  }
  const { changed, asOf } = await call({ dryRun: true })
  await scene.cluster.advance(10)
  await meanwhile()
  return [changed, (await call({ asOf })).changed]
}

test('a job that has become due stays', async () => {
  const queue = await create('due')
  await queue.send('shown')
  await queue.send('later', { delayMs: HOUR_MS })
  const becomeDue = () => scene.cluster.advance(2 * HOUR_MS).then(() => counts(queue, 'available', 2))
  assert.deepEqual(await remove(queue, 'available', becomeDue), [1, 1])
  assert.deepEqual(await valuesOf(queue), ['later'])
})

for (const state of ['available', 'unfinished'])
  test(`a dead job that was retried stays, in a removal of ${state} ones`, async () => {
    const queue = await create(`retried-${state}`, { attempts: 1 })
    const id = await queue.send('dead')
    const worker = queue.work(() => Promise.reject(new Error('down')), QUIETLY)
    await counts(queue, 'dead', 1)
    await worker.stop()
    await queue.send('shown')
    assert.deepEqual(await remove(queue, state, () => queue.retry(id)), [1, 1])
    assert.deepEqual(await valuesOf(queue), ['dead'])
  })

test('the jobs of a key that was resumed stay', async () => {
  const queue = await create('resumed', { fair: true })
  await queue.setKey('acme', { isPaused: true })
  await queue.send('blocked', { key: 'acme' })
  await queue.send('shown', { key: 'zed' })
  assert.deepEqual(await remove(queue, 'available', () => queue.setKey('acme', { isPaused: false })), [1, 1])
  assert.deepEqual(await valuesOf(queue), ['blocked'])
})

test('the events of a later replay stay, also those that are parked', async () => {
  const queue = await create('replayed', { fair: true })
  await write('replayed', 'acme', numbers(10))
  assert.deepEqual(await valuesOf(queue), numbers(10))
  await queue.send('shown')
  assert.deepEqual(await remove(queue, 'unfinished', () => queue.replay({ from: 'earliest' })), [1, 1])
  assert.deepEqual(await valuesOf(queue), numbers(10))
})

test('later events stay, and are not counted', async () => {
  const queue = await create('grown', { fair: true })
  await write('grown', 'acme', numbers(10))
  await counts(queue, 'unread', 8)
  const grow = () => write('grown', 'acme', numbers(5, 10)).then(() => counts(queue, 'unread', 13))
  assert.deepEqual(await remove(queue, 'unfinished', grow), [10, 10])
  assert.deepEqual(await valuesOf(queue), numbers(5, 10))
})

test('the events of a topic that was made again stay', async () => {
  const queue = await create('remade', { topic: 'source', fair: true })
  await write('source', 'acme', numbers(10))
  await counts(queue, 'unread', 8)
  const [, removed] = await remove(queue, 'unfinished', async () => {
    await scene.cluster.deleteTopic('source')
    await scene.cluster.createTopic('source')
    await write('source', 'zed', numbers(6, 100))
    await counts(queue, 'available', 4)
  })
  assert.deepEqual([removed, await valuesOf(queue)], [2, numbers(6, 100)])
})

test('a removal of available jobs leaves the parked events of a paused key', async () => {
  const queue = await create('paused', { fair: true })
  await queue.setKey('acme', { isPaused: true })
  await write('paused', 'acme', numbers(10))
  await until('they are parked', async () => (await queue.key('acme')).unread === 8)
  await queue.send('shown', { key: 'zed' })
  assert.deepEqual(await remove(queue, 'available', async () => {}), [1, 1])
  await queue.setKey('acme', { isPaused: false })
  assert.deepEqual(await valuesOf(queue), numbers(10))
})
