// BullMQ's job schedulers are among the repeating jobs of their queue.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, afterEach, before, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const users = {
  root: { password: 'secret', roles: ['admin'] },
  operator: { password: 'secret', roles: ['operator'] },
  sender: { password: 'secret', send: ['guarded'] },
  manager: { password: 'secret', send: ['guarded'], manage: ['guarded'] },
} as const
const root = { user: 'root', password: 'secret' }
let scene: Scene
let app: Application
let queues = 0

before(async () => {
  scene = await Scene.start({ security: { users } })
  const backend = dmqBackend({
    urls: scene.cluster.urls,
    ...root,
    timeoutMs: PATIENTLY.withinMs,
  })
  app = new Application(createRequire(import.meta.url)('bullmq'), backend)
})
afterEach(async () => {
  await app.close()
  await scene.clear()
})
after(() => scene?.[Symbol.asyncDispose]())

function call(method: string, path: string, body?: object, user = 'root'): ReturnType<typeof ask> {
  const authorization = `Basic ${btoa(`${user}:secret`)}`
  return ask(method, `${scene.cluster.urls[0]}/api/v1/storage${path}`, body, { authorization })
}

/** A queue of BullMQ with the scheduler `yearly`, whose next job is delayed. */
async function newQueue(name = `repeats-${++queues}`) {
  const queue = app.queue(name)
  const template = { name: 'report', data: { to: 'ada' } }
  await queue.upsertJobScheduler('yearly', { pattern: '0 0 3 1 7 *', tz: 'Europe/Berlin' }, template)
  const path = `/schedules/${name}.scheduled/repeats`
  return {
    name,
    queue,
    list: async (query = '', user?: string) => (await call('GET', `${path}${query}`, undefined, user)).body,
    define: (name: string) => call('PUT', path, { name, every: '100d', value: '1' }),
    change: (verb: string, body: object, user?: string) => call('POST', `${path}/${verb}`, body, user),
    schedule: async () => (await call('GET', `/queues/${name}`)).body.schedule,
  }
}

test('a scheduler is listed with its timing and its data, and counts in its queue', async () => {
  const { name, queue, list, schedule } = await newQueue()
  const startDate = Date.now() + 400 * HOUR_MS
  await queue.upsertJobScheduler('hourly', { every: HOUR_MS, startDate })
  const { next } = await queue.getJobScheduler('yearly')
  assert.deepEqual((await list('?name=yearly')).repeats, [
    {
      name: 'yearly',
      isBullmq: true,
      cron: '0 0 3 1 7 *',
      zone: 'Europe/Berlin',
      everyMs: null,
      overlap: 'allow',
      queue: name,
      isPaused: false,
      nextRuns: [next],
      lastRun: null,
      lastRuns: [],
      skipped: 0,
      skippedInARow: 0,
      job: { key: null, value: '{"to":"ada"}', headers: [{ name: 'dmq-job-name', value: 'report' }] },
    },
  ])
  const [{ cron, everyMs, nextRuns }] = (await list('?name=hourly')).repeats
  assert.deepEqual([cron, everyMs, nextRuns], [null, HOUR_MS, [startDate]])
  const { repeating, nextRunAt } = await schedule()
  assert.deepEqual([repeating, nextRunAt], [2, Math.min(next, startDate)])

  await queue.removeJobScheduler('hourly')
  assert.deepEqual([(await list()).count, (await schedule()).repeating], [1, 1])
})

test('a scheduler that has had its last run is not the next that is due', async () => {
  const { name, queue, schedule } = await newQueue()
  await queue.upsertJobScheduler('once', { every: HOUR_MS, limit: 1 })
  app.worker(name, async () => {})
  await until('its only run', async () => (await queue.getCompletedCount()) === 1, PATIENTLY.withinMs)
  assert.equal((await schedule()).nextRunAt, (await queue.getJobScheduler('yearly')).next)
})

test('pages have each scheduler and each repeating job once, and no other note', async () => {
  const { name, queue, list, define, schedule } = await newQueue()
  const names = ['yearly']
  for (let i = 0; i < 6; i++) {
    await queue.upsertJobScheduler(`theirs-${i}`, { pattern: '0 0 1 1 *' })
    await define(`ours-${i}`)
    names.push(`theirs-${i}`, `ours-${i}`)
  }
  const good = '{"next":1,"fields":{}}'
  const values = [
    '{',
    'null',
    '7',
    '{"next":1}',
    '{"next":1,"fields":null}',
    '{"next":1e99,"fields":{}}',
    '{"next":1,"fields":{"data":{}}}',
  ]
  const notes = [
    ...values.map((value, i) => ({ name: `scheduler bad-${i}`, value, sortKey: 1 })),
    { name: 'of another client', value: good, sortKey: 1 },
    { name: 'scheduler unsorted', value: good },
    { name: 'scheduler odd', value: '{"next":1.5,"fields":{"every":"soon"}}', sortKey: 1 },
  ]
  const written = await call('POST', `/queues/${name}/tracked/change`, {
    changes: notes.map(note => ({ note })),
  })
  assert.deepEqual(
    written.body.results,
    notes.map(() => ({})),
  )
  names.push('odd')

  const listed: string[] = []
  for (let after = ''; ;) {
    const page = await list(`?limit=3${after}`)
    assert.equal(page.count, names.length)
    listed.push(...page.repeats.map((one: { name: string }) => one.name))
    if (page.next === null) break
    after = `&after=${page.next}`
  }
  assert.deepEqual(listed.sort(), names.sort())
  assert.equal((await schedule()).repeating, names.length)
  for (const bad of ['bad-0', 'unsorted']) assert.deepEqual((await list(`?name=${bad}`)).repeats, [])
})

test('a stop removes a scheduler with its delayed job, and leaves a job that is due', async () => {
  const { name, queue, change } = await newQueue()
  const long = 'x'.repeat(400)
  await queue.upsertJobScheduler(long, { every: HOUR_MS })
  await until('its job is due', async () => (await queue.getWaitingCount()) === 1)
  for (const name of ['yearly', long])
    for (const wasRepeating of [true, false])
      assert.deepEqual((await change('stop', { name, isBullmq: true })).body, { wasRepeating })
  assert.deepEqual(await queue.getJobSchedulers(), [])
  assert.deepEqual(await queue.getJobCounts('delayed', 'waiting'), { delayed: 0, waiting: 1 })

  // No scheduler waits for it, so a purge does not spare it.
  await scene.connect(root).queue(name).purge()
  assert.equal(await queue.getWaitingCount(), 0)
})

test('a scheduler cannot be paused, resumed or run now, and its name cannot be defined', async () => {
  const { change, define } = await newQueue()
  const refusals = await Promise.all([
    ...['pause', 'resume', 'run'].map(verb => change(verb, { name: 'yearly' })),
    define('yearly'),
  ])
  for (const { status, body } of refusals) {
    assert.equal(status, 400)
    assert.match(JSON.stringify(body), /job scheduler of BullMQ/)
  }
  assert.equal((await change('pause', { name: 'none' })).status, 404)
})

test('if a scheduler gets the name of a repeating job, the name still means that job', async () => {
  const { queue, list, change, define } = await newQueue()
  const kinds = async () =>
    (await list('?name=both')).repeats.map((one: { isBullmq?: true }) => one.isBullmq ?? false)
  const upsert = () => queue.upsertJobScheduler('both', { pattern: '0 0 1 1 *' })
  await define('both')
  await upsert()
  assert.deepEqual(await kinds(), [false, true])
  assert.equal((await define('both')).body.everyMs, 2_400 * HOUR_MS)
  assert.equal((await change('pause', { name: 'both' })).status, 200)

  await change('stop', { name: 'both', isBullmq: true })
  assert.deepEqual(await kinds(), [false])
  await upsert()
  await change('stop', { name: 'both' })
  assert.deepEqual((await change('stop', { name: 'both' })).body, { wasRepeating: false })
  assert.deepEqual(await kinds(), [true])
})

test('its data needs READ, and its removal READ and WRITE or an operator', async () => {
  const { queue, list, change, define } = await newQueue('guarded')
  for (const user of ['sender', 'operator']) assert.equal((await list('', user)).repeats[0].job, null)
  assert.equal((await change('stop', { name: 'yearly', isBullmq: true }, 'sender')).status, 403)
  for (const user of ['manager', 'operator']) {
    await queue.upsertJobScheduler('yearly', { pattern: '0 0 1 1 *' })
    assert.deepEqual((await change('stop', { name: 'yearly', isBullmq: true }, user)).body, {
      wasRepeating: true,
    })
  }

  await define('ours')
  assert.equal((await change('stop', { name: 'ours' }, 'operator')).status, 403)
  assert.deepEqual((await change('stop', { name: 'ours' }, 'sender')).body, { wasRepeating: true })
})

test('add: refuses the option repeat with the call that replaces it, but not the options of a run that are passed on', async () => {
  const { queue } = await newQueue()
  const repeat = { pattern: '0 3 1 7 *', utc: true }
  const refusal = {
    code: 'UNSUPPORTED',
    message:
      "DMQ does not support the option repeat, which BullMQ 6 has removed. Call this instead of add: queue.upsertJobScheduler('renew', { pattern: '0 3 1 7 *', tz: 'UTC' }, { name: 'renew', data, opts })",
  }
  await assert.rejects(queue.add('renew', {}, { repeat }), refusal)
  await assert.rejects(queue.addBulk([{ name: 'plain' }, { name: 'renew', opts: { repeat } }]), refusal)
  assert.equal(await queue.count(), 1)

  const [run] = await queue.getDelayed()
  await queue.add(run.name, run.data, { ...run.opts, jobId: 'once-more' })
  assert.equal(await queue.count(), 2)
})

test('the next job of a scheduler cannot be removed by a command, and one that lacks it is a finding', async () => {
  const { name } = await newQueue()
  const [job] = await app.queue(name).getDelayed()
  const findings = async () =>
    JSON.stringify(
      (
        await ask('GET', `${scene.cluster.restUrl}/api/v1/metadata/explain/group/${name}`, undefined, {
          authorization: `Basic ${btoa('root:secret')}`,
        })
      ).body,
    )
  await assert.rejects(
    scene.connect(root).queue(name).remove(job.id),
    new RegExp(`dmq cron delete ${name} yearly`),
  )
  assert.match(await findings(), /HEALTHY/)
  await call('POST', `/queues/${name}/tracked/change`, { changes: [{ remove: { id: job.id } }] })
  assert.match(await findings(), /SCHEDULER_STOPPED.*yearly/)
})

test('workers of both libraries keep a scheduler going up to its limit, and its last runs are listed', async () => {
  const queue = app.queue('mixed')
  const pattern = '0 0 3 1 * *'
  await queue.upsertJobScheduler('report', { pattern, tz: 'Asia/Tokyo', limit: 4 }, { data: { to: 'ada' } })
  const own = scene.connect(root).queue('mixed')
  const times: number[] = []
  for (const library of ['dmq-queue', 'bullmq', 'dmq-queue', 'dmq-queue']) {
    const [job] = await queue.getDelayed()
    assert.deepEqual([job.data, job.opts.repeat.count], [{ to: 'ada' }, times.length + 1])
    times.push(Number(job.id.split(':').at(-1)))
    // A job that is promoted has the time of its pattern behind it.
    const worker = library === 'bullmq' ? app.worker('mixed', async () => {}) : own.work(() => {})
    await call('POST', '/queues/mixed/tracked/change', { changes: [{ move: { id: job.id } }] })
    await until('it has run', () => job.isCompleted())
    await (worker.close?.() ?? worker.stop())
  }
  const first = new Date(times[0]! + 6 * HOUR_MS)
  assert.deepEqual(
    times,
    times.map((_, i) => Date.UTC(first.getUTCFullYear(), first.getUTCMonth() + i, 1, -6)),
  )
  assert.equal(await queue.getDelayedCount(), 0)
  const [{ lastRuns }] = (await call('GET', '/schedules/mixed.scheduled/repeats')).body.repeats
  assert.deepEqual(
    lastRuns.map(({ dueAt }: any) => dueAt),
    times.slice(0, -1).reverse(),
  )
  const positions = lastRuns.map(({ partition, offset }: any) => `${partition}:${offset}`).join()
  const { jobs } = (await call('GET', `/queues/mixed/outcomes?jobs=${positions}`)).body
  assert.deepEqual(
    jobs.map(({ outcome }: any) => outcome),
    ['done', 'done', 'done'],
  )
})
