// moveFromRedis, on a queue that has a past.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, type TestContext, test } from 'node:test'
import { dmqBackend, moveFromRedis } from '../../packages/dmq-bullmq/src/index.ts'
import { optionsIn } from '../../packages/dmq-bullmq/src/register/environment.ts'
import { peerClient } from '../harness/queue-peers.ts'
import { type Redis, startRedis } from '../harness/redis.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'
import { moveScript } from './move-script.ts'

const STATES = ['waiting', 'prioritized', 'delayed', 'failed']
const bullmq = peerClient('bullmq')
const folder = mkdtempSync(join(tmpdir(), 'dmq-move-'))
let scene: Scene
let redis: Redis
let [old, present]: Application[] = []
const releases: Application[] = []
before(async () => {
  ;[scene, redis] = await Promise.all([Scene.start(), startRedis(folder, { syncs: false })])
  old = new Application(bullmq, undefined, { connection: redis.connection })
  present = new Application(bullmq, dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs }))
})
afterEach(() => Promise.all([old!, present!, ...releases.splice(0)].map(app => app.close())))
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

/** An application on Redis with this version of BullMQ. */
function release(version: Parameters<typeof peerClient>[0]): Application {
  releases.push(new Application(peerClient(version), undefined, { connection: redis.connection }))
  return releases.at(-1)!
}

/** Calls `before` ahead of each write of a move to this queue. */
function beforeWrites(t: TestContext, to: any, before: (changes: any[]) => unknown): void {
  const link = to.getBackend()[Symbol.for('dmq.bullmq.link')]
  const { changeIf } = link
  t.mock.method(link, 'changeIf', async (need: string, conditions: any, changes: any[]) => {
    if (conditions.ifNotes?.[0]?.name === 'moved from redis') await before(changes)
    return changeIf.call(link, need, conditions, changes)
  })
}

/** Does this once, when the move is about to write the job with this id. */
function atJob(t: TestContext, to: any, id: string, act: () => Promise<unknown>): void {
  const acts = [act]
  beforeWrites(t, to, changes => changes.some(({ add }) => add?.id === id) && acts.pop()?.())
}

async function withPast(name: string, app = old!): Promise<any> {
  const queue = app.queue(name)
  const yesterday = Date.now() - 24 * HOUR_MS
  const worker = app.worker(name, null)
  for (const opts of [{ timestamp: yesterday, attempts: 2, backoff: 8 * HOUR_MS }, {}]) {
    await queue.add('fails', { name: 'Ada' }, opts)
    const job = await worker.getNextJob('a')
    await Promise.all([job.log('one'), job.log('two'), job.updateProgress(30)])
    await job.moveToFailed(new Error('down'), 'a')
  }
  await (await queue.add('postponed', {}, { timestamp: yesterday, delay: 48 * HOUR_MS })).changeDelay(
    12 * HOUR_MS,
  )
  await queue.add('own', {}, { jobId: 'trial-7', delay: HOUR_MS, deduplication: { id: 'trial' } })
  await queue.addBulk(
    Array.from({ length: 1_200 }, (_, n) => ({ name: 'many', data: { n }, opts: { priority: n % 3 } })),
  )
  // BullMQ 5.7 has neither.
  await queue.upsertJobScheduler?.(
    'digest',
    { pattern: '0 8 * * *', tz: 'Europe/Berlin', startDate: Date.now() + 100 * HOUR_MS },
    { data: { all: true }, opts: { attempts: 3 } },
  )
  await queue.setGlobalRateLimit?.(5_000, 1_000)
  return queue
}

async function contentsOf(queue: any): Promise<unknown> {
  const lists = await Promise.all(STATES.map(state => queue.getJobs([state], 0, -1, true)))
  const jobs = lists.map(list =>
    list.map(
      ({
        id,
        name,
        data,
        opts,
        priority,
        timestamp,
        attemptsMade,
        progress,
        failedReason,
        stacktrace,
        finishedOn,
        repeatJobKey,
      }: any) =>
        JSON.parse(
          JSON.stringify({
            id,
            name,
            data,
            opts,
            priority,
            timestamp,
            attemptsMade,
            progress,
            failedReason,
            stacktrace,
            finishedOn,
            repeatJobKey,
          }),
        ),
    ),
  )
  const due = await Promise.all(
    [0.5, 2, 9, 13].map(hours => queue.getDelayedCount(Math.floor(Date.now() + hours * HOUR_MS))),
  )
  return [
    jobs,
    due,
    await queue.getJobLogs('2'),
    await queue.getJobSchedulers(),
    await queue.getDeduplicationJobId('trial'),
    await queue.getGlobalRateLimit(),
  ]
}

test("the manual's script copies each job as it is, with its time, and deletes nothing", async () => {
  const from = await withPast('emails')
  const before = await contentsOf(from)
  const backend = dmqBackend(optionsIn({ DMQ_URL: scene.cluster.restUrl }))
  const names = {
    // As dmq-bullmq/register would, which this process cannot load.
    Queue: class extends bullmq.Queue {
      constructor(name: string, options = {}, own = backend) {
        super(name, options, own)
      }
    },
    createRedisBackend: bullmq.createRedisBackend,
    moveFromRedis,
    console: { log() {} },
  }
  const script = moveScript(redis).replace(/^ *import .*$/gm, '')
  await (async () => {}).constructor(...Object.keys(names), script)(...Object.values(names))

  const to = present!.queue('emails')
  assert.deepEqual(
    [await contentsOf(to), await contentsOf(from), await to.isPaused()],
    [before, before, false],
  )
  assert.ok(Number((await to.add('new', {})).id) > 1_203)
  assert.match(
    (await failureOf((await to.getDelayed()).at(-1).remove())).message,
    /belongs to a job scheduler/,
  )
})

test('a queue that was created by hand takes each job as it is too, and runs those that wait', async () => {
  await scene.cluster.createQueue('by-hand', { attempts: 100 })
  const [from, to] = [await withPast('by-hand'), present!.queue('by-hand')]
  await from.pause()
  await moveFromRedis({ from, to })
  assert.deepEqual(await contentsOf(to), await contentsOf(from))
  present!.worker(to.name, async () => {}, { concurrency: 20 })
  await until('all have run', async () => (await to.getCompletedCount()) === 1_200)
})

test('it refuses a queue that is not paused, has an active job, or gets new ones', async () => {
  const [from, to] = [old!.queue('busy'), present!.queue('busy')]
  await from.add('a', {})
  const job = await old!.worker('busy', null).getNextJob('a')
  assert.match((await failureOf(moveFromRedis({ from, to }))).message, /not paused/)
  await from.pause()
  assert.match((await failureOf(moveFromRedis({ from, to }))).message, /1 jobs of busy are active/)
  assert.match(
    (await failureOf(moveFromRedis({ from: to, to: from }))).message,
    /a Queue on Redis, and a Queue on DMQ/,
  )
  assert.match(
    (await failureOf(moveFromRedis({ from: release('bullmq-5').queue('busy'), to }))).message,
    /from is a Queue of BullMQ 5. Make it with BullMQ 6/,
  )
  await assert.rejects(moveFromRedis({ from, to, dryrun: true } as never), /has no option 'dryrun'/)
  await job.moveToCompleted(1, 'a', false)
  await moveFromRedis({ from, to })
  await from.add('late', {})
  assert.match((await failureOf(moveFromRedis({ from, to }))).message, /jobs were added in Redis since/)
})

test('after a crash at any write it is run again, and each job runs once, also beside jobs with the same ids', async t => {
  const from = await withPast('crashing')
  await from.pause()
  const to = present!.queue('crashing')
  await to.add('early', { n: 'early' }, { delay: 1 })
  await to.add('early', { n: 'early too' })
  const ran: unknown[] = []
  present!.worker('crashing', async ({ data }: any) => void ran.push(data.n), {
    concurrency: 20,
    removeOnComplete: { count: 0 },
  })
  await until('the early ones have run', async () => ran.length === 2 && (await to.count()) === 0)
  await to.add('stays', {}, { delay: HOUR_MS })

  let writesLeft = 0
  beforeWrites(t, to, () => assert.ok(writesLeft-- > 0, 'crash'))
  for (let allowed = 0, isDone = false; !isDone; allowed++) {
    writesLeft = allowed
    isDone = await moveFromRedis({ from, to }).then(
      Boolean,
      error =>
        assert.match(error.message, /^crash($|\n.*do not resume it, but call moveFromRedis again$)/) ?? false,
    )
  }
  await until(
    'all have run',
    async () => (await to.getJobCountByTypes('waiting', 'prioritized', 'active')) === 0,
  )
  assert.deepEqual(await moveFromRedis({ from, to }), {
    waiting: 400,
    prioritized: 800,
    delayed: 4,
    failed: 1,
    schedulers: 1,
  })
  assert.deepEqual([ran.length, new Set(ran).size, await to.count()], [1_202, 1_202, 5])
  assert.deepEqual([(await to.getJob('3')).name, (await to.getJob('redis-3')).name], ['stays', 'postponed'])
})

const NONE = { waiting: 0, prioritized: 0, delayed: 0, failed: 0, schedulers: 0 }
const YEARLY = { pattern: '0 3 1 7 *' }

async function namesIn(queue: any, states = STATES): Promise<string[]> {
  return (await queue.getJobs(states, 0, -1, true)).map(({ name }: any) => name).sort()
}

for (const version of ['bullmq-5-old', 'bullmq-5', 'bullmq-oldest', 'bullmq'] as const) {
  test(`${version}: each job that it has stored arrives as it was, also from a queue that it has paused`, async () => {
    const name = `stored-${version}`
    const own = await withPast(name, release(version))
    const from = release(version === 'bullmq-oldest' ? version : 'bullmq').queue(name)
    const before = await contentsOf(old!.queue(name))
    await own.pause()
    const to = present!.queue(name)
    const schedulers = Number(version !== 'bullmq-5-old')
    const found = { waiting: 400, prioritized: 800, delayed: 3 + schedulers, failed: 1, schedulers }
    assert.deepEqual(await moveFromRedis({ from, to }), found)
    assert.deepEqual(await contentsOf(to), before)
  })

  test(`${version}: beside its live worker, jobs that fall due after the pause are moved, and each job runs once`, async () => {
    const name = `live-${version}`
    const [app, from, to] = [release(version), old!.queue(name), present!.queue(name)]
    const ran: string[] = []
    const paused = Promise.withResolvers<void>()
    app.worker(name, async (job: any) => {
      ran.push(`old ${job.name}`)
      await paused.promise
    })
    present!.worker(name, async (job: any) => void ran.push(job.name))
    const producer = app.queue(name)
    await producer.add('slow', {})
    await until('the old worker is busy', async () => ran.length === 1)
    await producer.add('waits', {})
    await producer.add('due', {}, { timestamp: Date.now() - HOUR_MS, delay: 1 })
    await producer.add('urgent', {}, { timestamp: Date.now() - HOUR_MS, delay: 1, priority: 1 })
    await from.pause()
    await producer.add('late', {})
    paused.resolve()
    await until(
      'the old worker has made them due',
      async () => (await from.getJobCountByTypes('active', 'delayed')) === 0,
    )

    assert.deepEqual(await moveFromRedis({ from, to }), { ...NONE, waiting: 3, prioritized: 1 })
    await until('all have run', async () => (await to.getCompletedCount()) === 4)
    assert.deepEqual(ran, ['old slow', 'waits', 'late', 'due', 'urgent'])
  })
}

test('a scheduler of BullMQ 5 goes on running in DMQ, with its data, and one that has ended is kept', async () => {
  const app = release('bullmq-5')
  const [own, from, to] = [app.queue('ticks'), old!.queue('ticks'), present!.queue('ticks')]
  await own.upsertJobScheduler('once', { every: HOUR_MS, limit: 1 })
  await (await app.worker('ticks', null).getNextJob('a')).moveToCompleted(1, 'a', false)
  await own.upsertJobScheduler('often', { every: 50, limit: 3 }, { data: { n: 7 } })
  await own.pause()
  await moveFromRedis({ from, to })
  assert.deepEqual(await to.getJobSchedulers(), await from.getJobSchedulers())
  const ran: unknown[] = []
  present!.worker('ticks', async ({ data }: any) => void ran.push(data))
  await until('it has run three times', async () => ran.length === 3)
  assert.deepEqual(ran, [{ n: 7 }, { n: 7 }, { n: 7 }])
})

for (const version of ['bullmq-5-old', 'bullmq-5'] as const)
  test(`${version}: repeatable jobs are refused by name, with calls that replace and remove them`, async () => {
    const name = `repeatable-${version}`
    const [own, from, to] = [release(version).queue(name), old!.queue(name), present!.queue(name)]
    await own.add('renew', { plan: 1 }, { repeat: { ...YEARLY, tz: 'Europe/Berlin' } })
    await own.add('poll:all', {}, { repeat: { every: 300 * 24 * HOUR_MS }, jobId: 'poller' })
    await own.pause()
    const { refused }: any = await failureOf(moveFromRedis({ from, to }))
    const advice = refused
      .map(({ kind, id, reason }: any) => [
        kind,
        id,
        .../call (.*), and remove it with: (.*)$/.exec(reason)!.slice(1),
      ])
      .sort()
    assert.deepEqual(
      advice.map((one: string[]) => one.slice(0, 3)),
      [
        [
          'repeatable job',
          'poll:all',
          "queue.upsertJobScheduler('poller', { every: 25920000000 }, { name: 'poll:all', data, opts })",
        ],
        [
          'repeatable job',
          'renew',
          "queue.upsertJobScheduler('renew', { pattern: '0 3 1 7 *', tz: 'Europe/Berlin' }, { name: 'renew', data, opts })",
        ],
      ],
    )
    for (const [, , call, removal] of advice)
      await (async () => {}).constructor(
        'queue',
        'from',
        'data',
        'opts',
        `await ${call}; ${removal}`,
      )(to, from, {}, {})
    assert.deepEqual(await moveFromRedis({ from, to }), NONE)
    assert.deepEqual(await namesIn(to), ['poll:all', 'renew'])
  })

test('it names each job that DMQ cannot take, in a dry run too, and neither pauses nor changes the target', async t => {
  const [from, to] = [old!.queue('unfit'), present!.queue('unfit')]
  await from.add('fits', { text: 'x'.repeat(900_000) })
  await from.add('large', { text: 'x'.repeat(2_000_000) }, { jobId: 'large' })
  await from.add('wide', { text: 'é'.repeat(600_000) }, { jobId: 'wide' })
  await from.add('huge', { text: 'x'.repeat(30_000_000) }, { jobId: 'huge' })
  await from.add('far', {}, { jobId: 'far', delay: 400 * 24 * HOUR_MS })
  const flow = (id: string) => ({
    name: id,
    queueName: 'unfit',
    opts: { jobId: id },
    children: [{ name: 'child', queueName: `child-of-${id}` }],
  })
  await old!.flows().addBulk([flow('parent'), flow('freed')])
  await (await old!.worker('child-of-freed', null).getNextJob('a')).moveToCompleted(1, 'a', false)
  await from.setGlobalConcurrency(20_000)
  const pause = t.mock.method(to, 'pause')

  const dry = await failureOf(moveFromRedis({ from, to, dryRun: true }))
  await from.pause()
  const { message, refused }: any = await failureOf(moveFromRedis({ from, to }))
  const ids = ['concurrency', 'far', 'freed', 'huge', 'large', 'parent', 'wide']
  assert.deepEqual(refused.map(({ id }: any) => id).sort(), ids)
  for (const line of [
    /- the job large: .*max\.message\.bytes/,
    /- the job far: .*over a year/,
    /- the job freed: .*it has children/,
    /- the limit concurrency: it is 20000, and DMQ's limit is 10000/,
  ])
    for (const text of [message, dry.message]) assert.match(text, line)
  assert.deepEqual([pause.mock.callCount(), await namesIn(to), (await to.add('first', {})).id], [0, [], '1'])
})

test('a dry run counts a running queue as the move does, and changes nothing', async () => {
  const [from, to] = [await withPast('dry'), present!.queue('dry')]
  await to.add('new', {}, { jobId: 'trial-7' })
  const before = await contentsOf(to)
  const dry = await moveFromRedis({ from, to, dryRun: true })
  assert.deepEqual([await contentsOf(to), await to.isPaused(), await from.isPaused()], [before, false, false])
  await from.pause()
  assert.deepEqual(
    [dry, dry.superseded],
    [await moveFromRedis({ from, to }), { jobs: 1, schedulers: 0, limits: 0 }],
  )
})

test('a job whose log does not fit beside its data keeps the newest lines that do', async () => {
  const [from, to] = [old!.queue('logged'), present!.queue('logged')]
  const job = await from.add('big', { text: 'x'.repeat(950_000) })
  for (let n = 0; n < 100; n++) await job.log(`${n} ${'x'.repeat(2_000)}`)
  await from.pause()
  await moveFromRedis({ from, to })
  const { logs } = await to.getJobLogs('1')
  assert.ok(logs.length > 0 && logs.length < 100, `${logs.length} lines`)
  assert.deepEqual(logs, (await from.getJobLogs('1')).logs.slice(-logs.length))
})

test('a job that has stalled too often is failed, as the next worker on Redis would have done', async () => {
  const [from, to] = [old!.queue('stalling'), present!.queue('stalling')]
  await from.add('stalls', {})
  await (await from.getBackend().client).hset(from.toKey('1'), {
    defa: 'job stalled more than allowable limit',
  })
  await from.pause()
  await moveFromRedis({ from, to })
  assert.deepEqual(
    (await to.getFailed()).map((job: any) => job.failedReason),
    ['job stalled more than allowable limit'],
  )
})

for (const version of ['bullmq', 'bullmq-oldest'] as const)
  test(`${version}: the job that keepLastIfActive holds for a retrying one is moved with it, and taken back with it`, async t => {
    const [app, name] = [release(version), `successor of ${version}`]
    const [from, to] = [app.queue(name), present!.queue(name)]
    const opts = { attempts: 2, keepLogs: 3, deduplication: { id: 'sync', keepLastIfActive: true } }
    await from.add('first', { n: 1 }, opts)
    const first = await app.worker(name, null).getNextJob('a')
    await from.add('last', { n: 2 }, opts)
    await first.moveToFailed(new Error('down'), 'a')
    await from.pause()

    atJob(t, to, '1', () => from.resume())
    assert.match((await failureOf(moveFromRedis({ from, to }))).message, /is not paused in Redis/)
    assert.equal(await to.getBackend()[Symbol.for('dmq.bullmq.link')].note('successor sync'), null)

    await from.pause()
    await moveFromRedis({ from, to })
    const worker = present!.worker(name, null)
    const retried: any = await until('the first job', () => worker.getNextJob('b', { block: false }))
    await retried.moveToCompleted('done', 'b', false)
    assert.deepEqual(
      (await to.getWaiting()).map((job: any) => [job.name, job.data, job.opts.keepLogs, job.deduplicationId]),
      [['last', { n: 2 }, 3, 'sync']],
    )
  })

test('what the new release has declared wins: schedulers, limits, chosen ids, deduplication keys and a pause', async t => {
  const [from, to] = [old!.queue('both'), present!.queue('both')]
  for (const [queue, n] of [
    [from, 1],
    [to, 2],
  ] as const) {
    await queue.upsertJobScheduler('digest', { pattern: `0 ${n} 1 7 *` }, { name: `digest ${n}` })
    await queue.upsertJobScheduler(
      'daily',
      { every: 24 * HOUR_MS, startDate: Date.now() + n * HOUR_MS },
      { name: `daily ${n}` },
    )
    await queue.upsertJobScheduler(`only ${n}`, YEARLY)
    await queue.add(`chosen ${n}`, {}, { jobId: 'order-7' })
    await queue.add(`deduplicated ${n}`, {}, { deduplication: { id: 'sync' } })
    await queue.add(`counted ${n}`, {})
    await queue.setGlobalConcurrency(n)
    await queue.setGlobalRateLimit(n, 1_000)
    await queue.pause()
  }
  await from.add('raced 1', {}, { jobId: 'order-8' })
  atJob(t, to, 'order-8', () => to.add('raced 2', {}, { jobId: 'order-8' }))
  const declared = async () => [
    await to.getJobScheduler('digest'),
    await to.getJobScheduler('daily'),
    await to.getDeduplicationJobId('sync'),
    await to.getMeta(),
  ]
  const before = await declared()

  assert.deepEqual(await moveFromRedis({ from, to }), {
    ...NONE,
    waiting: 4,
    delayed: 3,
    schedulers: 3,
    superseded: { jobs: 5, schedulers: 2, limits: 2 },
  })
  assert.deepEqual([await declared(), await to.isPaused()], [before, true])
  assert.deepEqual(await namesIn(to), [
    'chosen 2',
    'counted 1',
    'counted 2',
    'daily 2',
    'deduplicated 2',
    'digest 2',
    'only 1',
    'only 2',
    'raced 2',
  ])
})

test('a chosen id that has run in DMQ does not run again, also if its job goes during the move', async t => {
  const [from, to] = [old!.queue('ran'), present!.queue('ran')]
  for (const queue of [from, to]) for (const jobId of ['kept', 'goes']) await queue.add(jobId, {}, { jobId })
  const worker = present!.worker('ran', null)
  for (const _ of [1, 2]) await (await worker.getNextJob('a')).moveToCompleted(1, 'a', false)
  await from.pause()
  beforeWrites(t, to, () => to.remove('goes'))
  assert.equal((await moveFromRedis({ from, to })).superseded?.jobs, 2)
  assert.deepEqual(await namesIn(to), [])
})

for (const [what, change, message] of [
  ['gets a job', (from: any) => from.add('late', {}), /jobs were added to .* during the move/],
  [
    'loses a job',
    (from: any) => from.remove('3'),
    /it has 1206 jobs and 2 job schedulers there, and the move has counted 1207 and 2/,
  ],
  [
    'has a job retried',
    (from: any) => from.retryJobs(),
    /the job 2 is waiting there, and was not copied as such/,
  ],
  ['is resumed', (from: any) => from.resume(), /is not paused in Redis/],
] as const)
  test(`if the queue in Redis ${what} during the move, the target is put back as it was, and a later move copies all`, async t => {
    const name = `changing ${what}`
    const [from, to] = [await withPast(name), present!.queue(name)]
    await from.add('throttled', {}, { deduplication: { id: 'hourly', ttl: HOUR_MS } })
    await from.upsertJobScheduler('yearly', YEARLY)
    await from.pause()
    await to.add('own', {})
    await to.upsertJobScheduler('own', YEARLY)
    const state = async () => [
      await contentsOf(to),
      await to.getDeduplicationJobId('hourly'),
      await to.isPaused(),
    ]
    const before = await state()
    atJob(t, to, '1203', () => change(from))
    assert.match((await failureOf(moveFromRedis({ from, to }))).message, message)
    assert.deepEqual(await state(), before)

    await from.pause()
    assert.equal((await moveFromRedis({ from, to })).superseded, undefined)
    assert.deepEqual(await namesIn(to), [...(await namesIn(from)), 'own', 'own'].sort())
    assert.equal(await to.isPaused(), false)
  })

test('of two calls at once the later one finishes, and the earlier one takes nothing back', async t => {
  const [from, to] = [await withPast('twice'), present!.queue('twice')]
  await from.pause()
  atJob(t, to, '1203', () => moveFromRedis({ from, to }))
  assert.match(
    (await failureOf(moveFromRedis({ from, to }))).message,
    /another call of moveFromRedis has taken over .* finish$/,
  )
  assert.deepEqual([await contentsOf(to), await to.isPaused()], [await contentsOf(from), false])
})
