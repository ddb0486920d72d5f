// moveFromRedis, on a queue that has a past.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { root } from '../../harness/program.ts'
import { peerClient } from '../../harness/queue-peers.ts'
import { type Redis, startRedis } from '../../harness/redis.ts'
import { until } from '../../harness/until.ts'
import { dmqBackend, moveFromRedis } from '../../src/clients/bullmq-backend/index.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from '../queue-client/scene.ts'
import { Application } from './application.ts'

const STATES = ['waiting', 'prioritized', 'delayed', 'failed']
const bullmq = peerClient('bullmq')
const folder = mkdtempSync(join(tmpdir(), 'dmq-move-'))
let scene: Scene
let redis: Redis
let [old, present]: Application[] = []
before(async () => {
  ;[scene, redis] = await Promise.all([Scene.start(), startRedis(folder, { syncs: false })])
  old = new Application(bullmq, undefined, { connection: redis.connection })
  present = new Application(bullmq, dmqBackend({ urls: scene.cluster.urls, timeoutMs: PATIENTLY.withinMs }))
})
afterEach(() => Promise.all([old!.close(), present!.close()]))
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

async function withPast(name: string): Promise<any> {
  const queue = old!.queue(name)
  const yesterday = Date.now() - 24 * HOUR_MS
  const worker = old!.worker(name, null)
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
  await queue.upsertJobScheduler(
    'digest',
    { pattern: '0 8 * * *', tz: 'Europe/Berlin', startDate: Date.now() + 100 * HOUR_MS },
    { data: { all: true }, opts: { attempts: 3 } },
  )
  await queue.setGlobalRateLimit(5_000, 1_000)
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
  const page = readFileSync(join(root, 'docs/using/from-bullmq.md'), 'utf8')
  const script = /## Moving a running application.*?```js\n(.*?)```/s
    .exec(page)![1]!
    .replace(/^ *import .*$/gm, '')
  const names = {
    Queue: bullmq.Queue,
    createRedisBackend: bullmq.createRedisBackend,
    dmqBackend,
    moveFromRedis,
    connection: redis.connection,
    process: { env: { DMQ_URL: scene.cluster.restUrl } },
    console: { log() {} },
  }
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
  await job.moveToCompleted(1, 'a', false)
  await moveFromRedis({ from, to })
  await from.add('late', {})
  assert.match((await failureOf(moveFromRedis({ from, to }))).message, /jobs were added in Redis since/)
})

test('after a crash at any write it is run again, and each job runs once, also beside jobs with the same ids', async () => {
  const from = await withPast('crashing')
  await from.pause()
  const to = present!.queue('crashing')
  await to.add('early', { n: 'early' }, { delay: 1 })
  await to.add('early', { n: 'early too' })
  const { calls } = to.getBackend()[Symbol.for('dmq.bullmq.link')]
  const change = calls.change
  const ran: unknown[] = []
  present!.worker('crashing', async ({ data }: any) => void ran.push(data.n), {
    concurrency: 20,
    removeOnComplete: { count: 0 },
  })
  await until('the early ones have run', async () => ran.length === 2 && (await to.count()) === 0)
  await to.add('stays', {}, { delay: HOUR_MS })

  for (let allowed = 1, isDone = false; !isDone; allowed = Math.ceil(allowed * 1.7)) {
    let writes = 0
    calls.change = (one: unknown) =>
      ++writes > allowed ? Promise.reject(new Error('crash')) : change.call(calls, one)
    isDone = await moveFromRedis({ from, to }).then(
      Boolean,
      error => assert.equal(error.message, 'crash') ?? false,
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
