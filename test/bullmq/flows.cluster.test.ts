// Flows, `lifo`, metrics and lists of clients through BullMQ. `beside-redis.outside.test.ts` compares them with Redis.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { after, afterEach, before, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { until } from '../harness/until.ts'
import { failureOf, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const password = 'secret'
const users = {
  root: { password, roles: ['admin'] },
  sender: { password, send: ['upper', 'lower'] },
  outsider: { password, send: ['upper'], manage: ['upper'] },
  above: { password, work: ['upper'], send: ['lower'] },
  below: { password, work: ['lower'] },
} as const
const bullmq = createRequire(import.meta.url)('bullmq')
const apps: Application[] = []
let scene: Scene
let app: Application
let queues = 0

function as(user: string): Application {
  const options = { urls: scene.cluster.urls, user, password, timeoutMs: PATIENTLY.withinMs }
  apps.push(new Application(bullmq, dmqBackend(options)))
  return apps.at(-1)!
}
const newQueue = () => app.queue(`{flow ${++queues}}`)
const node = (queue: any, jobId: string, more = {}, children?: object[]) => ({
  name: jobId,
  queueName: queue.name,
  opts: { jobId, ...more },
  children,
})
const untilState = (queue: any, id: string, state: string) =>
  until(`${id} is ${state}`, async () => (await queue.getJobState(id)) === state)
const failing = () => Promise.reject(new Error('boom'))

before(async () => {
  scene = await Scene.start({ security: { users } })
  app = as('root')
  for (const name of ['upper', 'lower']) await scene.cluster.createQueue(name)
})
afterEach(async () => {
  for (const one of apps) await one.close()
  await scene.clear()
})
after(() => scene?.[Symbol.asyncDispose]())

test('a parent waits for children in another queue, and reads their values by their keys', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  const flows = app.flows()
  const { job } = await flows.add(node(upper, 'p', {}, [node(lower, 'a'), node(lower, 'b')]))
  assert.deepEqual(
    [await job.getState(), await upper.getJobCounts('waiting-children', 'delayed')],
    ['waiting-children', { 'waiting-children': 1, delayed: 0 }],
  )
  assert.deepEqual(
    (await upper.getWaitingChildren()).map(({ id }: any) => id),
    ['p'],
  )
  app.worker(lower.name, async ({ id, parentKey }: any) => `${id} of ${parentKey}`)
  const [, values] = await once(
    app.worker(upper.name, (parent: any) => parent.getChildrenValues()),
    'completed',
  )
  const of = `of bull:${upper.name}:p`
  assert.deepEqual(values, { [`bull:${lower.name}:a`]: `a ${of}`, [`bull:${lower.name}:b`]: `b ${of}` })
  const tree = await flows.getFlow({ id: 'p', queueName: upper.name })
  assert.deepEqual(
    tree.children.map((child: any) => child.job.id),
    ['a', 'b'],
  )
  const { items, total } = await upper.getDependencies('p', 'processed', 1, 1)
  assert.deepEqual([items, total], [[{ id: `bull:${lower.name}:b`, v: `b ${of}` }], 2])
})

test('each option for a failed child has the effect that it has on Redis', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  const expected = {
    none: ['waiting-children', { unprocessed: 1 }],
    failParentOnFailure: ['waiting', { failed: 1 }],
    continueParentOnFailure: ['waiting', { ignored: 1 }],
    ignoreDependencyOnFailure: ['waiting', { ignored: 1 }],
    removeDependencyOnFailure: ['waiting', {}],
  } as const
  const options = Object.keys(expected) as (keyof typeof expected)[]
  const trees = await app
    .flows()
    .addBulk(options.map(option => node(upper, option, {}, [node(lower, option, { [option]: true })])))
  app.worker(lower.name, failing)
  await until('all have failed', async () => (await lower.getFailedCount()) === options.length)
  for (const [i, option] of options.entries()) {
    await untilState(upper, option, expected[option][0])
    assert.deepEqual(await trees[i].job.getDependenciesCount(), {
      processed: 0,
      unprocessed: 0,
      ignored: 0,
      failed: 0,
      ...expected[option][1],
    })
  }
  const [, error] = await once(
    app.worker(upper.name, async () => {}),
    'failed',
  )
  assert.equal(error.message, `child bull:${lower.name}:failParentOnFailure failed`)
  await lower.remove('none')
  await untilState(upper, 'none', 'completed')
})

test("an ignored child that is retried holds up a parent that has gone on only if BullMQ's own call has retried it", async () => {
  const [upper, lower] = [newQueue(), app.queue('ignored')]
  const ignored = (id: string) => node(lower, id, { ignoreDependencyOnFailure: true })
  const trees = await app
    .flows()
    .addBulk([
      node(upper, 'gone on', {}, [ignored('a')]),
      node(upper, 'blocked', {}, [ignored('b'), node(newQueue(), 'slow')]),
      node(upper, 'as on Redis', {}, [ignored('c')]),
    ])
  const ofEach = (count: string) =>
    Promise.all(trees.map(async ({ job }: any) => (await job.getDependenciesCount())[count])).then(String)
  const worker = app.worker(lower.name, failing)
  await until('each parent has heard', async () => (await ofEach('ignored')) === '1,1,1')
  await worker.close()

  const ofDmq = scene.connect({ user: 'root', password }).queue(lower.name)
  for (const id of ['a', 'b']) assert.equal(await ofDmq.retry(id), true)
  await (await lower.getJob('c')).retry()
  await until('the last has heard', async () => (await ofEach('unprocessed')).endsWith(',2,1'))
  assert.equal(await ofEach('unprocessed'), '0,2,1')
  app.worker(upper.name, async () => {})
  await untilState(upper, 'gone on', 'completed')
  await untilState(upper, 'as on Redis', 'failed')
})

test('a handler adds children to its job and waits, and cannot complete beside an open one', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  await upper.add('p', {}, { jobId: 'p' })
  const worker = app.worker(upper.name, null)
  const job = await worker.getNextJob('token')
  assert.equal(await job.moveToWaitingChildren('token'), false)
  const child = await lower.add('c', {}, { parent: { id: 'p', queue: job.queueQualifiedName } })
  assert.equal((await failureOf(job.moveToCompleted(1, 'token'))).code, -4)
  assert.equal(
    await job.moveToWaitingChildren('token', { child: { id: 'other', queue: lower.qualifiedName } }),
    false,
  )
  assert.equal(
    await job.moveToWaitingChildren('token', { child: { id: child.id, queue: lower.qualifiedName } }),
    true,
  )
  assert.equal(await child.removeChildDependency(), true)
  await untilState(upper, 'p', 'waiting')
  assert.equal(
    (await failureOf(lower.add('c', {}, { parent: { id: 'missing', queue: upper.qualifiedName } }))).code,
    -5,
  )
})

test('a job that exists is adopted, unless it has another parent or is above the new one', async () => {
  const queue = newQueue()
  const flows = app.flows()
  await flows.add(node(queue, 'tue', {}, [node(queue, 'mon', {}, [node(queue, 'sun')])]))
  await flows.add(node(queue, 'wed', {}, [node(queue, 'tue')]))
  await until('it is adopted', async () => (await queue.getJob('tue')).parent?.id === 'wed')
  const under = (id: string) => ({ parent: { id, queue: queue.qualifiedName } })
  assert.equal((await failureOf(queue.add('mon', {}, { jobId: 'mon', ...under('wed') }))).code, -7)

  await queue.add('wed', {}, { jobId: 'wed', ignoreDependencyOnFailure: true, ...under('mon') })
  const mon = await queue.getJob('mon')
  await until('its link has failed', async () =>
    /would wait for itself/.test(JSON.stringify(await mon.getIgnoredChildrenFailures())),
  )
  const ran: string[] = []
  app.worker(queue.name, async ({ id }: any) => ran.push(id))
  await untilState(queue, 'wed', 'completed')
  assert.deepEqual(ran, ['sun', 'mon', 'tue', 'wed'])
})

test('a tree is not removed while a descendant runs, and a drain takes a parent of its own queue', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  const flows = app.flows()
  await flows.add(node(upper, 'p', {}, [node(upper, 'm', {}, [node(lower, 'c')])]))
  await untilState(lower, 'c', 'waiting')
  const running = await app.worker(lower.name, null).getNextJob('token')
  assert.equal(await upper.remove('p'), 0)
  await running.moveToCompleted(1, 'token', false)
  assert.equal(await upper.remove('p'), 1)
  await untilState(lower, 'c', 'unknown')

  await flows.addBulk([
    node(lower, 'own', {}, [node(lower, 'x')]),
    node(upper, 'other', {}, [node(lower, 'y')]),
  ])
  await until('both wait', async () => (await lower.getWaitingCount()) === 2)
  await lower.drain()
  await untilState(lower, 'own', 'unknown')
  await untilState(upper, 'other', 'waiting')
})

test('a bulk of flows with one job that is too large adds none', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  const withBytes = (bytes: number, job: object) => ({ ...job, data: 'x'.repeat(bytes) })
  const bulks = (bytes: number) => ({
    child: [node(upper, 'b', {}, [withBytes(bytes, node(lower, 'child'))])],
    parent: [withBytes(bytes, node(upper, 'parent', {}, [node(lower, 'c')]))],
    alone: [withBytes(bytes, node(lower, 'alone'))],
  })
  const small = node(upper, 'a', {}, [node(lower, 'a')])
  const flows = app.flows()
  for (const [name, large] of Object.entries(bulks(2 ** 21))) {
    const { message } = await failureOf(flows.addBulk([small, ...large]))
    assert.match(message, new RegExp(`no job of the bulk is added, since the one named "${name}" has`))
  }
  assert.deepEqual([await upper.count(), await lower.count()], [0, 0])

  await flows.addBulk([small, ...Object.values(bulks(2 ** 16)).flat()])
  await until('all are there', async () => (await upper.count()) === 3 && (await lower.count()) === 4)
})

test('the error for a single flow that is too large speaks of no bulk', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  const child = { ...node(lower, 'child'), data: 'x'.repeat(2 ** 21) }
  const { message } = await failureOf(app.flows().add(node(upper, 'parent', {}, [child])))
  assert.match(message, /jobBytesMax/)
  assert.doesNotMatch(message, /bulk/)
  assert.deepEqual([await upper.count(), await lower.count()], [0, 0])
})

test('a flow gives nobody access to a queue that they may not use', async () => {
  const [upper, lower] = [{ name: 'upper' }, { name: 'lower' }]
  const tree = (id: string) => node(upper, id, {}, [node(lower, id)])
  const outsider = as('outsider')
  assert.match((await failureOf(outsider.flows().add(tree('refused')))).message, /WRITE.*lower/)
  await as('sender').flows().add(tree('p'))
  assert.match((await failureOf(outsider.queue('upper').remove('p'))).message, /lower/)
  const attaching = as('sender')
    .queue('lower')
    .add('c', {}, { parent: { id: 'p', queue: 'bull:upper' } })
  assert.match((await failureOf(attaching)).message, /--manage upper/)
  const byOutsider = scene.connect({ user: 'outsider', password }).queue('upper')
  assert.match((await failureOf(byOutsider.cancelFlow('p'))).message, /descendants in the queue lower/)
  assert.deepEqual(
    (await byOutsider.flow('p')).map(({ phase, name }) => [phase, name]),
    [
      ['blocked', 'p'],
      ['unknown', null],
    ],
  )

  as('below').worker('lower', async () => 'secret')
  const above = as('above')
  const worker = above.worker('upper', async (job: any, token: string) => {
    const values = Object.values(await job.getChildrenValues())
    if (values.length === 2) return values
    await above.queue('lower').add('more', {}, { parent: { id: job.id, queue: job.queueQualifiedName } })
    if (await job.moveToWaitingChildren(token)) throw new bullmq.WaitingChildrenError()
    return Object.values(await job.getChildrenValues())
  })
  assert.deepEqual((await once(worker, 'completed'))[1], ['secret', 'secret'])
})

test('lifo puts a job first: when it is added, retried, or given a priority', async () => {
  const queue = newQueue()
  await queue.addBulk([{ name: 'a' }, { name: 'b' }, { name: 'c', opts: { lifo: true, attempts: 2 } }])
  await (await queue.getJob('2')).changePriority({ priority: 0, lifo: true })
  const ran: string[] = []
  app.worker(
    queue.name,
    async ({ name, attemptsMade }: any) => ran.push(name) && name === 'c' && attemptsMade === 0 && failing(),
  )
  await until('all have run', async () => ran.length === 4)
  assert.deepEqual(ran, ['b', 'c', 'c', 'a'])
})

test("metrics count by the minutes of the worker's clock", async t => {
  const queue = newQueue()
  await queue.addBulk(Array(4).fill({ name: 'a' }))
  const worker = app.worker(queue.name, null, { metrics: { maxDataPoints: 3 } })
  const minute = 60_000 * Math.floor(Date.now() / 60_000)
  for (const minutes of [0, 0, 1, 4]) {
    const job = await worker.getNextJob('token')
    const clock = t.mock.method(Date, 'now', () => minute + 60_000 * minutes)
    const ending = job.moveToCompleted(1, 'token', false)
    await ending.finally(() => clock.mock.restore())
  }
  assert.deepEqual(await queue.getMetrics('completed'), {
    meta: { count: 4, prevTS: minute + 240_000, prevCount: 3 },
    data: [0, 0, 1],
    count: 3,
  })
})

test('workers and readers of events are listed from their start to their close, also while they ask for nothing', async () => {
  const queue = newQueue()
  const names = async (list: Promise<any[]>) =>
    (await list).map(({ rawname }) => rawname.split(':').slice(2).join(':')).sort()
  const workers = [
    app.worker(queue.name, async () => {}, { name: 'busy' }),
    app.worker(queue.name, null, { name: 'idle' }),
  ]
  const events = await app.events(queue.name)
  await until(
    'they are listed',
    async () =>
      `${await names(queue.getWorkers())} ${await names(queue.getQueueEvents())}` === 'w:busy,w:idle qe',
  )
  await Promise.all([workers[1].close(), events.close()])
  assert.deepEqual([await names(queue.getWorkers()), await names(queue.getQueueEvents())], [['w:busy'], []])
})

test('a user who may not send to the queue of a parent is told of that permission, and not to upgrade', async () => {
  const parent = await app.queue('upper').add('parent', {}, { delay: 3_600_000 })
  const adding = as('above')
    .queue('lower')
    .add('child', {}, { parent: { id: parent.id, queue: parent.queueQualifiedName } })
  assert.match((await failureOf(adding)).message, /dmq acl add above --send upper/)
  await parent.remove()
})

const parentOption = (job: any) => ({ id: job.id, queue: job.queueQualifiedName })
const byHand = (queue: any, options = {}) => app.worker(queue.name, null, options)

for (const [size, data] of [
  ['small', ''],
  ['large', 'x'.repeat(250_000)],
])
  test(`a parent gets a new ${size} child with the id of one that is gone, and no second one beside one that is there`, async () => {
    const [upper, lower] = [newQueue(), newQueue()]
    await upper.add('parent', {})
    const parent = await byHand(upper).getNextJob('token')
    const worker = byHand(lower)
    const add = (page: number, removeOnComplete: boolean) =>
      lower.add('page', { page, data }, { jobId: 'page', removeOnComplete, parent: parentOption(parent) })
    const values = []
    for (const page of [1, 2, 3]) {
      await add(page, page < 3)
      await add(-1, true)
      const child = await worker.getNextJob('token')
      await child.moveToCompleted(child.data.page, 'token', false)
      await until('its parent has heard', async () => (await parent.getDependenciesCount()).unprocessed === 0)
      values.push(...Object.values(await parent.getChildrenValues()))
    }
    await add(4, true)
    assert.deepEqual([values, await lower.getWaitingCount()], [[1, 2, 3], 0])
    assert.equal(await parent.moveToWaitingChildren('token'), false)
  })

test('a job that is cancelled takes no more children, nor does the next job with the id of one that is removed', async () => {
  const lower = newQueue()
  const upper = app.queue('cancelled')
  const worker = byHand(upper)
  const own = scene.connect({ user: 'root', password }).queue('cancelled')
  for (const call of ['cancelFlow', 'remove'] as const) {
    await upper.add('parent', {}, { jobId: call })
    const parent = await worker.getNextJob('token')
    const add = () => lower.add('child', {}, { parent: parentOption(parent) })
    await add()
    await own[call](call)
    await upper.add('parent', {}, { jobId: call, delay: 3_600_000, timestamp: parent.timestamp + 1 })
    await assert.rejects(add(), /Missing key for parent job/)
    assert.equal(await lower.getWaitingCount(), 0)
    await own.remove(call)
  }
})

test('a parent that only has to fail does not count for the limiter', async () => {
  const [upper, lower] = [newQueue(), newQueue()]
  await app.flows().add(node(upper, 'parent', {}, [node(lower, 'child', { failParentOnFailure: true })]))
  app.worker(lower.name, failing)
  await untilState(upper, 'parent', 'waiting')
  await upper.add('real', {}, { jobId: 'real' })
  app.worker(upper.name, async () => {}, { limiter: { max: 1, duration: 3_600_000 } })
  await untilState(upper, 'real', 'completed')
  assert.equal(await upper.getJobState('parent'), 'failed')
})
