// The group of a job is its key.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, test } from 'node:test'
import { GroupOrder } from '../../packages/dmq-bullmq/src/group-order.ts'
import { dmqBackend, rateLimitGroup } from '../../packages/dmq-bullmq/src/index.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const bullmq = createRequire(import.meta.url)('bullmq')
let scene: Scene
let app: Application
before(async () => {
  scene = await Scene.start({ brokers: 1 })
  const newQueues = { fair: true, maxJobsPerKey: 20 }
  app = new Application(
    bullmq,
    dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs, newQueues }),
  )
})
after(async () => {
  await app?.close()
  await scene?.[Symbol.asyncDispose]()
})

const addTo = (queue: any, id: string | number, count: number) =>
  queue.addBulk(Array.from({ length: count }, () => ({ name: `${id}`, data: {}, opts: { group: { id } } })))

test('groups take turns, and a full one refuses an add', async () => {
  const queue = app.queue('turns')
  await addTo(queue, 'large', 20)
  await addTo(queue, 7, 2)
  assert.equal((await failureOf(queue.add('more', {}, { group: { id: 'large' } }))).code, 'KEY_IS_FULL')
  const ran: unknown[] = []
  app.worker('turns', async (job: any) => void ran.push(job.opts.group.id))
  await until('all have run', async () => ran.length === 22)
  assert.deepEqual(ran.slice(0, 2), ['large', 7])
})

test('a handler holds the group of its job, and no other', async () => {
  const queue = app.queue('held')
  await addTo(queue, 'limited', 2)
  await addTo(queue, 'free', 3)
  const ran: string[] = []
  app.worker('held', async (job: any) => {
    ran.push(job.name)
    if (job.name !== 'limited') return
    rateLimitGroup(job, HOUR_MS)
    throw bullmq.Worker.RateLimitError()
  })
  await until('the others have completed', async () => (await queue.getCompletedCount()) === 3)
  assert.deepEqual([ran, await queue.getWaitingCount()], [['limited', 'free', 'free', 'free'], 2])
})

test('a child has the group of its parent, and other fields of a group are refused by name', async () => {
  const queue = app.queue('fields')
  const children = [{ name: 'child', queueName: 'fields' }]
  await app.flows().add({ name: 'root', queueName: 'fields', opts: { group: { id: 'g' } }, children })
  const { available, blocked } = await scene.connect().queue('fields').key('g')
  assert.deepEqual([available, blocked], [1, 1])
  const refusalOf = async (group: unknown) => (await failureOf(queue.add('job', {}, { group }))).message
  assert.match(await refusalOf({ id: 'g', maxSize: 5 }), /group\.maxSize.*maxJobsPerKey/)
  assert.match(await refusalOf({ id: 'g', colour: 'red' }), /group\.colour/)
  assert.match(await refusalOf({}), /expected \{ id \}/)
})

test('a bulk that is partly refused says what it has stored', async () => {
  const { code, mayBeStored, outcomes } = await failureOf(addTo(app.queue('bulk'), 'acme', 21))
  assert.deepEqual([code, mayBeStored], ['KEY_IS_FULL', true])
  assert.deepEqual(
    outcomes!.map((one: any) => one.code ?? 'stored'),
    [...Array(20).fill('stored'), 'KEY_IS_FULL'],
  )
  assert.equal((await failureOf(addTo(app.queue('bulk'), 'acme', 2))).mayBeStored, false)
})

test('a job whose deduplication reads first keeps its place in its group, also if that is full', async () => {
  const queue = app.queue('reading')
  const bulkOf = (count: number, id: string) =>
    Array.from({ length: count }, (_, i) => ({
      name: `${i}`,
      data: {},
      opts: {
        group: { id: 'acme' },
        ...(i % 10 === 0 && { deduplication: { id: id + i, keepLastIfActive: true } }),
      },
    }))
  const { outcomes } = await failureOf(queue.addBulk(bulkOf(22, 'sync')))
  assert.deepEqual(
    outcomes!.map((one: any) => one.code ?? 'stored'),
    [...Array(20).fill('stored'), 'KEY_IS_FULL', 'KEY_IS_FULL'],
  )
  const ran: number[] = []
  app.worker('reading', async ({ name }: any) => void ran.push(Number(name)))
  await until('all have run', async () => ran.length === 20)
  assert.deepEqual(ran, [...Array(20).keys()])
  await queue.addBulk(bulkOf(2, 'later'))
  await until('the group has taken adds again', async () => (await queue.getCompletedCount()) === 22)
})

test('adds with one deduplication id keep their order, also if the first waits for its group', async () => {
  const queue = app.queue('latest')
  const job = (name: string, group: string, id: string) => ({
    name,
    data: {},
    opts: { group: { id: group }, delay: HOUR_MS, deduplication: { id, replace: true } },
  })
  await queue.addBulk([job('other', 'g', 'x'), job('old', 'g', 'y'), job('new', 'h', 'y')])
  assert.deepEqual((await queue.getDelayed()).map(({ name }: any) => name).sort(), ['new', 'other'])
})

test('in an outage the adds behind one that reads fail with it, and later ones are tried', async () => {
  const order = new GroupOrder()
  const away = Object.assign(new Error('no answer'), { code: 'UNREACHABLE' })
  const tried: string[] = []
  const ends = await Promise.allSettled([
    order.addAfterReading('g', () => Promise.reject(away)),
    order.addAfterReading('g', before => before!.then(() => tried.push('reads'))),
    order.add('g', async () => tried.push('plain')),
    order.add('h', async () => tried.push('other')),
  ])
  await order.add('g', async () => tried.push('later'))
  assert.deepEqual(
    [ends.map((one: any) => one.reason), tried],
    [
      [away, away, away, undefined],
      ['other', 'later'],
    ],
  )
})

test('a job ends and adds its successor although its group is full', async () => {
  const queue = app.queue('successor')
  const options = { group: { id: 'acme' }, deduplication: { id: 'sync', keepLastIfActive: true } }
  const ran: string[] = []
  await queue.add('first', {}, options)
  for (let i = 0; i < 2; i++) await queue.add('later', {}, { group: options.group, delay: HOUR_MS })
  app.worker('successor', async ({ name }: any) => {
    if (ran.push(name) > 1) return
    await queue.add('second', {}, options)
    await scene.connect().queue('successor').setKey('acme', { maxJobs: 1 })
  })
  await until('both have completed', async () => (await queue.getCompletedCount()) === 2)
  assert.deepEqual(ran, ['first', 'second'])
})

test('a child holds the group that it has inherited, and that leaves a reason', async () => {
  const children = [{ name: 'child', queueName: 'inherited' }]
  await app.flows().add({ name: 'parent', queueName: 'inherited', opts: { group: { id: 'acme' } }, children })
  app.worker('inherited', async (job: any) => {
    rateLimitGroup(job, HOUR_MS)
    throw bullmq.Worker.RateLimitError()
  })
  const queue = scene.connect().queue('inherited')
  await until('the group is held', async () => (await queue.key('acme')).limitedBy === 'hold')
  assert.match((await queue.key('acme')).lastFailure!.reason, /rate limit/)
})

test('the option group of a worker is accepted with a warning', async t => {
  const warn = t.mock.method(process, 'emitWarning', () => {})
  await app.worker('warned', async () => {}, { group: { concurrency: 1 } }).waitUntilReady()
  assert.match(
    `${warn.mock.calls[0]!.arguments[0]}`,
    /group of a Worker has no effect.*dmq queue limit warned/,
  )
})
