// What cannot fail on Redis fails no job here: at the limits, in an outage, and with a clock that is off.

import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { after, afterEach, before, type TestContext, test } from 'node:test'
import { ChangeWriter } from 'dmq-wire/rest/client/change-writer'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { freePorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const DAY_MS = 24 * HOUR_MS
const bullmq = createRequire(import.meta.url)('bullmq')
const apps: Application[] = []
let scene: Scene
let app: Application
let queues = 0

function newApp(options = {}): Application {
  const backend = dmqBackend({
    urls: scene.cluster.urls,
    timeoutMs: PATIENTLY.withinMs,
    ...options,
  })
  apps.push(new Application(bullmq, backend))
  return apps.at(-1)!
}
const newName = () => `handlers-${++queues}`
const byHand = (name: string, from = app) => from.worker(name, null, { lockDuration: HOUR_MS })
const next = (worker: any, token = 'token'): Promise<any> =>
  until('a job', () => worker.getNextJob(token, { block: false }))

function errorsOf(worker: any): Error[] {
  const errors: Error[] = []
  worker.on('error', (error: Error) => errors.push(error))
  return errors
}

/** The cluster has a thread of its own, and keeps its time. */
function shiftClock(t: TestContext, ms: number): void {
  const { now } = Date
  Date.now = () => now() + ms
  t.after(() => Object.assign(Date, { now }))
}

before(async () => {
  scene = await Scene.start()
  app = newApp()
})
afterEach(async () => {
  for (const one of apps) await one.close()
  await scene.clear()
})
after(() => scene?.[Symbol.asyncDispose]())

test('a result as large as a job reaches its job and its event, also if the job is not kept', async () => {
  const name = newName()
  const queue = app.queue(name)
  const events = await app.events(name)
  // Each of its characters is escaped in JSON.
  const result = '"'.repeat(500_000)
  const jobs = [await queue.add('kept', {}), await queue.add('gone', {}, { removeOnComplete: true })]
  const heard: unknown[] = []
  events.on('completed', ({ returnvalue }: any) => heard.push(returnvalue === result))
  app.worker(name, async () => result)
  await until('both events', async () => heard.length === 2)
  assert.deepEqual(heard, [true, true])
  assert.ok((await queue.getJob(jobs[0].id)).returnvalue === result)
  assert.equal(await queue.getJob(jobs[1].id), undefined)
})

test('an add resolves before its job begins in the same process', async () => {
  const name = newName()
  const queue = app.queue(name)
  const steps: string[] = []
  for (let i = 0; i < 3; i++) {
    // Its first request for jobs is sent with the add.
    const worker = app.worker(name, async (job: any) => void steps.push(`runs ${job.id}`))
    await worker.waitUntilReady()
    const completed = once(worker, 'completed')
    steps.push(`added ${(await queue.add('a', {})).id}`)
    await completed
    await worker.close()
  }
  assert.deepEqual(steps, ['added 1', 'runs 1', 'added 2', 'runs 2', 'added 3', 'runs 3'])
})

test('a job whose result is too large runs once, and its reason names the setting', async () => {
  const name = newName()
  const queue = app.queue(name)
  const job = await queue.add('a', {}, { attempts: 5 })
  let runs = 0
  app.worker(name, async () => `${++runs}`.repeat(2 ** 20))
  await until('it has failed', () => job.isFailed())
  assert.match(
    (await queue.getJob(job.id)).failedReason,
    new RegExp(`jobBytesMax.*dmq queue create ${name} --job-size 2MiB`),
  )
  assert.equal(runs, 1)
})

test('a bulk with one job that is too large adds none, and newQueues raises the limit', async () => {
  const bulk = [1, 2 ** 21, 1].map(length => ({ name: 'a', data: 'x'.repeat(length) }))
  const small = app.queue(newName())
  assert.match((await failureOf(small.addBulk(bulk))).message, /no job of the bulk is added.*index 1 has/)
  assert.equal(await small.count(), 0)
  const large = newApp({ newQueues: { jobBytesMax: 3 * 2 ** 20 } }).queue(newName())
  await large.addBulk(bulk)
  assert.equal(await large.count(), 3)
})

test('a full log drops its oldest lines and says so; a long line is cut; large progress is an event of the worker', async () => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const worker = byHand(name)
  const errors = errorsOf(worker)
  const job = await next(worker)
  await Promise.all(Array.from({ length: 1_005 }, (_, i) => job.log(`line ${i}`)))
  const { logs, count } = await queue.getJobLogs(id)
  assert.match(logs[0], /dropped the oldest 5 lines/)
  assert.deepEqual([count, logs[1], logs.at(-1)], [1_001, 'line 5', 'line 1004'])

  for (const line of ['x'.repeat(300_000), '\0'.repeat(250_000)]) {
    await job.log(line)
    const [last] = (await queue.getJobLogs(id, -1, -1)).logs
    assert.ok(last.endsWith(`[DMQ has cut this line, which had ${line.length} characters]`))
  }
  await job.updateProgress('x'.repeat(20_000))
  assert.match(errors.join(), /the progress of the job 1 is not stored, and the job goes on.*limit is 16384/)
  assert.match((await failureOf(queue.updateJobProgress(id, 'x'.repeat(20_000)))).message, /limit is 16384/)
})

test('a progress for each of many rows replaces those that wait, so the last one and a line before them are stored', async () => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const worker = byHand(name)
  const errors = errorsOf(worker)
  const job = await next(worker)
  await Promise.all([
    job.log('begun'),
    ...Array.from({ length: 30_000 }, (_, i) => job.updateProgress(i + 1)),
  ])
  assert.deepEqual(
    [(await queue.getJob(id)).progress, (await queue.getJobLogs(id)).logs, errors],
    [30_000, ['begun'], []],
  )
})

test('a flood of updateData sends few of its values, and the last one is stored', async t => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const job = await next(byHand(name))
  const writes = t.mock.method(ChangeWriter.prototype, 'write')
  await Promise.all(Array.from({ length: 20_000 }, (_, row) => job.updateData({ row })))
  const sent = writes.mock.calls.flatMap(call => call.arguments[0]).length
  assert.ok(sent <= 2_000, `${sent} changes were sent`)
  assert.deepEqual((await queue.getJob(id)).data, { row: 19_999 })
})

test('a job can fail whatever its options and its backoff are, and its event has the reason that it has', async () => {
  const name = newName()
  const queue = app.queue(name)
  const events = await app.events(name)
  const worker = byHand(name)
  const error = new Error('why '.repeat(1_500))
  await queue.add('large options', {}, { remark: 'x'.repeat(60_000) })
  await (await next(worker)).moveToFailed(error, 'token')
  await queue.add('long backoff', {}, { attempts: 2, backoff: 800 * DAY_MS })
  await (await next(worker)).moveToFailed(error, 'token')
  assert.deepEqual(await queue.getJobCounts('failed', 'delayed'), { failed: 1, delayed: 1 })

  const { id } = await queue.add('long reason', {})
  const failing = once(events, `failed:${id}`)
  await (await next(worker)).moveToFailed(error, 'token')
  assert.deepEqual(
    [(await failing)[0].failedReason, (await queue.getJob(id)).failedReason],
    [error.message, error.message],
  )
})

test('the calls of a handler outlast an outage, and its reports are stored once, in their order', async () => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const relay = await scene.relay()
  const worker = byHand(name, newApp({ urls: relay.url, timeoutMs: 1_000 }))
  const errors = errorsOf(worker)
  const job: any = await until('a job', () => worker.getNextJob('token', { block: false }).catch(() => null))
  // The requests arrive, and their responses do not.
  relay.fate = ({ answer }) => (answer === undefined ? 'pass' : 'drop')
  const calls = [
    job.log('one'),
    job.updateProgress(50),
    job.updateData({ step: 2 }),
    job.log('two'),
    job.getState(),
    job.extendLock('token', HOUR_MS),
  ]
  await until('twice its timeout has passed', async () => errors.length >= 2)
  relay.fate = () => 'pass'
  assert.deepEqual(await Promise.all(calls), [1, undefined, undefined, 2, 'active', 1])
  const { progress, data } = await queue.getJob(id)
  assert.deepEqual([progress, data, (await queue.getJobLogs(id)).logs], [50, { step: 2 }, ['one', 'two']])
})

test('when too many reports wait, the oldest go, the worker says so, and no call fails', async () => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const worker = byHand(name)
  const errors = errorsOf(worker)
  const job = await next(worker)
  const lines = Array.from({ length: 100 }, (_, i) => job.log(`${i} ${'x'.repeat(200_000)}`))
  const counts = await Promise.all(lines)
  assert.deepEqual([counts.indexOf(0), counts.lastIndexOf(0)], [0, 16])
  assert.match(
    errors.join(),
    /^QueueError: a line in the log of the job 1 is not stored, and the job goes on: too much waits[^,]*$/,
  )
  assert.match((await queue.getJobLogs(id, -1, -1)).logs[0], /^99 /)
})

for (const ms of [-60_000, 60_000])
  test(`with a clock that is off by ${ms} ms, locks are renewed in time, and clean takes what it should`, async t => {
    shiftClock(t, ms)
    const name = newName()
    const queue = app.queue(name)
    const { id } = await queue.add('a', {})
    const began = Date.now()
    const job = await next(byHand(name))
    await job.moveToCompleted('done', 'token', false)
    assert.ok(
      began - 2_000 <= job.processedOn && job.processedOn <= job.finishedOn && job.finishedOn <= Date.now(),
    )
    assert.deepEqual(await queue.clean(50_000, 0), [])
    assert.deepEqual(await queue.clean(0, 0), [id])
  })

test("errors have BullMQ's codes", async () => {
  const { ErrorCode } = bullmq
  const name = newName()
  const queue = app.queue(name)
  const [first, gone] = await queue.addBulk([{ name: 'a' }, { name: 'b' }])
  await gone.remove()
  const run = await queue.upsertJobScheduler('nightly', { pattern: '0 3 1 1 *' })
  const codeOf = async (call: Promise<unknown>) => (await failureOf(call)).code
  const codes = [
    await codeOf(gone.updateProgress(1)),
    await codeOf(first.moveToCompleted(1, 'token', false)),
    await codeOf(first.promote()),
    await codeOf((await next(byHand(name))).moveToCompleted(1, 'other', false)),
    await codeOf(run.remove()),
  ]
  const names = [
    'JobNotExist',
    'JobLockNotExist',
    'JobNotInState',
    'JobLockMismatch',
    'JobBelongsToJobScheduler',
  ]
  assert.deepEqual(
    codes,
    names.map(one => ErrorCode[one]),
  )
})

test('close waits for each add that has begun, a closed queue adds nothing, and a backend says when it is ready', async () => {
  const name = newName()
  const queue = newApp().queue(name)
  await once(queue.getBackend(), 'ready')
  for (let i = 0; i < 10; i++)
    void queue.add('a', {}, { delay: HOUR_MS, deduplication: { id: `${i}`, ttl: HOUR_MS, replace: true } })
  await queue.close()
  assert.equal(await app.queue(name).getDelayedCount(), 10)
  assert.equal((await failureOf(queue.add('a', {}))).message, 'Connection is closed.')
})

test('with skipWaitingForReady an add does not wait for a cluster that is away', async () => {
  const away = newApp({ urls: `http://127.0.0.1:${(await freePorts(1))[0]}`, timeoutMs: HOUR_MS })
  const fails = (from: Application) => from.queue(newName(), { skipWaitingForReady: true })
  assert.equal((await failureOf(fails(away).add('a', {}))).code, 'UNREACHABLE')

  const relay = await scene.relay()
  const queue = fails(newApp({ urls: relay.url, timeoutMs: HOUR_MS }))
  await queue.add('a', {})
  relay.close()
  assert.equal((await failureOf(queue.add('a', {}))).code, 'UNREACHABLE')
})

test('a process asks once for a new queue, however many of its objects use that', async () => {
  const name = newName()
  const relay = await scene.relay()
  const own = newApp({ urls: relay.url })
  await Promise.all([
    own.queue(name).add('a', {}),
    own.queue(name).count(),
    own.events(name),
    byHand(name, own).waitUntilReady(),
  ])
  assert.equal(relay.bodiesOf('/queues').length, 1)
})

test('replicas declare one scheduler at once, though one reads the job of the other', async () => {
  const name = newName()
  const relay = await scene.relay()
  const slow = newApp({ urls: relay.url }).queue(name)
  await slow.waitUntilReady()
  const declare = (queue: any) => queue.upsertJobScheduler('nightly', { pattern: '0 3 1 1 *' })
  // It has found no scheduler, and gets to its job only when the other replica is done.
  const isOfJob = ({ body }: { body: string }) => body.includes('repeat:nightly')
  relay.fate = exchange => (isOfJob(exchange) ? 'drop' : 'pass')
  const declaring = declare(slow)
  await until('it looks for the job', async () => relay.seen.some(isOfJob))
  const { id } = await declare(app.queue(name))
  relay.fate = () => 'pass'
  assert.equal((await declaring).id, id)
  assert.equal(await slow.getDelayedCount(), 1)
})

test('calls that read before they write share their reads, and few connections', async t => {
  const queue = newApp({ stream: false }).queue(newName())
  await queue.waitUntilReady()
  // One that was idle for a while is closed, and another opened.
  const open = new Set<unknown>()
  let sockets = 0
  const count = ({ socket }: any) => {
    sockets = Math.max(sockets, open.add(socket.once('close', () => open.delete(socket))).size)
  }
  subscribe('net.client.socket', count)
  t.after(() => unsubscribe('net.client.socket', count))
  await Promise.all(
    Array.from({ length: 200 }, (_, n) => queue.upsertJobScheduler(`${n}`, { pattern: '0 3 1 1 *' })),
  )
  assert.equal(await queue.getJobSchedulersCount(), 200)
  assert.ok(sockets <= 40, `${sockets} connections`)
})

test('a job that waits behind an active one goes with that, however it is removed', async () => {
  const name = newName()
  const queue = app.queue(name)
  const worker = byHand(name)
  const options = { deduplication: { id: 'key', keepLastIfActive: true } }
  await queue.add('first', {}, options)
  const first = await next(worker)
  await queue.add('drained', {}, options)
  await first.moveToDelayed(Date.now() + HOUR_MS, 'token')
  await queue.drain(true)
  const link = queue.getBackend()[Symbol.for('dmq.bullmq.link')]
  assert.equal(await link.note('successor key'), null)

  // As a cluster of 0.6 leaves it.
  await link.change('manage', {
    note: { name: 'successor key', value: JSON.stringify({ name: 'old', data: '{}', opts: options }) },
  })
  await queue.add('newest', {}, options)
  await (await next(worker)).moveToCompleted(null, 'token', false)
  assert.equal(await queue.count(), 0)
})

test('jobs that are fetched and given back do not use up the limiter', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.addBulk(Array.from({ length: 6 }, () => ({ name: 'a' })))
  const goOn = Promise.withResolvers<void>()
  const worker = app.worker(name, () => goOn.promise, {
    concurrency: 5,
    autorun: false,
    limiter: { max: 5, duration: HOUR_MS },
  })
  worker.concurrency = 1
  void worker.run()
  await once(worker, 'active')
  await until('five wait', async () => (await queue.getWaitingCount()) === 5)
  goOn.resolve()
  await until('five have run', async () => (await queue.getCompletedCount()) === 5)
  assert.ok((await queue.getRateLimitTtl(5)) > 0)
  assert.equal(await queue.getWaitingCount(), 1)
})

test('an age or a count of removeOnFail holds for its job alone, and outlasts the history of the queue', async () => {
  const failed = async (queue: any, options: object) => {
    await queue.add('a', {}, options)
    const job = await next(byHand(queue.name))
    await job.moveToFailed(new Error('no'), 'token')
    await scene.cluster.advance(1_000)
  }
  const [byAge, byCount] = [app.queue(newName()), app.queue(newName())]
  await failed(byAge, { removeOnFail: { age: 30 * 86_400 } })
  await failed(byCount, { removeOnFail: 10 })
  for (const queue of [byAge, byCount]) await failed(queue, {})
  const reach = (wanted: string) =>
    until(`the failed jobs ${wanted}`, async () => {
      await scene.cluster.advance(2_000)
      const ids = await Promise.all([byAge, byCount].map(queue => queue.getRanges(['failed'], 0, -1)))
      return JSON.stringify(ids) === wanted
    })
  await scene.cluster.advance(8 * DAY_MS)
  await reach('[["2","1"],["2","1"]]')
  await scene.cluster.advance(23 * DAY_MS)
  // As on Redis, only the next failure with that option trims.
  await reach('[["2","1"],["2","1"]]')
  await failed(byAge, { removeOnFail: { age: 30 * 86_400 } })
  await reach('[["3"],["2","1"]]')
})

test('an idle worker only waits, and asks nothing between two waits', async () => {
  const relay = await scene.relay()
  const worker = newApp({ urls: relay.url }).worker(newName(), async () => {}, { drainDelay: 0.02 })
  const waits = () => relay.bodiesOf('/receive').map(({ waitMs }) => waitMs > 0)
  await until('three waits', async () => waits().filter(Boolean).length >= 3)
  assert.deepEqual(new Set(waits().slice(waits().indexOf(true))), new Set([true]))
  await worker.close()
})

test('job.retry(), retryJobs and promoteJobs keep the priority of a job', async () => {
  const name = newName()
  const [queue, worker] = [app.queue(name), byHand(name)]
  const job = await queue.add('mail', {}, { priority: 3 })
  const fail = async () => (await next(worker)).moveToFailed(new Error('no'), 'token', false)
  await fail()
  await job.retry()
  assert.equal(await job.getState(), 'prioritized')
  await fail()
  await queue.retryJobs()
  assert.equal(await job.getState(), 'prioritized')
  const delayed = await queue.add('mail', {}, { priority: 3, delay: 3_600_000 })
  await queue.promoteJobs()
  assert.equal(await delayed.getState(), 'prioritized')
})
