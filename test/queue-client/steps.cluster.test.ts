// Steps, sleeps and signals.

import assert from 'node:assert/strict'
import { tracingChannel } from 'node:diagnostics_channel'
import { createRequire } from 'node:module'
import { after, afterEach, before, describe, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { type Job, type Queue, Retry, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import type { QueueOptions } from '../../src/testing/index.ts'
import { Application } from '../bullmq/application.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const DAY_MS = 24 * HOUR_MS
const newQueue = async (options?: QueueOptions) => scene.connect().queue<any>(await scene.newQueue(options))
const idle = (queue: Queue<any>) => scene.cluster.idle(queue.name, PATIENTLY)
const approval = (job: Job<any>) => job.waitForSignal('approved')

/** Resolves with why a job with this handler has died in its only attempt. */
async function reasonOf(handler: (job: Job<any>) => unknown): Promise<string> {
  const queue = await newQueue({ attempts: 1 })
  queue.work(handler, QUIETLY)
  return (await failureOf(queue.result(await queue.send(1)))).message
}

describe('a step', () => {
  test('runs once through attempts and a retry, and gives each the same JSON', async () => {
    const queue = await newQueue({ attempts: 2 })
    const seen: unknown[] = []
    let calls = 0
    queue.work(async job => {
      seen.push(
        await Promise.all([
          job.step('date', () => ({ at: new Date(++calls), big: 2n ** 70n })),
          job.step('none', () => {}),
        ]),
      )
      if (seen.length < 3) throw new Error('not yet')
    }, QUIETLY)
    const id = await queue.send('value')
    await failureOf(queue.result(id))
    await queue.retry(id)
    await queue.result(id)
    assert.deepEqual(seen, Array(3).fill([{ at: '1970-01-01T00:00:00.001Z', big: 2n ** 70n }, undefined]))
    assert.equal((await queue.job(id))!.value, 'value')
    assert.deepEqual((await queue.steps(id)).map(({ name }) => name).sort(), ['date', 'none'])
  })

  test('that runs beside a failed one is stored before the next attempt', async () => {
    const queue = await newQueue()
    const failed = Promise.withResolvers<void>()
    let calls = 0
    queue.work(async job => {
      const slow = job.step('slow', () => failed.promise.then(() => queue.counts()).then(() => ++calls))
      const quick = job.step('quick', () => assert.ok(job.attempt > 1)).finally(failed.resolve)
      return (await Promise.all([slow, quick]))[0]
    }, QUIETLY)
    assert.equal(await queue.result(await queue.send(1)), 1)
    assert.equal(calls, 1)
  })

  test('runs again if a retry resets it, by its handler or by an operator', async () => {
    const queue = await newQueue({ attempts: 2 })
    const seen: number[] = []
    queue.work(async job => {
      seen.push(await job.step('count', () => seen.length))
      if (seen.length === 1) throw new Retry('stale', { resetsSteps: true })
      if (seen.length === 2) throw new Error('dead')
    }, QUIETLY)
    const id = await queue.send(1)
    await failureOf(queue.result(id))
    await queue.retry(id, { resetsSteps: true })
    await queue.result(id)
    assert.deepEqual(seen, [0, 1, 2])
  })

  test('that has thrown before a wait throws again after it, and may then be tried again', async () => {
    const queue = await newQueue()
    let calls = 0
    function charge(): string {
      if (++calls === 1) throw Object.assign(new RangeError('declined'), { code: 402 })
      return 'charged'
    }
    queue.work(async job => {
      const { name, message, code } = await job.step('charge', charge).then(assert.fail, error => error)
      await job.sleep('grace', 1)
      const second = await job.step('charge', charge)
      await job.sleep('packing', 1)
      return [name, message, code, second, job.attempt]
    })
    assert.deepEqual(await queue.result(await queue.send(1)), ['RangeError', 'declined', 402, 'charged', 1])
    assert.equal(calls, 2)
  })

  test('that has thrown before a WaitFor throws again after it', async () => {
    const queue = await newQueue()
    let calls = 0
    queue.work(async job => {
      if (job.value === 'child') return
      const way = await job
        .step('card', () => (++calls === 1 ? assert.fail() : 'card'))
        .catch(() => 'invoice')
      if (job.waits === 0) throw new WaitFor([{ value: 'child' }])
      return way
    })
    assert.equal(await queue.result(await queue.send('parent')), 'invoice')
  })

  test('of an available job can be reset', async () => {
    const queue = await newQueue()
    const worker = queue.work(async job => [await job.step('one', () => 1), await approval(job)])
    const id = await queue.send(1)
    await idle(queue)
    await worker.stop()
    await queue.sendSignal(id, 'approved')
    assert.equal(await queue.retry(id, { resetsSteps: true }), true)
    assert.deepEqual(await queue.steps(id), [])
  })

  test('belongs to its job, and not to the next one with the id', async () => {
    const queue = await newQueue()
    queue.work(job => job.step('value', () => job.value))
    for (const value of ['first', 'second'])
      assert.equal(await queue.result(await queue.send(value, { id: 'x' })), value)
  })

  const wrong: [string, RegExp, (job: Job<any>) => unknown][] = [
    ['a name twice', /'a' is used twice/, job => job.step('a', () => 1).then(() => job.sleep('a', 1))],
    ['no name', /name of the step is ''/, job => job.step('', () => 1)],
    ['no function', /expected a function/, job => job.step('a', Promise.resolve() as any)],
    [
      'a result that JSON loses',
      /has run, but its result cannot be stored.*Map/,
      job => job.step('a', () => new Map()),
    ],
    ['a large result', /262146 bytes; the limit is 262144/, job => job.step('a', () => 'x'.repeat(2 ** 18))],
    [
      'too many',
      /can have 1000 steps/,
      job => Promise.all(Array.from({ length: 1_001 }, (_, i) => job.step(`${i}`, () => i))),
    ],
    ['a wait within it', /cannot wait inside a step/, job => job.step('a', () => job.sleep('b', 1))],
    ['two waits at once', /one thing at a time/, job => Promise.race([approval(job), job.sleep('b', '1h')])],
    ['a sleep of two years', /longer than a year/, job => job.sleep('a', '730d')],
  ]
  for (const [what, message, handler] of wrong)
    test(`is refused with ${what}`, async () => assert.match(await reasonOf(handler), message))
})

describe('a sleep', () => {
  test('frees its slot, uses no attempt, is no failure, and cannot be caught', async () => {
    const queue = await newQueue({ attempts: 1 })
    const log: string[] = []
    const spans = { start: 0, end: 0 }
    const counter: any = { start: () => spans.start++, asyncEnd: () => spans.end++ }
    tracingChannel('dmq.queue.attempt').subscribe(counter)
    queue.work(
      async job => {
        log.push(`${job.value} ${job.attempt}`)
        job.signal.addEventListener('abort', () => log.push((job.signal.reason as any).code))
        if (job.value === 'sleeper') await job.sleep('nap', '300d').catch(() => log.push('caught'))
        return 'awake'
      },
      { onError: error => log.push(`${error}`) },
    )
    const [id] = await queue.sendMany([{ value: 'sleeper' }, { value: 'other' }])
    await idle(queue)
    const { phase, waitsFor, failures, attempts } = (await queue.job(id!))!
    assert.deepEqual(
      [phase, failures, attempts, waitsFor!.step, waitsFor!.until - waitsFor!.since],
      ['scheduled', [], 0, 'nap', 300 * DAY_MS],
    )
    const { scheduled, retrying } = await queue.counts()
    assert.deepEqual([scheduled, retrying], [1, 0])
    const result = queue.result(id!)
    await scene.cluster.advance(300 * DAY_MS)
    assert.equal(await result, 'awake')
    tracingChannel('dmq.queue.attempt').unsubscribe(counter)
    assert.deepEqual(log, ['sleeper 1', 'JOB_WAITS', 'other 1', 'sleeper 1'])
    assert.deepEqual(spans, { start: 3, end: 3 })
  })

  test('holds although its handler returns, waits for the steps beside it, and ends with a retry', async () => {
    const queue = await newQueue()
    let calls = 0
    queue.work(async job => {
      void job.sleep('nap', '1h')
      await job.step('a', () => queue.counts().then(() => ++calls))
      return job.step('b', () => ++calls)
    })
    const id = await queue.send(1)
    await idle(queue)
    assert.deepEqual([(await queue.job(id))!.phase, calls], ['scheduled', 2])
    await queue.cancel(id)
    assert.equal(await queue.retry(id), true)
    assert.deepEqual([await queue.result(id), calls], [2, 2])
  })

  test('keeps its key under order by key, also against parked events', async () => {
    const queue = await newQueue({ order: 'key' })
    const ran: unknown[] = []
    queue.work(
      async job => {
        if (job.value === 0) await job.sleep('nap', '1h')
        ran.push(job.value)
      },
      { concurrency: 5 },
    )
    const values = Array.from({ length: 1_100 }, (_, i) => i)
    await scene.cluster.produce(queue.name, ...values.map(value => ({ key: 'k', value: `${value}` })))
    await queue.sendMany([
      { value: 'sent', key: 'k' },
      { value: 'other', key: 'o' },
    ])
    await idle(queue)
    assert.deepEqual([ran, (await queue.key('k')).limitedBy], [['other'], 'wait'])
    await scene.cluster.advance(HOUR_MS)
    await scene.cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(ran, ['other', ...values, 'sent'])
  })
})

describe('a signal', () => {
  test('ends a wait, is stored like a step, and is refused once its job has completed', async () => {
    const queue = await newQueue()
    queue.work(async job => {
      const first = await approval(job)
      if (job.attempt === 1) throw new Error('once more')
      return [first, await job.waitForSignal('approved', { step: 'second', timeout: '1h' })]
    }, QUIETLY)
    const id = await queue.send(1)
    await idle(queue)
    assert.equal(await queue.retry(id), false)
    assert.equal(await queue.sendSignal(id, 'other', 0), false)
    assert.equal(await queue.sendSignal(id, 'approved', { by: 'legal' }), true)
    await idle(queue)
    await scene.cluster.advance(HOUR_MS)
    assert.deepEqual(await queue.result(id), [{ by: 'legal' }, null])
    assert.equal((await failureOf(queue.sendSignal(id, 'approved'))).code, 'WRONG_JOB_STATE')
  })

  test('for a key goes to its jobs in the order of their waits, one each', async () => {
    const queue = await newQueue()
    queue.work(approval)
    const ids = await queue.sendMany(['other', 'k', 'k', 'k', 'k'].map(key => ({ value: 1, key })))
    await idle(queue)
    await queue.remove(ids[1]!)
    const sent = await Promise.all(
      [1, 2, 3, 4].map(value => queue.sendSignal({ key: 'k' }, 'approved', value)),
    )
    assert.deepEqual(sent, [true, true, true, false])
    ids.push(await queue.send(1, { key: 'k' }))
    assert.deepEqual(await Promise.all(ids.slice(2).map(id => queue.result(id))), [1, 2, 3, 4])
    assert.equal((await queue.job(ids[0]!))!.phase, 'scheduled')
  })

  test('is kept for a job that runs, is dead or is unread, however long that takes', async () => {
    const queue = await newQueue({ attempts: 1 })
    const worker = queue.work(() => assert.fail('down'), QUIETLY)
    const ids = await queue.sendMany([{ value: 1 }, { value: 2, key: 'dead' }])
    await idle(queue)
    await worker.stop()
    await queue.sendSignal(ids[0]!, 'approved', 'by id')
    await queue.sendSignal({ key: 'dead' }, 'approved', 'by key')
    await queue.sendSignal('0-0', 'approved', 'by position')
    await queue.publish(3)
    await scene.cluster.jobs(queue.name)
    await scene.cluster.advance(30 * DAY_MS)
    queue.work(async job => {
      if (job.value === 4) await job.step('early', () => queue.sendSignal(job, 'approved', 'while it runs'))
      return approval(job)
    })
    for (const id of ids) await queue.retry(id)
    const results = await Promise.all([...ids, '0-0', await queue.send(4)].map(id => queue.result(id)))
    assert.deepEqual(results, ['by id', 'by key', 'by position', 'while it runs'])
  })

  test('reaches no job that is sent after its time, nor the next one with the id of its job', async () => {
    const queue = await newQueue()
    await queue.sendMany([
      { value: 0, id: 'x', delay: '300d' },
      { value: 0, key: 'busy', delay: '300d' },
    ])
    for (const to of ['x', 'y', { key: 'busy' }, { key: 'idle' }])
      await queue.sendSignal(to, 'approved', 'stale', { keep: '1h' })
    await queue.remove('x')
    await scene.cluster.advance(2 * HOUR_MS)
    queue.work(job => job.waitForSignal('approved', { timeout: 1 }))
    const ids = await queue.sendMany(
      [{ id: 'x' }, { id: 'y' }, { key: 'busy' }, { key: 'idle' }].map(job => ({ ...job, value: 1 })),
    )
    assert.deepEqual(await Promise.all(ids.map(id => queue.result(id))), Array(4).fill(undefined))
  })

  test('stays with an id whose scheduled job is replaced, and the oldest comes first', async () => {
    const queue = await newQueue()
    await queue.send(1, { id: 'a', key: 'k', delay: '1h' })
    await queue.sendSignal({ key: 'k' }, 'approved', 'first')
    await queue.sendSignal('a', 'approved', 'second')
    await queue.send(2, { id: 'a', key: 'k', delayMs: 1 })
    queue.work(async job => [
      job.value,
      await job.waitForSignal('approved', { timeout: 1 }),
      await job.waitForSignal('approved', { timeout: 1, step: 'again' }),
    ])
    assert.deepEqual(await queue.result('a'), [2, 'first', 'second'])
  })

  test('that has expired reaches no replay of an event from before it', async () => {
    const queue = await newQueue()
    const got: unknown[] = []
    await queue.send(0, { key: 'k', delay: '300d' })
    await queue.publish(1, { key: 'k' })
    queue.work(async job => void got.push(await job.waitForSignal('approved', { timeout: 1 })))
    await until('the event has run', async () => got.length === 1)
    await queue.sendSignal({ key: 'k' }, 'approved', 'stale', { keep: 0 })
    await scene.cluster.advance(DAY_MS)
    await queue.replay({ from: 'earliest' })
    await until('it has run again', async () => got.length === 2)
    assert.deepEqual(got, [undefined, undefined])
  })

  test('is awaited for longer than a year if the wait has no timeout', async () => {
    const queue = await newQueue()
    queue.work(approval, QUIETLY)
    const id = await queue.send(1)
    await idle(queue)
    await scene.cluster.advance(400 * DAY_MS)
    await idle(queue)
    assert.equal(await queue.sendSignal(id, 'approved', 'late'), true)
    assert.equal(await queue.result(id), 'late')
  })

  test('is delivered once when its response is lost', async () => {
    const queue = await newQueue()
    const relay = await scene.relay()
    relay.once('drop', ({ answer }) => answer?.includes('isDelivered') === true)
    await scene.connect({ urls: relay.url }).queue(queue.name).sendSignal({ key: 'k' }, 'approved', 1)
    assert.equal(relay.bodiesOf('/change').length, 2)
    queue.work(job => job.waitForSignal('approved', { timeout: 1 }))
    const ids = await queue.sendMany([1, 2].map(value => ({ value, key: 'k' })))
    assert.deepEqual(await Promise.all(ids.map(id => queue.result(id))), [1, undefined])
  })

  test('is refused past its limits, and has room again when the old ones have expired', async () => {
    const queue = await newQueue()
    const send = (value: unknown = 1) => queue.sendSignal({ key: 'k' }, 'approved', value)
    assert.match((await failureOf(send('x'.repeat(2 ** 16)))).message, /65538 bytes; the limit is 65536/)
    await Promise.all(Array.from({ length: 100 }, () => send()))
    assert.match((await failureOf(send())).message, /can have 100 signals/)
    assert.equal((await failureOf(queue.sendSignal({ runId: 'none' }, 'approved'))).code, 'UNKNOWN_JOB')
    assert.equal((await failureOf(queue.sendSignal({} as any, 'approved'))).code, 'INVALID_ARGUMENT')
    await queue.send(0, { id: 'old', key: 'k', delay: '300d' })
    await scene.cluster.advance(8 * DAY_MS)
    // The key is never without a job.
    await queue.send(0, { key: 'k', delay: '300d' })
    await queue.remove('old')
    await scene.cluster.advance(2 * DAY_MS)
    await until('they have expired', () =>
      send().then(
        () => true,
        () => false,
      ),
    )
  })
})

test('a worker over HTTP stores a step, waits, and gets both with its job', async () => {
  const queue = await newQueue()
  const post = async (route: string, body: object) =>
    (await ask('POST', `${scene.cluster.urls[0]}/api/v1/storage/queues/${queue.name}/${route}`, body)).body
  const id = await queue.send(1)
  const [first] = (await post('receive', {})).records
  const step = { id, lock: first.status.lock, name: 'ocr', result: '"text"' }
  await post('tracked/change', { changes: [{ step }] })
  const wait = [{ receipt: first.receipt, name: 'ok', signal: 'ok', delayMs: HOUR_MS }]
  for (const _ of ['first', 'repeat']) assert.deepEqual(await post('acknowledge', { wait }), { lost: [] })
  const late = await post('tracked/change', {
    changes: [{ step }, { signal: { id, name: 'ok', value: '7' } }],
  })
  assert.deepEqual([late.results[0].error.code, late.results[1]], ['LOCK_LOST', { id, isDelivered: true }])
  const [second] = (await post('receive', {})).records
  assert.deepEqual(
    second.steps.map(({ name, kind, result }: any) => [name, kind, result]),
    [
      ['ocr', 'step', '"text"'],
      ['ok', 'signal', '7'],
    ],
  )
})

test('BullMQ neither replaces nor promotes a job that waits for a signal', async t => {
  const queue = await newQueue()
  const app = new Application(
    createRequire(import.meta.url)('bullmq'),
    dmqBackend({ urls: scene.cluster.urls }),
  )
  t.after(() => app.close())
  const options = { delay: 1, deduplication: { id: 'd', ttl: HOUR_MS, extend: true, replace: true } }
  queue.work(approval)
  const { id } = await app.queue(queue.name).add('n', 1, options)
  await until('it waits', async () => (await queue.job(id))?.waitsFor !== undefined)
  await app.queue(queue.name).add('n', 2, options)
  await assert.rejects((await app.queue(queue.name).getJob(id)).promote(), /waits for a signal/)
  assert.equal(await queue.sendSignal(id, 'approved'), true)
})
