// The group of a job is its key.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { dmqBackend, rateLimitGroup } from '../../src/clients/bullmq-backend/index.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const bullmq = createRequire(import.meta.url)('bullmq')
let scene: Scene
let app: Application
before(async () => {
  scene = await Scene.start({ brokers: 1 })
  const newQueues = { direct: true, fair: true, maxJobsPerKey: 20 }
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
  assert.deepEqual(ran.slice(0, 4), ['large', 7, 'large', 7])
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
