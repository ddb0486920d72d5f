// What ends an attempt, and whose end a waiter hears.

import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import { type Queue, Retry } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const post = async (queue: string, route: string, body: object) =>
  (await ask('POST', `${scene.cluster.urls[0]}/api/v1/storage/queues/${queue}/${route}`, body)).body
const reaches = (queue: Queue<unknown>, phase: string) =>
  until(`it is ${phase}`, async () => (await queue.job('x'))?.phase === phase)

describe('a wait gets no result of another job with the id', () => {
  /** Resolves once the waiter has read the status of its job. */
  async function waitFor(name: string, which: any) {
    const relay = await scene.relay()
    const failure = failureOf(scene.connect({ urls: relay.url }).queue(name).result(which))
    const reads = () => relay.seen.filter(({ path, answer }) => path.endsWith('/read') && answer).length
    await until('it has read its job', async () => reads() >= (typeof which === 'string' ? 1 : 2))
    return { failure }
  }

  test('after its job is replaced', async () => {
    const queue = scene.connect().queue(await scene.newQueue())
    await queue.send('A', { id: 'x', delay: '1h' })
    const { failure } = await waitFor(queue.name, { runId: (await queue.job('x'))!.runId })
    queue.work(job => job.value)
    await queue.send('B', { id: 'x' })
    assert.equal((await failure).code, 'JOB_REMOVED')
  })

  test('after its job has failed, is not kept, and has a successor', async () => {
    const queue = scene.connect().queue(await scene.newQueue({ attempts: 1 }))
    const gate = Promise.withResolvers<void>()
    queue.work(
      ({ value }) => gate.promise.then(() => (value === 'A' ? assert.fail('declined') : value)),
      QUIETLY,
    )
    await queue.send('A', { id: 'x', keepFailed: { count: 0 } })
    await reaches(queue, 'running')
    const { failure } = await waitFor(queue.name, { runId: (await queue.job('x'))!.runId })
    await queue.send('B', { id: 'x', at: new Date(Date.now() - HOUR_MS) })
    gate.resolve()
    assert.equal((await failure).code, 'JOB_FAILED')
  })

  test('after its job is purged beside an older one', async () => {
    const queue = scene.connect().queue(await scene.newQueue({ attempts: 1 }))
    queue.work(() => assert.fail('old'), QUIETLY)
    await queue.send('A', { id: 'x' })
    await reaches(queue, 'dead')
    await scene.cluster.advance(1_000)
    await queue.send('B', { id: 'x', delay: '1h' })
    const { failure } = await waitFor(queue.name, 'x')
    await queue.purge({ state: 'scheduled' })
    assert.equal((await failure).code, 'JOB_REMOVED')
  })
})

test('a handler that has returned keeps its success while its log line is under way', async () => {
  const relay = await scene.relay()
  const queue = scene.connect().queue(await scene.newQueue())
  await queue.send(1, { id: 'x' })
  relay.once('hold', ({ path }) => path.endsWith('/change'))
  const far = scene.connect({ urls: relay.url, timeoutMs: 2_000 }).queue(queue.name)
  const worker = far.work(job => void job.log('done'), QUIETLY)
  await until('the line is under way', async () => relay.bodiesOf('/change').length > 0)
  await worker.stop({ graceMs: 0 })
  await reaches(queue, 'completed')
})

test('an error after a lost lock uses an attempt, and obeying the signal does not hide the stall', async () => {
  const queue = scene.connect().queue(await scene.newQueue())
  await queue.send(1, { id: 'x' })
  const [{ receipt }] = (await post(queue.name, 'receive', { worker: 'w' })).records
  await scene.cluster.advance(2 * HOUR_MS, { endLocks: true })
  await reaches(queue, 'available')
  await post(queue.name, 'acknowledge', { release: [{ receipt, counts: false }] })
  // The late word of its worker still counts, so the attempt and its stall were not wiped out.
  assert.deepEqual(await post(queue.name, 'acknowledge', { accept: [receipt] }), { lost: [] })

  const errors: any[] = []
  await queue.send(2, { id: 'x', attempts: 1 })
  queue.work(job => untilAborted(job.signal).catch(() => assert.fail('its own error')), {
    lockMs: 1_000,
    onError: error => errors.push(error),
  })
  await reaches(queue, 'running')
  await queue.pause()
  await scene.cluster.advance(HOUR_MS, { endLocks: true })
  await reaches(queue, 'dead')
  assert.match((await queue.job('x'))!.reason!, /its own error/)
  assert.deepEqual(
    errors.map(({ code }) => code),
    ['LOCK_LOST', 'ERR_ASSERTION'],
  )
})

for (const order of ['none', 'key'] as const)
  test(`a job that is put off without a delay lets the next one run, with order ${order}`, async () => {
    const queue = scene.connect().queue(await scene.newQueue({ order }))
    await queue.sendMany(['polls', 'next'].map(value => ({ value, id: value, key: value })))
    queue.work(({ value }) => {
      if (value === 'polls') throw new Retry('not yet', { counts: false })
      return value
    })
    assert.equal(await queue.result('next'), 'next')
  })

test('an accept after a release of the same receipt is told that it does not count', async () => {
  const queue = scene.connect().queue(await scene.newQueue())
  await queue.send(1, { id: 'x' })
  const [{ receipt }] = (await post(queue.name, 'receive', { worker: 'w' })).records
  const release = { release: [{ receipt, delayMs: HOUR_MS }] }
  for (const _ of ['first', 'repeat'])
    assert.deepEqual(await post(queue.name, 'acknowledge', release), { lost: [] })
  assert.deepEqual(await post(queue.name, 'acknowledge', { accept: [receipt] }), { lost: [receipt] })
})

test('a unique job that is retried ahead of a namesake has its id when that one is removed', async () => {
  const queue = scene.connect().queue(await scene.newQueue({ order: 'key', attempts: 1 }))
  const options = { id: 'x', key: 'k', unique: 'untilDone' }
  const worker = queue.work(() => assert.fail('no'), QUIETLY)
  await queue.send('A', options)
  await reaches(queue, 'dead')
  await worker.stop()
  const first = (await queue.job('x'))!
  await queue.send('B', options)
  const second = (await queue.job('x'))!
  await queue.retry(first)
  await queue.remove(second)
  await queue.send('C', options)
  assert.deepEqual(await scene.valuesIn(queue.name), ['A'])
})

test('a delayed send cannot take the id of an event', async () => {
  const queue = scene.connect().queue(await scene.newQueue())
  await queue.publish('event')
  await scene.cluster.jobs(queue.name)
  assert.equal((await failureOf(queue.send('sent', { id: '0-0', delay: '1h' }))).code, 'JOB_ID_TAKEN')
})
