// Batches of jobs, and the watch of one job.

import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import { Reject, Retry, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import type { QueueOptions } from '../../src/testing/index.ts'
import { until } from '../harness/until.ts'
import { failureOf, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (options?: QueueOptions) =>
  scene.connect().queue<number>(await scene.newQueue(options))
const jobsOf = (length: number) => Array.from({ length }, (_, value) => ({ value, id: `${value}` }))

describe('workBatch', () => {
  test('waits for a full batch, and gives back what waits when it stops', async () => {
    const queue = await newQueue()
    const batches: number[][] = []
    const worker = queue.workBatch(jobs => batches.push(jobs.map(({ value }) => value)), {
      size: 3,
      wait: '1h',
    })
    for (const { value } of jobsOf(7)) await queue.send(value)
    await until(
      'two have run, and one job waits',
      async () => batches.length === 2 && (await queue.counts()).running === 1,
    )
    await worker.stop()
    assert.deepEqual(batches, [
      [0, 1, 2],
      [3, 4, 5],
    ])
    queue.workBatch(jobs => batches.push(jobs.map(({ attempt }) => attempt)), { size: 3, wait: 20 })
    await scene.cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(batches[2], [1])
  })

  test('a step whose result cannot be stored kills only its own job, and costs the others no attempt', async () => {
    const queue = await newQueue({ attempts: 1 })
    await queue.sendMany(jobsOf(3))
    queue.workBatch(
      async jobs => {
        for (const job of jobs)
          await job.step('load', () => (job.value === 1 ? 'x'.repeat(2 ** 21) : 'small'))
      },
      { size: 3, wait: 20, ...QUIETLY },
    )
    await scene.cluster.drained(queue.name, PATIENTLY)
    const phases = await Promise.all(['0', '1', '2'].map(async id => (await queue.job(id))!.phase))
    assert.deepEqual(phases, ['completed', 'dead', 'completed'])
  })

  test("one job's Retry resets no steps of the others, and a WaitFor for all is refused", async () => {
    const queue = await newQueue({ backoff: 'off', attempts: 2 })
    await queue.sendMany(jobsOf(2))
    const charged: number[] = []
    queue.workBatch(
      async jobs => {
        for (const job of jobs) await job.step('charge', () => charged.push(job.value))
        for (const job of jobs.filter(({ value, attempt }) => value === 1 && attempt === 1))
          await job.step('check', () => Promise.reject(new Retry('anew', { resetsSteps: true })))
        throw new WaitFor([{ id: 'child', value: 9 }])
      },
      { size: 2, wait: 20, ...QUIETLY },
    )
    await scene.cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(charged, [0, 1, 1])
    assert.match((await queue.job('0'))!.reason!, /Give it to one, with job.fail/)
  })

  test('decides single jobs, and fails the others with what it throws', async () => {
    const queue = scene.connect().queue<number>(await scene.newQueue({ attempts: 1 }), {
      parse: async value => (value === 3 ? assert.fail('odd value') : (value as number)),
    })
    await queue.sendMany(jobsOf(4))
    queue.workBatch(
      jobs => {
        assert.equal(jobs.length, 3)
        jobs[0]!.succeed('fine')
        jobs[1]!.fail(new Reject('alone'))
        throw new Error('the rest')
      },
      { size: 4, wait: '1h', ...QUIETLY },
    )
    const outcomes = await Promise.all(
      jobsOf(4).map(({ id }) => queue.result(id).catch(({ message }) => message)),
    )
    for (const [i, text] of ['fine', 'alone', 'the rest', 'odd value'].entries())
      assert.match(String(outcomes[i]), new RegExp(text))
  })

  for (const [end, options] of [
    ['its time is over', { timeoutMs: 200 }],
    ['its worker stops', {}],
  ] as const)
    test(`keeps the outcomes of single jobs when ${end}`, async () => {
      const queue = await newQueue()
      await queue.sendMany(jobsOf(3))
      const begun = Promise.withResolvers<void>()
      const worker = queue.workBatch(
        ([first, second, third]) => {
          first!.succeed('fine')
          second!.fail(new Reject('alone'))
          begun.resolve()
          return untilAborted(third!.signal)
        },
        { size: 3, wait: '1h', ...options, ...QUIETLY },
      )
      await begun.promise
      if (!('timeoutMs' in options)) await worker.stop({ graceMs: 0 })
      assert.equal(await queue.result('0'), 'fine')
      assert.match((await failureOf(queue.result('1'))).message, /alone/)
    })

  test('keeps the order by key, the limit of running jobs and its concurrency', async () => {
    const queue = await newQueue({ order: 'key', maxRunning: 6 })
    await queue.sendMany(jobsOf(80).map(job => ({ ...job, key: `${job.value % 8}` })))
    const ran: number[] = []
    const running = new Set<{ key: string | null }[]>()
    queue.workBatch(
      async jobs => {
        running.add(jobs)
        const keys = [...running].flat().map(({ key }) => key)
        assert.ok(
          jobs.length <= 4 && running.size <= 2 && keys.length <= 6 && new Set(keys).size === keys.length,
        )
        await queue.counts()
        ran.push(...jobs.map(({ value }) => value))
        running.delete(jobs)
      },
      { size: 4, concurrency: 2 },
    )
    await scene.cluster.drained(queue.name, PATIENTLY)
    assert.equal(running.size, 0)
    assert.deepEqual(
      Object.groupBy(ran, one => one % 8),
      Object.groupBy(
        jobsOf(80).map(({ value }) => value),
        one => one % 8,
      ),
    )
  })

  test('frees the slot of a batch that takes too long', async () => {
    const queue = await newQueue()
    await queue.sendMany(jobsOf(2))
    queue.workBatch(([job]) => job!.attempt === 1 && untilAborted(job!.signal), {
      size: 2,
      wait: '1h',
      timeoutMs: 50,
      ...QUIETLY,
    })
    await queue.result('1')
    assert.match((await queue.job('1'))!.reason!, /longer than 50 ms/)
  })
})

describe('watch', () => {
  for (const keepCompleted of [undefined, { count: 0 }])
    test(`follows a job from before its send to its end, if that is ${keepCompleted ? 'not ' : ''}kept`, async () => {
      const queue = await newQueue()
      const half = Promise.withResolvers<void>()
      queue.work(async job => {
        await job.step('work', () => job.progress(50).then(() => half.promise))
        return job.waitForSignal('go')
      })
      const relay = await scene.relay()
      const sent = until('it has looked', async () =>
        relay.seen.some(({ path, answer }) => path.endsWith('/read') && answer),
      ).then(() => queue.send(1, { id: 'x', keepCompleted }))
      const seen: unknown[] = []
      for await (const { phase, progress, result, waitsFor } of scene
        .connect({ urls: relay.url })
        .queue(queue.name)
        .watch('x')) {
        if (progress === 50) half.resolve()
        if (waitsFor?.signal === 'go') await queue.sendSignal('x', 'go', 'done')
        seen.push([phase, progress, result])
      }
      await sent
      assert.deepEqual(seen.at(-1), ['completed', 50, 'done'])
    })

  test('ends with a dead job or its signal, and fails for a removed one', async () => {
    const queue = await newQueue({ attempts: 1 })
    queue.work(() => assert.fail('broken'), QUIETLY)
    assert.equal((await Array.fromAsync(queue.watch(await queue.send(1)))).at(-1)!.phase, 'dead')
    assert.deepEqual(await Array.fromAsync(queue.watch('never', { signal: AbortSignal.timeout(10) })), [])
    const id = await queue.send(1, { delay: '1h' })
    const failure = await failureOf(Array.fromAsync(queue.watch(id), () => queue.remove(id)))
    assert.equal(failure.code, 'JOB_REMOVED')
  })
})
