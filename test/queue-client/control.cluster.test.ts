import assert from 'node:assert/strict'
import { tracingChannel } from 'node:diagnostics_channel'
import { after, afterEach, before, describe, test } from 'node:test'
import {
  type Queue,
  type QueueError,
  Reject,
  Retry,
  type WhichJob,
} from '../../packages/dmq-queue/src/index.ts'
import type { Cluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { until, within } from '../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
let cluster: Cluster
before(async () => {
  scene = await Scene.start()
  cluster = scene.cluster
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (options = {}) => scene.connect().queue<any>(await scene.newQueue(options))
const metadata = (method: string, path: string, body?: object) =>
  ask(method, `${cluster.restUrl}/api/v1/metadata${path}`, body)
const isIn = (queue: Queue<unknown>, which: WhichJob, state: string) =>
  until(`a job is ${state}`, async () => {
    const job = await queue.job(which)
    return job?.phase === state && (state !== 'dead' || job.diedAt !== null) ? job : null
  })
const sendAll = (queue: Queue<unknown>, values: readonly unknown[]) =>
  queue.sendMany(values.map(value => ({ value })))

describe('one job', () => {
  test('it is found in each state by its id', async () => {
    const queue = await newQueue({ partitions: 2, backoff: 'fixed', backoffMs: HOUR_MS })
    const ids = await sendAll(queue, ['done', 'waiting', 'dead', 'running'])
    const outcomes: Record<string, () => unknown> = {
      done: () => {},
      waiting: () => Promise.reject(new Retry('busy')),
      dead: () => Promise.reject(new Reject('no address')),
      running: () => new Promise(() => {}),
    }
    queue.work(({ value }) => outcomes[value]!(), { name: 'mailer', ...QUIETLY })
    const phases = ['completed', 'retrying', 'dead', 'running']
    const found = await Promise.all(phases.map((phase, i) => isIn(queue, ids[i]!, phase)))
    assert.deepEqual(
      found.map(({ value, attempts, reason }) => [value, attempts, reason]),
      [
        ['done', 1, null],
        ['waiting', 1, 'busy'],
        ['dead', 1, 'no address'],
        ['running', 1, null],
      ],
    )
    assert.match(found[3]!.worker!, /^mailer-/)
    assert.ok(found[3]!.runningSince! > 0 && found[1]!.dueAt! > found[2]!.diedAt!)

    const long = 'x'.repeat(5_000)
    assert.equal((await queue.job(await queue.send(long)))!.value, long)
    assert.equal((await queue.job(await queue.send(1, { delay: '1h' })))!.phase, 'scheduled')
    assert.deepEqual([await queue.job('none'), await queue.job({ partition: 1, offset: 99 })], [null, null])
    const { tracked, ...counts } = await queue.counts()
    assert.equal(tracked?.completed, 1)
    assert.deepEqual(counts, {
      unread: 0,
      available: 1,
      running: 1,
      retrying: 1,
      blocked: 0,
      scheduled: 1,
      completed: 1,
      dead: 1,
      isComplete: true,
      isPaused: false,
    })
  })

  test('a retry runs one dead job again, ends a backoff and a delay, and leaves the others', async () => {
    const queue = await newQueue({ backoff: 'fixed', backoffMs: HOUR_MS })
    const [, dead, , waiting] = await sendAll(queue, ['a', 'b', 'c', 'waits'])
    const later = await queue.send('later', { delay: '1d' })
    let runs: string[] | null = null
    queue.work(
      ({ value, attempt }) =>
        runs?.push(`${value} ${attempt}`) ??
        Promise.reject(value === 'waits' ? new Error('no') : new Reject('no')),
      QUIETLY,
    )
    await cluster.idle(queue.name, PATIENTLY)
    runs = []
    for (const id of [dead!, waiting!, later]) assert.equal(await queue.retry(id), true)
    await cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(runs, ['b 1', 'waits 2', 'later 1'])
    assert.deepEqual([await queue.retry(dead!), (await queue.counts()).dead], [false, 2])
    assert.deepEqual(await Array.fromAsync(queue.jobs({ state: 'dead' }), ({ value }) => value), ['c', 'a'])
    assert.equal((await failureOf(queue.retry('none'))).code, 'UNKNOWN_JOB')
    assert.equal((await served(() => metadata('POST', `/queues/${queue.name}/redrive`, {}))).reopened, 2)
  })

  test('a removed job never runs, whatever its state, and a running one is told', async () => {
    const queue = await newQueue()
    const [dead, running, unmet] = await sendAll(queue, ['dead', 'running', 'unmet', 'kept'])
    const later = await queue.send('later', { delay: '30s' })
    const aborted = Promise.withResolvers<QueueError>()
    const runs: string[] = []
    queue.work(
      async ({ value, signal }) => {
        if (value === 'dead') throw new Reject('no')
        runs.push(value)
        if (value === 'running') await untilAborted(signal).finally(() => aborted.resolve(signal.reason))
      },
      { lockMs: 6_000, ...QUIETLY },
    )
    await Promise.all([isIn(queue, dead!, 'dead'), isIn(queue, running!, 'running')])
    for (const id of [dead!, unmet!, later, running!]) assert.equal(await queue.remove(id), true)
    assert.equal((await within('the signal', aborted.promise)).code, 'LOCK_LOST')
    await cluster.advance(HOUR_MS)
    await cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual([runs, (await queue.counts()).dead], [['running', 'kept'], 0])
    assert.deepEqual([await queue.remove(unmet!), await queue.remove('none')], [false, false])
  })

  test('after a lost response, a call that finds nothing to do says that it cannot tell', async () => {
    const [name, relay] = [await scene.newQueue(), await scene.relay()]
    const queue = scene.connect({ urls: relay.url }).queue(name)
    const afterLoss = (answer: RegExp, call: () => Promise<unknown>) => {
      relay.once('drop', one => answer.test(one.answer ?? ''))
      return call().catch(({ code, mayBeStored }) => [code, mayBeStored])
    }
    const unknown = ['COMMIT_TIMEOUT', true]
    const available = await queue.send(1)
    assert.deepEqual(await afterLoss(/isChanged/, () => queue.remove(available)), unknown)
    assert.equal(await afterLoss(/UNKNOWN_JOB/, () => queue.reschedule(available, { delay: '1h' })), null)

    // The repeat waits until the job that the first request has made due is in the queue.
    const delayed = await queue.send(2, { delay: '1h' })
    let isLost = false
    let hasArrived = false
    relay.fate = ({ answer = '' }) => {
      const mayPass = isLost && hasArrived
      isLost ||= answer.includes('dueAt')
      return isLost && !mayPass ? 'drop' : 'pass'
    }
    const moving = queue
      .reschedule(delayed, { delayMs: 0 })
      .catch(({ code, mayBeStored }) => [code, mayBeStored])
    await isIn(scene.connect().queue(name), delayed, 'available')
    hasArrived = true
    assert.deepEqual(await moving, unknown)
  })

  test('dead jobs are paged, searched, counted by reason, and redriven or dropped by a filter', async () => {
    const queue = await newQueue()
    await sendAll(
      queue,
      Array.from({ length: 30 }, (_, n) => ({ n, customer: `c-${n % 3}` })),
    )
    const worker = queue.work(
      ({ value }) => Promise.reject(new Reject(value.n % 2 ? 'timed out' : 'no address')),
      QUIETLY,
    )
    await cluster.drained(queue.name, PATIENTLY)
    await worker.stop()
    const at = (method: string, path: string, body?: object) =>
      served(() => metadata(method, `/queues/${queue.name}/${path}`, body))
    const numbers = (filter = {}) =>
      Array.fromAsync(queue.jobs({ state: 'dead', ...filter }), ({ value }) => value.n)

    const first = await at('GET', 'letters?newestFirst=true&limit=2')
    const second = await at('GET', `letters?limit=2&before=${first.next}`)
    assert.deepEqual(
      [...first.letters, ...second.letters].map(({ record }) => JSON.parse(record.value).n),
      [29, 28, 27, 26],
    )
    assert.deepEqual(await numbers({ reason: 'timed', where: 'customer = "c-0"' }), [27, 21, 15, 9, 3])
    assert.deepEqual(await numbers({ search: '"n":17,' }), [17])

    assert.equal((await at('POST', 'redrive', { filter: { reason: 'timed', where: 'n < 10' } })).reopened, 5)
    assert.equal((await at('POST', 'redrive', { filter: { where: 'n >= 20' }, drop: true })).dropped, 10)
    const { count, reasons } = await at('GET', 'reasons')
    assert.deepEqual(
      [count, reasons.map(({ reason, count }: any) => [reason, count])],
      [
        15,
        [
          ['no address', 10],
          ['timed out', 5],
        ],
      ],
    )
    assert.deepEqual([(await queue.counts()).available, (await queue.counts()).dead], [5, 15])
    assert.match(
      (await metadata('POST', `/queues/${queue.name}/redrive`, { filter: { where: 'n is 1' } })).body.error
        .message,
      /where cannot be read/,
    )
  })
})

describe('limits', () => {
  test('a rate holds for all workers, and the queue is shown as limited', async () => {
    const queue = await scene.connect().createQueue('crm', { rate: '1/1h', burst: 2, maxRunning: 5 })
    await sendAll(queue, [1, 2, 3, 4, 5])
    let runs = 0
    for (const connection of [scene.connect(), scene.connect()])
      connection.queue('crm').work(() => runs++, { concurrency: 5 })
    await cluster.idle('crm', PATIENTLY)
    assert.equal(runs, 2)
    await cluster.advance(HOUR_MS)
    await until('the next job', async () => runs > 2)
    await cluster.idle('crm', PATIENTLY)
    assert.equal(runs, 3)
    const text = JSON.stringify(await served(() => metadata('GET', '/explain/group/crm')))
    assert.match(text, /limited by its rate of 1\/1h/)
    assert.doesNotMatch(text, /QUEUE_LAGS|raise/)
  })

  test('a bad rate is refused, and so is a limit for each key beside order by key', async () => {
    const connection = scene.connect()
    assert.match(
      (await failureOf(connection.createQueue('bad', { rate: '100 per minute' }))).message,
      /such as 100\/1m/,
    )
    assert.match(
      (await failureOf(connection.createQueue('bad', { order: 'key', maxRunningPerKey: 2 }))).message,
      /order by key runs one/,
    )
  })

  test('a limit that a queue gets later holds for all its jobs, however many partitions its topic has', async () => {
    const queue = await newQueue({ partitions: 3 })
    await queue.sendMany(Array.from({ length: 60 }, (_, value) => ({ value, key: `k${value}` })))
    await served(() => metadata('POST', `/queues/${queue.name}/limits`, { maxRunning: 4 }))
    let begun = 0
    queue.work(() => new Promise(() => ++begun), { concurrency: 50 })
    const view = await until('it is at its limit', async () => {
      const one = await served(() => metadata('GET', `/queues/${queue.name}`))
      return one.limitedBy === 'running' && begun === one.running ? one : null
    })
    assert.equal(view.running, 4)
  })

  test('limits that an operator has pinned outlast createQueue, which sets the rest', async () => {
    const start = () => scene.connect().createQueue('pinned', { rate: '100/s', maxRunning: 5, attempts: 7 })
    const limit = (body: object) => served(() => metadata('POST', '/queues/pinned/limits', body))
    const settings = async () => {
      const { rate, maxRunning, attempts, areLimitsPinned } = (
        await served(() => metadata('GET', '/queues/pinned'))
      ).settings
      return [rate, maxRunning, attempts, areLimitsPinned]
    }
    await scene.connect().createQueue('pinned', { rate: '100/s', maxRunning: 5 })
    assert.deepEqual(await limit({ rate: '1/m', isPinned: true }), { isPinned: true })
    await start()
    assert.deepEqual(await settings(), ['1/m', 5, 7, true])
    const created = await served(() =>
      metadata('POST', '/queues', { name: 'pinned', rate: '100/s', maxRunning: 5 }),
    )
    assert.deepEqual(
      [created.keptLimits, await limit({ maxRunning: 0 })],
      [['dmq.share.rate'], { isPinned: true }],
    )
    await limit({ isPinned: false })
    assert.deepEqual(await settings(), ['1/m', null, 7, false])
    await start()
    assert.deepEqual(await settings(), ['100/s', 5, 7, false])
  })

  test('a handler holds its whole queue, until the time is over or the queue is resumed', async () => {
    const queue = await newQueue({ partitions: 3 })
    await queue.sendMany(Array.from({ length: 9 }, (_, i) => ({ value: i, key: `${i}` })))
    const attempts: number[] = []
    queue.work(({ attempt }) => {
      if ([1, 4].includes(attempts.push(attempt)))
        throw new Retry('429', { delay: '1h', counts: false, holdsQueue: true })
    })
    const isHeld = () =>
      until(
        'a hold',
        async () => (await served(() => metadata('GET', `/queues/${queue.name}`))).limitedBy === 'hold',
      )
    await isHeld()
    assert.equal(attempts.length, 1)
    await cluster.advance(HOUR_MS)
    await until('the second hold', async () => attempts.length >= 4)
    await isHeld()
    assert.equal(attempts.length, 4)
    await served(() => metadata('POST', `/queues/${queue.name}/resume`))
    await until('the others', async () => attempts.length === 10)
    assert.deepEqual(new Set(attempts), new Set([1]))
  })
})

describe('a worker', () => {
  test('of several queues gives each free slot to the first that has a job, and locks no job that it does not run', async () => {
    const relay = await scene.relay()
    const connection = scene.connect({ urls: relay.url })
    const [urgent, bulk] = [
      connection.queue<string>(await scene.newQueue()),
      connection.queue<string>(await scene.newQueue({ partitions: 2 })),
    ]
    await sendAll(bulk, ['b1', 'b2', 'b3'])
    await sendAll(urgent, ['u1', 'u2'])
    relay.once('drop', ({ answer }) => answer?.includes('b1') === true)
    const runs: string[] = []
    connection.work([urgent, bulk], async ({ value, queue, attempt }) => {
      runs.push(`${value} ${queue === urgent.name} ${attempt}`)
      if (value === 'b1') await urgent.send('u3')
    })
    await cluster.drained(bulk.name, PATIENTLY)
    await bulk.send('b4')
    await cluster.drained(bulk.name, PATIENTLY)
    assert.deepEqual(runs, [
      'u1 true 1',
      'u2 true 1',
      'b1 false 1',
      'u3 true 1',
      'b2 false 1',
      'b3 false 1',
      'b4 false 1',
    ])
    assert.deepEqual(
      relay.bodiesOf('/acknowledge').filter(body => 'release' in body),
      [],
    )
    assert.throws(() => connection.work([urgent, urgent], () => {}), /given twice/)
    assert.throws(() => scene.connect().work([urgent], () => {}), /queues of its connection/)
  })

  test('of several queues reports one that is deleted, goes on with the others, and takes it up when it is back', async () => {
    const connection = scene.connect()
    const [legacy, bulk] = [
      connection.queue(await scene.newQueue()),
      connection.queue(await scene.newQueue()),
    ]
    const [runs, errors] = [[] as string[], [] as string[]]
    connection.work([legacy, bulk], ({ queue }) => runs.push(queue), {
      onError: error => errors.push(`${error}`),
    })
    await served(() => metadata('DELETE', `/queues/${legacy.name}`))
    await until('it is reported', async () => errors.some(text => text.includes(legacy.name)))
    await bulk.send(1)
    await cluster.drained(bulk.name, PATIENTLY)
    await (await connection.createQueue(legacy.name)).send(2)
    await cluster.drained(legacy.name, PATIENTLY)
    assert.deepEqual(runs, [bulk.name, legacy.name])
  })

  test('of several queues reports one that is missing behind one that always has jobs', async () => {
    const connection = scene.connect()
    const busy = connection.queue(await scene.newQueue())
    await sendAll(busy, [1, 2])
    const errors: string[] = []
    connection.work([busy, connection.queue('missing')], () => busy.send(3), {
      onError: error => errors.push(`${error}`),
    })
    await until('it is reported', async () => errors.some(text => text.includes('missing')))
  })

  test('whose handler hangs is seen by the ages of its job and of those behind it', async () => {
    const queue = await newQueue({ order: 'key' })
    const [id] = await queue.sendMany([1, 2].map(value => ({ value, key: 'a' })))
    const hang = Promise.withResolvers<void>()
    using _ = { [Symbol.dispose]: hang.resolve }
    queue.work(() => hang.promise, { concurrency: 2 })
    await isIn(queue, id!, 'running')
    await until('the second is blocked', async () => (await queue.counts()).blocked === 1)
    await cluster.advance(HOUR_MS)
    const { oldestRunningMs, oldestBlockedMs } = await served(() => metadata('GET', `/queues/${queue.name}`))
    assert.equal(Math.round(oldestRunningMs / HOUR_MS), 1)
    assert.ok(oldestBlockedMs >= HOUR_MS, `${oldestBlockedMs}`)
    const { findings } = await served(() => metadata('GET', `/explain/group/${queue.name}`))
    assert.match(JSON.stringify(findings), /JOB_RUNS_LONG.*1 job blocked/)
  })

  test('with prefetch holds more jobs than it runs, and gives them back uncounted when it stops', async () => {
    const queue = await newQueue()
    await sendAll(queue, [1, 2, 3, 4, 5, 6])
    const first = Promise.withResolvers<void>()
    const worker = queue.work(() => first.promise, { prefetch: 3 })
    await until(
      'four locks',
      async () => (await queue.counts()).running === 4 && worker.status().running === 1,
    )
    const stopping = worker.stop()
    await until('one lock', async () => (await queue.counts()).running === 1)
    first.resolve()
    await stopping
    assert.deepEqual(
      (await cluster.jobs(queue.name)).map(({ value, attempts }) => [value, attempts]),
      [2, 3, 4, 5, 6].map(value => [value, 0]),
    )
  })

  test('is listed while it is idle, until it stops', async () => {
    const queue = await newQueue({ partitions: 3 })
    const listed = async () => (await served(() => metadata('GET', `/queues/${queue.name}`))).workers
    const worker = queue.work(() => {}, { name: 'idler' })
    const [{ name, ...rest }, ...others] = await until('it is listed', async () => {
      const all = await listed()
      return all.length > 0 ? all : null
    })
    assert.deepEqual([name.split('-')[0], rest, others], ['idler', { protocol: 'http', running: 0 }, []])
    await worker.stop()
    await until('it is gone', async () => (await listed()).length === 0)
  })

  test('tells a probe whether it is connected', async () => {
    const worker = scene
      .connect()
      .queue('not-yet')
      .work(() => {}, { concurrency: 3, ...QUIETLY })
    assert.deepEqual(worker.status(), {
      state: 'working',
      isConnected: false,
      error: null,
      running: 0,
      concurrency: 3,
      isPaused: false,
    })
    await until(
      'a refusal',
      async () => (worker.status().error as QueueError | null)?.code === 'UNKNOWN_GROUP',
    )
    await scene.createQueue('not-yet')
    await until('a connection', async () => worker.status().isConnected && worker.status().error === null)
    await worker.stop()
    assert.deepEqual([worker.status().state, worker.status().isConnected], ['stopped', false])
  })

  test('and a sender tell their tracing channels, whose subscribers can pass a header on', async t => {
    const queue = await newQueue({ attempts: 1 })
    const events: string[] = []
    const watch = (name: string, start: (trace: any) => void): void => {
      const handlers = {
        start,
        end() {},
        asyncStart() {},
        asyncEnd: () => events.push(`${name} ends`),
        error: ({ error }: any) => events.push(error.message),
      }
      tracingChannel(`dmq.queue.${name}`).subscribe(handlers)
      t.after(() => tracingChannel(`dmq.queue.${name}`).unsubscribe(handlers))
    }
    watch('send', ({ jobs }) => (jobs[0].headers.traceparent = 'p-1'))
    watch('attempt', ({ job }) => events.push(job.headers.traceparent))
    await queue.send(1, { headers: Object.freeze({}) })
    queue.work(() => Promise.reject(new Error('it fails')), QUIETLY)
    await cluster.drained(queue.name, PATIENTLY)
    assert.deepEqual(events, ['send ends', 'p-1', 'it fails', 'attempt ends'])
  })
})
