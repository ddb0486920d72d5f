// What the backend does beyond BullMQ's own behaviour. `beside-redis.outside.test.ts` compares that.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { Fetcher } from '../../packages/dmq-bullmq/src/fetcher.ts'
import { dmqBackend, queueNameOf } from '../../packages/dmq-bullmq/src/index.ts'
import { Link } from '../../packages/dmq-bullmq/src/link.ts'
import { topicNameFault } from '../../src/shared/metadata/topic.ts'
import { installLibraries } from '../harness/built-libraries.ts'
import fc from '../harness/fast-check.ts'
import { ask } from '../harness/http.ts'
import { storedStatus } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const users = {
  root: { password: 'secret', roles: ['admin'] },
  sender: { password: 'secret', send: ['guarded', 'missing'] },
  runner: { password: 'secret', work: ['guarded', 'shared'] },
  web: { password: 'secret', send: ['shared'], acls: [{ operation: 'ALTER_CONFIGS', group: 'shared' }] },
  shop: {
    password: 'secret',
    send: ['guarded'],
    work: ['guarded'],
    manage: ['guarded'],
    acls: [{ operation: 'ALTER_CONFIGS', group: 'guarded' }],
  },
} as const
const bullmq = createRequire(import.meta.url)('bullmq')
const apps: Application[] = []
let scene: Scene
let app: Application
let queues = 0

function as(user: string, options = {}): Application {
  const backend = dmqBackend({
    urls: scene.cluster.urls,
    user,
    password: 'secret',
    timeoutMs: PATIENTLY.withinMs,
    ...options,
  })
  apps.push(new Application(bullmq, backend))
  return apps.at(-1)!
}
const newName = () => `bull-${++queues}`
const library = (name: string) => scene.connect({ user: 'root', password: 'secret' }).queue(name)
const asRoot = (method: string, path: string, body?: unknown) =>
  ask(method, `${scene.cluster.restUrl}/api/v1/metadata${path}`, body, {
    authorization: `Basic ${btoa('root:secret')}`,
  })
const explained = async (name: string) => JSON.stringify((await asRoot('GET', `/explain/group/${name}`)).body)

before(async () => {
  scene = await Scene.start({ security: { users } })
  app = as('root')
})
afterEach(async () => {
  for (const one of apps) await one.close()
  await scene.clear()
})
after(() => scene?.[Symbol.asyncDispose]())

test('dmq-bullmq: its bundle needs nothing but Node and dmq-queue, and refuses wrong options at once', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-bullmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const sources = await installLibraries(folder)
  assert.deepEqual(
    sources.filter(source => !/^(packages\/dmq-(bullmq|wire)\/src\/|lean-routes:)/.test(source)),
    [],
  )
  const file = join(folder, 'node_modules/dmq-bullmq/dist/index.cjs')
  // Its copy of a class of the wire would not know the instances that dmq-queue makes.
  assert.doesNotMatch(
    readFileSync(file, 'utf8'),
    /require\("(?!node:|dmq-queue\/internal)|instanceof (RequestFailed|DmqError)/,
  )
  const built = createRequire(import.meta.url)(file)
  assert.deepEqual(Object.keys(built), ['dmqBackend', 'moveFromRedis', 'queueNameOf', 'rateLimitGroup'])
  assert.throws(() => built.dmqBackend({ urls: undefined }), /needs urls/)
  assert.throws(() => built.dmqBackend({ url: 'http://a' }), /has no option 'url'/)
})

test('any name and prefix gives a queue of its own, and usual names stay', async () => {
  assert.deepEqual(
    [
      queueNameOf('email_queue.v2'),
      queueNameOf('{email-queue}'),
      queueNameOf('mails', 'shop'),
      queueNameOf('mails.scheduled'),
      queueNameOf('dlq.mails'),
    ],
    ['email_queue.v2', '_x7bemail-queue_x7d', 'shop--mails', 'mails_x2escheduled', 'dlq_x2emails'],
  )
  const text = fc
    .array(fc.constantFrom('a', '-', '_', '.', 'x', '2d', '_x2d', 'é', 'bull', 'z'.repeat(90)), {
      minLength: 1,
      maxLength: 4,
    })
    .map(parts => parts.join(''))
  const owners = new Map<string, string>()
  await fc.assert(
    fc.property(text, text, (name, prefix) => {
      const queue = queueNameOf(name, prefix)
      assert.ok(topicNameFault(queue) === null && queue.length <= 200 && !queue.startsWith('__'), queue)
      assert.equal(owners.get(queue) ?? `${prefix}:${name}`, `${prefix}:${name}`)
      owners.set(queue, `${prefix}:${name}`)
    }),
    { numRuns: 5_000 },
  )
})

test('a queue appears at its first use; its jobs are jobs of DMQ, and time can be advanced', async () => {
  const name = `{${newName()}}`
  const [queue, events] = [app.queue(name, { prefix: 'shop' }), await app.events(name, { prefix: 'shop' })]
  const job = await queue.add('welcome', { to: 'ada' }, { delay: HOUR_MS })
  const result = job.waitUntilFinished(events)
  app.worker(name, async ({ data }: any) => `sent to ${data.to}`, { prefix: 'shop' })
  await scene.cluster.advance(HOUR_MS)
  assert.equal(await result, 'sent to ada')
  const status = await storedStatus(library(queueNameOf(name, 'shop')), job.id)
  assert.deepEqual([status?.name, status?.value, status?.result], ['welcome', { to: 'ada' }, 'sent to ada'])
  // The clocks differ by an hour now.
  assert.equal(await (await queue.add('later', {}, { delay: 60_000 })).getState(), 'delayed')
})

test('a record of a Kafka producer reaches a worker, and one that is no JSON fails with that reason', async () => {
  const name = newName()
  await scene.cluster.createTopic(name, { partitions: 2 })
  await scene.cluster.createQueue(name, { topic: name, attempts: 100 })
  await scene.cluster.produce(
    name,
    { value: '{"n":1}', partition: 0, headers: { 'dmq-job-name': 'order' } },
    { value: 'plain', partition: 0 },
  )
  const queue = app.queue(name)
  app.worker(name, async (job: any) => [job.name, job.data])
  const [failed] = await until(
    'one has failed',
    async () => (await queue.getFailedCount()) === 1 && queue.getFailed(),
  )
  assert.deepEqual([(await queue.getJob('0-0')).returnvalue, failed.data], [['order', { n: 1 }], 'plain'])
  assert.match(failed.failedReason, /not valid JSON/)
})

test('drain takes the events that the queue has not read yet too', async () => {
  const name = newName()
  await scene.cluster.createQueue(name, { attempts: 100 })
  await scene.cluster.produce(name, ...Array.from({ length: 2_500 }, () => ({ value: '1' })))
  await app.queue(name).drain()
  const { unread, available } = await library(name).counts()
  assert.deepEqual([unread, available], [0, 0])
})

test('a new queue is refused beside a Kafka topic of its name', async () => {
  const name = newName()
  await scene.cluster.createTopic(name, { partitions: 2 })
  await scene.cluster.produce(name, { value: '"event"' })
  const queue = as('root')
    .queue(name)
    .on('error', () => {})
  const { message } = await failureOf(queue.add('invoice', 'job'))
  assert.match(message, /the Kafka topic \S+ exists.*or a prefix.*create \S+ --attempts 100/)
  assert.equal((await scene.cluster.records(name)).length, 1)
  assert.equal((await asRoot('GET', `/queues/${name}`)).status, 404)
})

test('so is one that the library of 0.8 asks for', async () => {
  const name = newName()
  await scene.cluster.createTopic(name)
  const { status, body } = await asRoot('POST', '/queues', {
    name,
    attempts: 100,
    track: true,
    direct: 'ifNew',
  })
  assert.equal(status, 409)
  assert.match(JSON.stringify(body), /the Kafka topic \S+ exists/)
})

test('a queue that was deleted without its topics is made again at its next use', async () => {
  const name = newName()
  await app.queue(name).waitUntilReady()
  assert.equal((await asRoot('DELETE', `/queues/${name}?keepTopics=true`)).status, 200)
  const queue = as('root').queue(name)
  await queue.add('invoice', 'job')
  assert.equal(await queue.getWaitingCount(), 1)
})

test('a job whose sender has given no JSON for its options or its data stops no list and no worker', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.waitUntilReady()
  const changes = [
    ...['{', 'null', '7'].map(opts => ({ add: { value: '1', fields: { opts } } })),
    { add: { value: '{', fields: { opts: '{}' } } },
  ]
  await asRoot('POST', `/queues/${name}/tracked/change`, { changes })
  assert.deepEqual(
    (await queue.getWaiting()).map((job: any) => job.data),
    [1, 1, 1, '{'],
  )
  app.worker(name, async () => {})
  await until('all have ended', async () => (await queue.getJobCountByTypes('completed', 'failed')) === 4)
  assert.match(
    (await queue.getFailed()).map((job: any) => job.failedReason).join('|'),
    /^[^|]*not valid JSON[^|]*$/,
  )
})

test('what is left out fails at once, by its name, and the jobs beside it are added', async () => {
  const queue = app.queue(newName())
  const calls: [Promise<unknown>, RegExp][] = [
    [queue.add('a', {}, { delay: 400 * 24 * HOUR_MS }), /over a year/],
    [queue.add('a', {}, { priority: -1 }), /Priority should be/],
    [queue.add('a', {}, { jobId: 'x'.repeat(501) }), /jobId has 501/],
    [queue.add('a', 'x'.repeat(2 ** 20)), /max.message.bytes/],
  ]
  const [errors] = await Promise.all([
    Promise.all(calls.map(([call]) => failureOf(call))),
    queue.add('good', {}),
  ])
  for (const [i, { message }] of errors.entries()) assert.match(message, calls[i]![1])
  assert.equal('client' in queue.getBackend(), false)
  assert.equal(await queue.count(), 1)
})

test('with logins, a refusal names the permission and the command that gives it', async () => {
  await app.queue('guarded').waitUntilReady()
  const sender = as('sender').queue('guarded')
  const { id } = await sender.add('a', {})
  assert.match(
    (await failureOf(sender.getJob(id))).message,
    /READ.*guarded.scheduled.*dmq acl add sender --manage guarded$/,
  )
  assert.match(
    (await failureOf(sender.pause())).message,
    /dmq acl add sender --group guarded --operation alter-configs$/,
  )
  assert.match(
    (await failureOf(as('sender').queue('missing').add('a', {}))).message,
    /does not exist.*dmq queue create missing --attempts 100$/,
  )
  as('runner').worker('guarded', async (job: any) =>
    Promise.all([job.updateProgress(1), job.log('a line')]).then(() => 'done'),
  )
  assert.equal(await library('guarded').result(id), 'done')

  // The manual's permissions are enough for all else.
  const shop = as('shop').queue('guarded')
  await shop.setGlobalConcurrency(2)
  assert.equal(await shop.getGlobalConcurrency(), 2)
  await shop.obliterate({ force: true })
  assert.deepEqual(
    [await shop.getGlobalConcurrency(), await shop.getCompletedCount(), await shop.isPaused()],
    [null, 0, false],
  )
})

test('a sender and a worker need no further permission for the options of their jobs, and a refusal fails no job beside it', async () => {
  await app.queue('shared').waitUntilReady()
  const queue = as('web').queue('shared')
  const own = scene.connect({ user: 'web', password: 'secret' }).queue('shared')
  await queue.pause()
  const options = { deduplication: { id: 'a', ttl: HOUR_MS }, removeOnComplete: 10, priority: 1 }
  const { id } = await queue.add('a', {}, options)
  assert.equal((await queue.add('a', {}, options)).id, id)
  await own.send(1, { id: 'replaced', delayMs: HOUR_MS })
  const sends = await Promise.allSettled([
    own.send(2, { id: 'replaced', keepCompleted: { count: 10 }, keepFailed: { ms: HOUR_MS } }),
    own.send(3, { id: 'repeat:payroll:1800000000000' }),
    own.send(4, { id: 'unique', unique: '1h' }),
  ])
  assert.deepEqual(
    sends.map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  )
  assert.match((await failureOf(queue.rateLimit(HOUR_MS))).message, /dmq acl add web --manage shared$/)
  await queue.resume()
  as('runner').worker('shared', async (job: any) => job.data)
  const results = [id, 'replaced', 'unique'].map(one => library('shared').result(one))
  assert.deepEqual(await Promise.all(results), [{}, 2, 4])
})

test('a sender can neither cancel nor postpone the next job of a scheduler', async () => {
  const queue = app.queue('shared')
  const { id } = await queue.upsertJobScheduler('payroll', { pattern: '0 0 1 1 *' })
  const before = await storedStatus(library('shared'), id)
  const sender = scene.connect({ user: 'web', password: 'secret' }).queue('shared')
  await sender.cancel(id)
  assert.equal(await sender.reschedule(id, { delayMs: HOUR_MS }), null)
  assert.deepEqual(await storedStatus(library('shared'), id), before)
  await queue.removeJobScheduler('payroll')
})

test('another process renews and finishes a job by its id and token, and a wrong token is refused', async () => {
  const name = newName()
  const { id } = await app.queue(name).add('a', {})
  await app.worker(name, null, { lockDuration: HOUR_MS }).getNextJob('mine')
  const job = await as('root').queue(name).getJob(id)
  assert.deepEqual([await job.extendLock('mine', 5_000), await job.extendLock('other', 5_000)], [1, 0])
  assert.match((await failureOf(job.moveToCompleted(1, 'other', false))).message, /Lock mismatch/)
  await job.moveToCompleted(2, 'mine', false)
  assert.equal(await library(name).result(id), 2)
})

test('a job that is removed while a paused worker has fetched it ahead does not count as running', async t => {
  const name = newName()
  await app.queue(name).addBulk([{ name: 'runs' }, { name: 'spare' }])
  const { tryChange } = Link.prototype
  const removed = Promise.withResolvers<boolean>()
  t.mock.method(Link.prototype, 'tryChange', async function (this: Link, ...given: any) {
    const { end } = given[1]
    if (end?.wasUnseen) removed.resolve(await library(name).remove(end.id))
    return tryChange.apply(this, given)
  })
  const { next } = Fetcher.prototype
  t.mock.method(Fetcher.prototype, 'next', async function (this: Fetcher, ...given: any) {
    const fetched = await next.apply(this, given)
    if (fetched.job !== null) void worker.pause(true)
    return fetched
  })
  const worker = app.worker(name, async () => {}, { concurrency: 2, lockDuration: HOUR_MS })
  assert.equal(await removed.promise, true)
  await until('no job runs', async () => (await library(name).counts()).running === 0)
})

test('remove: an active job stays, and its worker can finish it', async () => {
  const name = newName()
  const queue = app.queue(name)
  const { id } = await queue.add('a', {})
  const job = await app.worker(name, null, { lockDuration: HOUR_MS }).getNextJob('mine')
  assert.deepEqual([await queue.remove(id), await queue.getJobState(id)], [0, 'active'])
  await job.moveToCompleted('done', 'mine', false)
  assert.deepEqual([await queue.remove(id), await queue.getJobState(id)], [1, 'unknown'])
})

test('a crash uses no attempt, and a job that stalls too often fails', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.addBulk([
    { name: 'once', data: {} },
    { name: 'twice', data: {} },
  ])
  for (const crashes of [2, 1]) {
    const worker = app.worker(name, null, { lockDuration: HOUR_MS })
    const jobs = [await worker.getNextJob('a'), await worker.getNextJob('b')]
    if (crashes === 1)
      await jobs
        .find(job => job.name === 'once')
        .moveToCompleted('done', jobs[0].name === 'once' ? 'a' : 'b', false)
    await scene.cluster.advance(2 * HOUR_MS, { endLocks: true })
  }
  app.worker(name, async () => 'ran')
  const [failed] = await until(
    'one has failed',
    async () => (await queue.getFailedCount()) === 1 && queue.getFailed(),
  )
  assert.deepEqual(
    [failed.name, failed.failedReason, (await queue.getCompleted())[0].attemptsMade],
    ['twice', 'job stalled more than allowable limit', 1],
  )
})

test('a limiter lets its maximum begin in each window, among all workers', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.addBulk(Array.from({ length: 7 }, () => ({ name: 'a', data: {} })))
  const options = { concurrency: 5, limiter: { max: 3, duration: HOUR_MS }, maximumRateLimitDelay: 20 }
  for (let i = 0; i < 2; i++) app.worker(name, async () => {}, options)
  for (const completed of [3, 6]) {
    await until(`${completed} have run`, async () => (await queue.getCompletedCount()) >= completed)
    assert.deepEqual(
      [await queue.getJobCounts('completed', 'waiting'), (await queue.getRateLimitTtl(3)) > 0],
      [{ completed, waiting: 7 - completed }, true],
    )
    await until('the limit is explained', async () =>
      /limited by the rate limit of its workers/.test(await explained(name)),
    )
    await scene.cluster.advance(HOUR_MS)
  }
})

test('a job that goes back to the queue waits behind more urgent ones, and first among its own', async () => {
  const name = newName()
  const queue = app.queue(name)
  const worker = app.worker(name, null)
  await queue.add('given back', {}, { priority: 5 })
  await queue.add('as urgent', {}, { priority: 5 })
  const next = () => until<any>('a job is fetched', () => worker.getNextJob('token'))
  const givenBack = await next()
  await queue.add('more urgent', {}, { priority: 1 })
  await givenBack.moveToWait('token')
  const jobs = [await next(), await next(), await next()]
  assert.deepEqual(
    jobs.map(job => [job.name, job.attemptsMade, job.stalledCounter]),
    ['more urgent', 'given back', 'as urgent'].map(name => [name, 0, 0]),
  )
})

test('a scheduler can be set again while and after its next job runs ahead of its time', async () => {
  const name = newName()
  const queue = app.queue(name)
  const worker = app.worker(name, null)
  // Half a day away, so that it does not become due by itself.
  const pattern = `0 ${(new Date().getUTCHours() + 12) % 24} * * *`
  const upsert = (data: string) => queue.upsertJobScheduler('digest', { pattern, tz: 'UTC' }, { data })
  const first = await upsert('first')
  const { next: dueAt } = await queue.getJobScheduler('digest')
  await first.promote()
  const early = await until<any>('it runs', () => worker.getNextJob('token'))

  for (const data of ['while it runs', 'after it has run']) {
    await upsert(data)
    const delayed = await queue.getDelayed()
    assert.deepEqual(
      [delayed.map((job: any) => job.data), (await queue.getJobScheduler('digest')).next],
      [[data], dueAt + 1],
    )
    if (await early.isActive()) await early.moveToCompleted('done', 'token', false)
  }
  assert.equal((await queue.getJob(first.id)).returnvalue, 'done')
})

test('changes of a scheduler take effect in the order of their calls', async () => {
  const queue = app.queue(newName())
  const upsert = (id: string, data: number) => queue.upsertJobScheduler(id, { every: HOUR_MS }, { data })
  await queue.pause()
  await Promise.all([1, 2, 3].map(data => upsert('kept', data)))
  const [, wasRemoved] = await Promise.all([
    upsert('removed', 1),
    nextTurn().then(() => queue.removeJobScheduler('removed')),
  ])
  assert.deepEqual(
    [wasRemoved, (await queue.getJobSchedulers()).map(({ key, template }: any) => [key, template.data])],
    [true, [['kept', 3]]],
  )
})

test('a queue that rateLimit holds is explained as limited, until its key is removed', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.rateLimit(HOUR_MS)
  await queue.add('a', {})
  assert.match(await explained(name), /QUEUE_LIMITED/)
  await queue.removeRateLimitKey()
  assert.doesNotMatch(await explained(name), /QUEUE_LIMITED/)
})

test('a handler that hangs is named with its process when other jobs wait for it', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.addBulk([1, 2].map(data => ({ name: 'a', data })))
  const hang = Promise.withResolvers<void>()
  using _ = { [Symbol.dispose]: hang.resolve }
  app.worker(name, () => hang.promise, { lockDuration: HOUR_MS })
  await until('one runs', async () => (await queue.getActiveCount()) === 1)
  await scene.cluster.advance(HOUR_MS / 4)
  const told = await explained(name)
  assert.match(told, /JOB_RUNS_LONG.*1 job that no worker takes/)
  assert.match(told, new RegExp(`-${process.pid} \\[[0-9a-f-]+\\] runs it, as attempt 1 of 1, since`))
  assert.equal((await queue.getJob('1')).processedBy, undefined)
})

test("the global concurrency is the queue's own limit, whoever has changed that", async () => {
  const name = newName()
  const queue = app.queue(name)
  const limit = async () => (await asRoot('GET', `/queues/${name}`)).body.settings.maxRunning
  await queue.setGlobalConcurrency(1)
  await asRoot('PATCH', '/configs', { group: name, config: { 'dmq.share.max.running': null } })
  await until('it is gone', async () => (await queue.getGlobalConcurrency()) === null)
  await queue.setGlobalConcurrency(1)
  assert.deepEqual([await queue.getGlobalConcurrency(), await limit()], [1, 1])
  await queue.removeGlobalConcurrency()
  assert.deepEqual([await queue.getGlobalConcurrency(), await limit()], [null, null])
})

test('jobs that were fetched for slots which a worker no longer has go back, and have not started', async () => {
  const name = newName()
  const queue = app.queue(name)
  await queue.addBulk(Array.from({ length: 5 }, () => ({ name: 'a', data: {} })))
  const goOn = Promise.withResolvers<void>()
  const worker = app.worker(name, (job: any) => goOn.promise.then(() => job.attemptsStarted), {
    concurrency: 5,
    autorun: false,
  })
  worker.concurrency = 1
  void worker.run()
  await new Promise(resolve => worker.once('active', resolve))
  await until('four wait again', async () => (await queue.getWaitingCount()) === 4)
  goOn.resolve()
  await until('all have run', async () => (await queue.getCompletedCount()) === 5)
  assert.deepEqual(
    (await queue.getCompleted()).map((job: any) => job.returnvalue),
    [1, 1, 1, 1, 1],
  )
})

test('a worker that has given jobs back fetches for all its slots again when it asks for more', async () => {
  const [name, relay] = [newName(), await scene.relay()]
  const queue = app.queue(name)
  await queue.addBulk(Array.from({ length: 20 }, () => ({ name: 'a', data: {} })))
  const [first, others] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const handler = (job: any) => (job.id === '1' ? first : others).promise
  const worker = as('root', { urls: relay.url }).worker(name, handler, { concurrency: 20, autorun: false })
  worker.concurrency = 1
  void worker.run()
  await new Promise(resolve => worker.once('active', resolve))
  await until('the others wait again', async () => (await queue.getWaitingCount()) === 19)
  const before = relay.bodiesOf('/receive').length
  worker.concurrency = 20
  first.resolve()
  await until('all run', async () => (await queue.getActiveCount()) === 19)
  const asked = relay.bodiesOf('/receive').map(({ max }) => max)
  assert.ok(Math.max(...asked.slice(before)) >= 18, `it has asked for ${asked}`)
  others.resolve()
})

test('a job whose outcome cannot be stored for a while is not failed for that', async () => {
  const name = newName()
  const relay = await scene.relay()
  const { id } = await app.queue(name).add('a', {})
  const worker = as('root', { urls: relay.url, timeoutMs: 3_000 }).worker(name, async () => 'done', {
    runRetryDelay: 10,
  })
  relay.fate = ({ body }) => (body.includes('"end"') ? 'drop' : 'pass')
  const errors: string[] = []
  worker.on('error', ({ code }: any) => errors.push(code))
  await until('the worker has told of its wait', async () => errors.includes('UNREACHABLE'))
  relay.fate = () => 'pass'
  assert.equal(await library(name).result(id), 'done')
  await worker.close()
})

test('a handler that outlives its job does not end a new job with the same id', async () => {
  const name = newName()
  const queue = app.queue(name)
  const [begun, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  await queue.add('old', {})
  app.worker(name, async (job: any) => (job.name === 'old' ? (begun.resolve() ?? goOn.promise) : 'new'))
  await begun.promise
  await queue.obliterate({ force: true })
  assert.equal((await queue.add('new', {})).id, '1')
  goOn.resolve()
  assert.equal(await library(name).result('1'), 'new')
})

test('waitUntilFinished outlasts an outage, and a refusal fails only that wait', async () => {
  const name = newName()
  const relay = await scene.relay()
  const job = await as('root', { urls: relay.url, timeoutMs: 3_000 }).queue(name).add('a', {})
  const events = await app.events(name)
  app.worker(name, async () => 'done')
  await library(name).result(job.id)
  const droppedAt: number[] = []
  relay.fate = ({ body }) =>
    body.includes('"ids"') && droppedAt.push(performance.now()) && droppedAt.at(-1)! < droppedAt[0]! + 3_500
      ? 'drop'
      : 'pass'
  assert.equal(await job.waitUntilFinished(events), 'done')

  await app.queue('guarded').waitUntilReady()
  const unseen = await as('sender').queue('guarded').add('a', {})
  assert.match(
    (await failureOf(unseen.waitUntilFinished(await app.events('guarded')))).message,
    /--manage guarded/,
  )
})

test('waitUntilFinished ends when its reader has lost the event, and other listeners get no event for that', async () => {
  const [name, relay] = [newName(), await scene.relay()]
  const far = as('root', { urls: relay.url })
  const [queue, events] = [app.queue(name), await far.events(name)]
  const heard: string[] = []
  for (const event of ['gap', 'completed', 'failed']) events.on(event, () => heard.push(event))
  relay.fate = ({ path }) => (path.endsWith('/events') ? 'drop' : 'pass')
  const add = (kind: string, options = {}) => queue.add(kind, {}, options)
  const jobs = [await add('good'), await add('bad'), await add('good', { removeOnComplete: true })]
  const later = await add('good', { delay: 100 * HOUR_MS })
  const waits = [...jobs, later].map(job =>
    job.waitUntilFinished(events).catch((error: Error) => error.message),
  )
  await later.getState()
  app.worker(name, async (job: any) =>
    job.name === 'bad' ? Promise.reject(new Error('a bug')) : { pages: 1 },
  )
  await until('they have run', async () => (await queue.getJobCountByTypes('waiting', 'active')) === 0)
  await scene.cluster.advance(2 * HOUR_MS)
  await until('their events are gone', async () => {
    const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${name}/tracked/events`
    const { body } = await ask('POST', url, { after: '0' }, { authorization: `Basic ${btoa('root:secret')}` })
    return body.events.length === 0
  })
  relay.fate = () => 'pass'
  assert.deepEqual([await waits[0], await waits[1]], [{ pages: 1 }, 'a bug'])
  assert.match(await waits[2], /no longer kept, and the event of that is lost/)
  assert.deepEqual(heard, ['gap'])
  await later.promote()
  assert.deepEqual(await waits[3], { pages: 1 })
})

test('a wait that was asked for before an interrupt does not begin after it, so a close is quick', async () => {
  const asked: number[] = []
  const response = Promise.withResolvers<object>()
  const link = {
    params: { groupId: 'q' },
    nodes: { timeoutMs: HOUR_MS, answerMs: HOUR_MS },
    ask: (_: unknown, { body }: { body: string }) => asked.push(JSON.parse(body).waitMs) && response.promise,
  }
  const fetcher = new Fetcher(link as never, {}, () => 0)
  const [fetching, waiting] = [fetcher.next('token'), fetcher.wait(5_000)]
  await fetcher.interrupt()
  response.resolve({ records: [] })
  assert.deepEqual([(await fetching).job, await waiting, asked], [null, false, [0]])
  await fetcher.wait(5_000)
  assert.deepEqual(asked, [0, 5_000])
})
