// Flows on a node whose memory is full.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { Subscription } from '../../src/storage-node/jobs/subscription/subscription.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { DeliveryScene, valuesOf } from './delivery-scene.ts'
import { interceptCalls } from './leader-calls.ts'
import { named, queueIn } from './many-jobs-scene.ts'

const children = (queue: string, prefix: string, count: number, more = {}) =>
  named(prefix, count).map(id => ({ queue, id, value: id, ...more }))

async function start(t: TestContext) {
  const scene = new DeliveryScene(await InnerCluster.start(1))
  t.after(() => scene.cluster[Symbol.asyncDispose]())
  const queue = await queueIn(scene, 'jobs')
  const add = async (id: string, descendants: any[]) =>
    (await queue.change([{ add: { id, value: id, descendants } }]))[0]
  return { scene, queue, add }
}

test('a flow is judged by its whole tree, and its children pass the limit by a thousand rows at most', async t => {
  const { scene, queue, add } = await start(t)
  await queue.read({})
  scene.leaveRoom(t, 'jobs.scheduled', 1_600)
  const nested = [...children('jobs', 'part', 1), ...children('jobs', 'row', 1_600, { under: 0 })]
  assert.match((await add('deep', nested)).error.message, /no room for the 1603 jobs and links/)

  assert.equal(
    (await add('flat', children('jobs', 'row', 1_500, { keepCompleted: { count: 0 } }))).error,
    undefined,
  )
  await until(
    'children wait for room',
    async () => (await scene.describe('jobs')).ofStatuses!.flows!.unsent.length > 0,
  )
  assert.ok((await queue.phases()).available! <= 1_100)
  for (let i = 0; i < 3; i++) await scene.accept('jobs', await scene.take('jobs', 500))
  await queue.until({ flat: 'waiting' })
})

test('a handler waits for room only while workers can free it, and not for ever', async t => {
  const { scene, queue } = await start(t)
  await queue.add(['import'])
  const [job] = await scene.take('jobs', 1)
  const attach = async (prefix: string, count: number) => {
    const descendants = children('jobs', prefix, count)
    return (await queue.change([{ attach: { id: 'import', lock: job!.status!.lock!, descendants } }]))[0]
      .error?.code
  }
  await attach('first', 10)
  await queue.untilPhases({ available: 10 })
  scene.leaveRoom(t, 'jobs.scheduled', 0)
  assert.equal(await attach('first', 10), undefined)
  assert.equal(await attach('second', 11), 'NO_ROOM_FOR_CHILDREN')
  const codes = []
  for (let i = 0; i < 16; i++) codes.push(await attach('second', 10))
  assert.deepEqual(codes, [...Array(15).fill('SCHEDULE_FULL'), 'NO_ROOM_FOR_CHILDREN'])
  scene.leaveRoom(t, 'jobs.scheduled', 95)
  assert.equal(await attach('second', 100), 'SCHEDULE_FULL')
})

test('the links of a completed parent give way to new jobs, and no dead job does', async t => {
  const { scene, queue, add } = await start(t)
  await (await queueIn(scene, 'idle')).read({})
  await queue.add(named('dead', 100))
  await scene.kill('jobs', 100)
  await add('done', children('jobs', 'row', 50, { keepCompleted: { count: 0 } }))
  for (const count of [50, 1]) await scene.accept('jobs', await scene.take('jobs', count))
  await scene.advance(61_000)
  scene.leaveRoom(t, 'jobs.scheduled', 0)
  await queue.add(named('new', 40))
  assert.partialDeepStrictEqual((await queue.read({})).counts, { waiting: 40, completed: 0, failed: 100 })

  scene.leaveRoom(t, 'jobs.scheduled', 0)
  assert.equal((await queue.change([{ add: { id: 'later', value: 'x' } }]))[0].error.code, 'SCHEDULE_FULL')
  assert.partialDeepStrictEqual((await queue.read({})).counts, { waiting: 40, failed: 100 })
})

test('a flow that can never fit costs no completed job', async t => {
  const { scene, queue, add } = await start(t)
  await (await queueIn(scene, 'idle')).read({})
  await queue.add(named('done', 100))
  await scene.accept('jobs', await scene.take('jobs', 100))
  await scene.advance(61_000)
  scene.leaveRoom(t, 'jobs.scheduled', 0)
  assert.equal((await add('huge', children('jobs', 'row', 500))).error.code, 'SCHEDULE_FULL')
  assert.equal((await queue.read({})).counts.completed, 100)
  assert.equal((await add('small', children('jobs', 'row', 20))).error, undefined)
})

for (const how of ['add', 'attach'])
  test(`the completed jobs of another queue that is beyond its share give way to a flow: ${how}`, async t => {
    const { scene, queue } = await start(t)
    const other = await queueIn(scene, 'other')
    await other.add(named('done', 400))
    await scene.accept('other', await scene.take('other', 400))
    await scene.advance(61_000)
    await queue.add(['import'])
    const lock = (await scene.take('jobs', 1))[0]!.status!.lock!
    scene.leaveRoom(t, 'jobs.scheduled', 20)
    const descendants = children('jobs', 'row', 50)
    const [{ error }] = await queue.change([
      how === 'add'
        ? { add: { id: 'flow', value: 'x', descendants } }
        : { attach: { id: 'import', lock, descendants } },
    ])
    assert.equal(error, undefined)
    await queue.untilPhases({ available: 50 })
  })

test('a flow goes on at a node that is far beyond its limit, a thousand children at a time', async t => {
  const { scene, queue, add } = await start(t)
  const away = interceptCalls(
    t,
    scene.cluster.nodes.running[0]!.jobs.leaders,
    'carryFlows',
    async () => UNKNOWN,
  )
  await add('flat', children('jobs', 'row', 1_200, { keepCompleted: { count: 0 } }))
  scene.leaveRoom(t, 'jobs.scheduled', -1_100)
  away.mock.restore()
  await until('children wait for room', async () =>
    (await scene.describe('jobs')).ofStatuses!.flows!.unsent.some(({ reason }) =>
      reason?.includes('no room'),
    ),
  )
  assert.equal((await queue.phases()).available, 1_000)
  for (let i = 0; i < 3; i++) await scene.accept('jobs', await scene.take('jobs', 400))
  await queue.until({ flat: 'waiting' })
})

test('sends that have filled the node do not keep out the records for which they wait', async t => {
  const { scene } = await start(t)
  const queue = await queueIn(scene, 'ordered', { order: 'key' })
  await queue.read({})
  const silent = t.mock.method(Subscription.prototype, 'look', async () => {})
  await queue.write(['before'], 'k')
  await queue.send(['sent', ...named('more', 50)], 'k')
  await queue.write(['after'], 'k')
  scene.leaveRoom(t, 'ordered.scheduled', -30)
  silent.mock.restore()
  await queue.leader().dispatch.subscription.look()
  for (const value of ['before', 'sent']) {
    const jobs = await scene.take('ordered', 1)
    assert.deepEqual(valuesOf(jobs), [value])
    await scene.accept('ordered', jobs)
  }
  assert.deepEqual(await queue.states('after'), [undefined])
})
