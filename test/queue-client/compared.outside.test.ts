// The same steps in DMQ and in BullMQ.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, test } from 'node:test'
import { Reject, Retry } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { peerClient } from '../harness/queue-peers.ts'
import { type Redis, startRedis } from '../harness/redis.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QUIETLY, Scene } from './scene.ts'

const folder = mkdtempSync(join(tmpdir(), 'dmq-bullmq-'))
const bull = peerClient('bullmq')
const closings: (() => Promise<unknown>)[] = []
let scene: Scene
let redis: Redis
let queues = 0
before(async () => {
  scene = await Scene.start()
  redis = await startRedis(folder)
})
afterEach(async () => {
  for (const close of closings.splice(0).reverse()) await close()
  await scene.clear()
})
after(async () => {
  await scene?.[Symbol.asyncDispose]()
  await redis?.server.end('SIGKILL')
  rmSync(folder, { recursive: true })
})

type Settings = { attempts?: number; maxRunning?: number; perHour?: number }
/** A handler ends its job by returning one of these. */
type Handler = (value: any, attempt: number) => unknown | 'fail' | 'reject' | 'hold'
type Options = { id: string; unique?: 'untilDone' | 'hour'; delayMs?: number }
type System = Awaited<ReturnType<typeof ours>>

async function ours({ attempts = 1, maxRunning, perHour }: Settings) {
  const rate = perHour === undefined ? {} : { rate: `${perHour}/1h`, burst: perHour }
  const settings = {
    partitions: 1,
    attempts,
    maxRunning,
    backoff: 'fixed',
    backoffMs: HOUR_MS,
    ...rate,
  } as const
  const queue = await scene.connect().createQueue(`same-${queues++}`, settings)
  return {
    send: (value: unknown, { unique, ...options }: Options): Promise<unknown> =>
      queue.send(value, { ...options, unique: unique === 'hour' ? '1h' : unique }),
    work(handle: Handler, concurrency = 1): void {
      queue.work(
        async ({ value, attempt }) => {
          const outcome = await handle(value, attempt)
          if (outcome === 'hold')
            throw new Retry('429', { delayMs: HOUR_MS, counts: false, holdsQueue: true })
          if (outcome === 'fail') throw new Error('no')
          if (outcome === 'reject') throw new Reject('no')
        },
        { concurrency, ...QUIETLY },
      )
    },
    stateOf: async (id: string): Promise<string> =>
      ((await queue.job(id))?.phase ?? 'done').replace('completed', 'done'),
    retry: (id: string) => queue.retry(id),
    remove: (id: string) => queue.remove(id),
    isLimited: async (): Promise<boolean> =>
      (await ask('GET', `${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}`)).body.limitedBy !=
      null,
  }
}

/** Its ids of jobs deduplicate too, so each send gets another, and `id` names the last that was stored. */
async function theirs({ attempts = 1, maxRunning, perHour }: Settings): Promise<System> {
  const { connection } = redis
  const defaultJobOptions = { attempts, backoff: HOUR_MS, removeOnComplete: true }
  const queue = new bull.Queue(`same-${queues++}`, { connection, defaultJobOptions })
  closings.push(() => queue.close())
  if (maxRunning !== undefined) await queue.setGlobalConcurrency(maxRunning)
  if (perHour !== undefined) await queue.setGlobalRateLimit(perHour, HOUR_MS)
  const ids = new Map<string, string>()
  const jobOf = (id: string) => queue.getJob(ids.get(id))
  const succeeds = (change: Promise<unknown>) =>
    change.then(
      () => true,
      () => false,
    )
  return {
    async send(value, { id, unique, delayMs }) {
      const deduplication = unique && { id, ...(unique === 'hour' ? { ttl: HOUR_MS } : {}) }
      ids.set(id, (await queue.add('job', value, { delay: delayMs, deduplication })).id)
    },
    work(handle, concurrency = 1) {
      const run = async ({ data, attemptsMade }: any) => {
        const outcome = await handle(data, attemptsMade + 1)
        if (outcome === 'hold') throw await queue.rateLimit(HOUR_MS).then(() => bull.Worker.RateLimitError())
        if (outcome === 'fail') throw new Error('no')
        if (outcome === 'reject') throw new bull.UnrecoverableError('no')
      }
      const limiter = perHour === undefined ? { max: 1_000_000, duration: 1_000 } : undefined
      const worker = new bull.Worker(queue.name, run, { connection, concurrency, limiter })
      closings.push(() => worker.close(true))
    },
    async stateOf(id) {
      const job = await jobOf(id)
      const delayed = job?.attemptsMade > 0 ? 'retrying' : 'scheduled'
      const states: Record<string, string> = {
        waiting: 'available',
        active: 'running',
        failed: 'dead',
        delayed,
      }
      return states[await job?.getState()] ?? 'done'
    },
    async retry(id) {
      const job = await jobOf(id)
      return succeeds((await job.isDelayed()) ? job.promote() : job.retry())
    },
    remove: async id => (await jobOf(id)) !== undefined && succeeds((await jobOf(id)).remove()),
    isLimited: async () => (await queue.isMaxed()) || (await queue.getRateLimitTtl(perHour ?? 1_000_000)) > 0,
  }
}

const isIn = (system: System, id: string, state: string) =>
  until(`${id} is ${state}`, async () => (await system.stateOf(id)) === state)

/** Resolves with a list of what runs. Each value says how its job ends. */
function runAll(system: System): string[] {
  const runs: string[] = []
  system.work((value, attempt) => runs.push(`${value} ${attempt}`) && value)
  return runs
}

/** Jobs run in their order, so all before this one have had their turn when it has run. */
async function lastJob(system: System, runs: string[]): Promise<string[]> {
  await system.send('last', { id: 'last', unique: 'hour' })
  await until('the last job', async () => runs.includes('last 1'))
  return runs.filter(run => run !== 'last 1')
}

function compare(
  name: string,
  settings: Settings,
  steps: (system: System) => Promise<unknown>,
  dmq: unknown,
  bullMq = dmq,
) {
  test(name, async () => {
    assert.deepEqual(await steps(await theirs(settings)), bullMq, 'BullMQ')
    assert.deepEqual(await steps(await ours(settings)), dmq, 'DMQ')
  })
}

describe('unique jobs', () => {
  for (const [unique, end, expected] of [
    ['hour', 'ok', ['ok 1']],
    ['untilDone', 'ok', ['ok 1', 'third 1']],
    ['untilDone', 'reject', ['reject 1', 'third 1']],
    ['untilDone', 'fail', ['fail 1']],
  ] as const)
    compare(
      `${unique}: a second send is dropped, and a third comes after the outcome "${end}"`,
      { attempts: 2 },
      async system => {
        for (const value of [end, 'second']) await system.send(value, { id: 'a', unique })
        const runs = runAll(system)
        await until('a run', async () => runs.length > 0)
        await isIn(system, 'a', { ok: 'done', reject: 'dead', fail: 'retrying' }[end])
        await system.send('third', { id: 'a', unique })
        return lastJob(system, runs)
      },
      expected,
    )

  compare(
    'the removal of a delayed job frees its id',
    {},
    async system => {
      await system.send('first', { id: 'a', unique: 'hour', delayMs: HOUR_MS })
      await system.remove('a')
      await system.send('second', { id: 'a', unique: 'hour' })
      return lastJob(system, runAll(system))
    },
    ['second 1'],
  )
})

describe('one job', () => {
  compare(
    'a retry ends a delay and a backoff, and does nothing to an available job',
    { attempts: 3 },
    async system => {
      await system.send('fail', { id: 'a' })
      await system.send('later', { id: 'b', delayMs: HOUR_MS })
      await isIn(system, 'a', 'available')
      const results = [await system.retry('a')]
      const runs = runAll(system)
      await isIn(system, 'a', 'retrying')
      results.push(await system.retry('a'), await system.retry('b'))
      await until('three runs', async () => runs.length === 3)
      return [results, runs]
    },
    [
      [false, true, true],
      ['fail 1', 'fail 2', 'later 1'],
    ],
  )

  // As after a redrive. With its old count, a job whose cause was fixed would die of the next passing failure.
  compare(
    'differs: a dead job that is retried has all its attempts again',
    { attempts: 3 },
    async system => {
      await system.send('reject', { id: 'a' })
      const runs = runAll(system)
      await isIn(system, 'a', 'dead')
      await system.retry('a')
      await until('two runs', async () => runs.length === 2)
      return runs
    },
    ['reject 1', 'reject 1'],
    ['reject 1', 'reject 2'],
  )

  compare(
    'an available, a delayed and a dead job are removed, each once',
    {},
    async system => {
      await system.send('reject', { id: 'dead' })
      await system.send('removed', { id: 'available' })
      await system.send('removed', { id: 'scheduled', delayMs: HOUR_MS })
      const results = []
      const removeTwice = async (id: string) => {
        await isIn(system, id, id)
        return [await system.remove(id), await system.remove(id)]
      }
      results.push(await removeTwice('available'), await removeTwice('scheduled'))
      const runs = runAll(system)
      results.push(await removeTwice('dead'))
      return [results, await lastJob(system, runs)]
    },
    [Array(3).fill([true, false]), ['reject 1']],
  )

  // The job that someone on call must be rid of is often the one that hangs.
  compare(
    'differs: a running job can be removed',
    {},
    async system => {
      const end = Promise.withResolvers<void>()
      await system.send(1, { id: 'a' })
      system.work(() => end.promise)
      await isIn(system, 'a', 'running')
      return system.remove('a').finally(end.resolve)
    },
    true,
    false,
  )
})

describe('limits', () => {
  const statesUnder =
    (handle: (end: Promise<void>) => unknown, concurrency: number, expected: string[]) =>
    async (system: System) => {
      const [ids, end] = [['a', 'b', 'c', 'd'], Promise.withResolvers<void>()]
      for (const id of ids) await system.send(id, { id })
      for (const id of ids) await isIn(system, id, 'available')
      let runs = 0
      for (let i = 0; i < Math.min(2, concurrency); i++)
        system.work(() => ++runs && handle(end.promise), concurrency)
      const states = () => Promise.all(ids.map(system.stateOf))
      await until(
        'the limit',
        async () => (await system.isLimited()) && `${await states()}` === `${expected}`,
      )
      const counted = runs
      end.resolve()
      return counted
    }
  const two = ['available', 'available']
  compare(
    'two workers share a number of running jobs',
    { maxRunning: 2 },
    statesUnder(end => end, 4, ['running', 'running', ...two]),
    2,
  )
  compare(
    'two workers share a rate, with a burst of the whole period',
    { perHour: 2 },
    statesUnder(() => {}, 4, ['done', 'done', ...two]),
    2,
  )
  // The job waits for the end of the hold in both. DMQ shows that as its backoff.
  test('a handler holds the queue, and its job is not dead of that', async () => {
    assert.equal(await statesUnder(() => 'hold', 1, [...two, ...two])(await theirs({})), 1)
    assert.equal(await statesUnder(() => 'hold', 1, ['retrying', 'available', ...two])(await ours({})), 1)
  })
})
