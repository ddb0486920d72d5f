// What the status of a job holds: its progress, log, result and events.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import {
  type JobEvent,
  type Queue,
  type QueueError,
  Reject,
  Retry,
} from '../../packages/dmq-queue/src/index.ts'
import { JobCalls } from '../../packages/dmq-queue/src/jobs/job-calls.ts'
import { ask } from '../harness/http.ts'
import { storedStatus, storedStatuses } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const newQueue = async (options = {}) => scene.connect().queue<any>(await scene.newQueue(options))
const drained = (queue: Queue<unknown>) => scene.cluster.drained(queue.name, PATIENTLY)
const inState = (queue: Queue<unknown>, id: string, state: string) =>
  until(`${id} is ${state}`, async () => (await storedStatus(queue, id))?.state === state)

async function runAll(queue: Queue<any>): Promise<unknown[]> {
  const ran: unknown[] = []
  await using _ = queue.work(({ value }) => void ran.push(value))
  await drained(queue)
  return ran
}

async function eventsUntil(events: AsyncIterable<JobEvent>, last: string): Promise<JobEvent[]> {
  const all: JobEvent[] = []
  for await (const event of events) if (all.push(event) && event.event === last) break
  return all
}

test('a job has progress, a log, new data, its failures and a result; its events tell all that', async () => {
  const queue = await newQueue()
  const events = await queue.events()
  const id = await queue.send({ page: 1 }, { name: 'report', key: 'k', headers: { from: 'web' } })
  const result = queue.result(id)
  const seen: unknown[] = []
  queue.work(async job => {
    seen.push([job.name, job.value, job.attempt, job.key, job.headers, job.id])
    void job.log(`attempt ${job.attempt}`)
    void job.progress(50 * job.attempt)
    if (job.attempt === 2) return { pages: 2 }
    await job.update({ page: 2 })
    throw new Error('out of paper')
  }, QUIETLY)

  assert.deepEqual(await result, { pages: 2 })
  assert.deepEqual(
    seen,
    [1, 2].map(n => ['report', { page: n }, n, 'k', { from: 'web' }, id]),
  )
  const { state, value, progress, attempts, failures, ...status } = (await storedStatus(queue, id))!
  assert.deepEqual(
    [state, value, progress, attempts, status.result, failures.length],
    ['completed', { page: 2 }, 100, 2, { pages: 2 }, 1],
  )
  assert.match(failures[0]!.reason, /out of paper/)
  assert.deepEqual(await queue.log(id), ['attempt 1', 'attempt 2'])
  const all = await eventsUntil(events, 'drained')
  assert.equal(
    all.map(({ event }) => event).join(),
    'added,waiting,active,progress,waiting,active,progress,completed,drained',
  )
  assert.deepEqual(await eventsUntil(await queue.events({ after: all[5]!.cursor }), 'drained'), all.slice(6))
  assert.deepEqual(
    [(await queue.job(id))?.phase, (await queue.counts()).tracked?.completed],
    ['completed', 1],
  )
})

test('jobs run by priority, those without one first; an urgent job passes a backlog', async () => {
  const queue = await newQueue()
  const priorities = [5, 1, 0, 3, 1, 0, 5, 2]
  for (const [i, priority] of priorities.entries()) await queue.send([priority, i], { priority })
  assert.equal((await queue.counts()).available, priorities.length)
  assert.equal((await queue.jobs({ state: 'available' })).length, priorities.length)
  const sorted = priorities.map((priority, i) => [priority, i]).sort((a, b) => a[0]! - b[0]!)
  assert.deepEqual(
    (await storedStatuses(queue, { state: 'prioritized' })).map(({ value }) => value),
    sorted.slice(2),
  )
  assert.deepEqual(await runAll(queue), sorted)
})

test('a job has its own attempts and backoff, and knows its last attempt; a crash uses none', async () => {
  const queue = await newQueue({ attempts: 2 })
  const id = await queue.send('a', { attempts: 3, backoff: 'fixed', backoffMs: HOUR_MS })
  const lasts: boolean[] = []
  const worker = queue.work(({ isLastAttempt }) => {
    lasts.push(isLastAttempt)
    throw new Error('no')
  }, QUIETLY)
  for (const attempts of [1, 2]) {
    await until('it waits', async () => (await storedStatus(queue, id))?.attempts === attempts)
    assert.equal((await scene.cluster.jobs(queue.name))[0]!.phase, 'retrying')
    await scene.cluster.advance(2 * HOUR_MS)
  }
  assert.equal((await failureOf(queue.result(id))).code, 'JOB_FAILED')
  assert.deepEqual(lasts, [false, false, true])
  assert.deepEqual(
    (await scene.cluster.deadLetters(queue.name, { atLeast: 1 })).map(one => one.id),
    [id],
  )
  await worker.stop()

  const once = await queue.send('b', { attempts: 1 })
  queue.work(({ signal }) => untilAborted(signal), QUIETLY)
  await inState(queue, once, 'active')
  await scene.cluster.advance(2 * HOUR_MS, { endLocks: true })
  queue.work(() => 'done')
  assert.equal(await queue.result(once), 'done')
  assert.equal((await storedStatus(queue, once))!.stalls, 1)
})

test('an event has a result, as a job that is sent', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  await scene.cluster.produce(queue.name, { value: '2' })
  const result = queue.result(await queue.send(1))
  queue.work(({ value }) => 10 * value)
  assert.deepEqual([await result, await queue.result('0-0')], [10, 20])
})

test('remove, cancel, reschedule and retry change the jobs that they name', async () => {
  const queue = await newQueue()
  for (const id of ['removed', 'kept']) await queue.send(id, { id })
  for (const id of ['cancelled', 'moved', 'retried']) await queue.send(id, { id, delay: '1h' })
  const waiting = failureOf(queue.result('removed'))
  assert.equal((await queue.jobs({ state: 'scheduled' })).length, 3)
  assert.equal(await queue.remove('removed'), true)
  await queue.cancel('cancelled')
  await queue.cancel('kept')
  await queue.reschedule('moved', { delayMs: 0 })
  await inState(queue, 'moved', 'waiting')
  await queue.retry('retried')
  assert.equal((await waiting).code, 'JOB_REMOVED')
  await scene.cluster.advance(2 * HOUR_MS)
  assert.deepEqual(await runAll(queue), ['kept', 'moved', 'retried'])
})

test('a failed job runs again after a retry or a redrive, and a removal ends a running one', async () => {
  const queue = await newQueue()
  const ids = await queue.sendMany([{ value: 1 }, { value: 2 }])
  let handler = (_: AbortSignal): unknown => Promise.reject(new Reject('no'))
  queue.work(({ signal }) => handler(signal), { ...QUIETLY, lockMs: 1_000 })
  await until('both are dead', async () => (await queue.jobs({ state: 'dead' })).length === 2)
  handler = () => 'fixed'
  assert.equal(await queue.retry(ids[0]!), true)
  assert.equal(await queue.result(ids[0]!), 'fixed')
  assert.equal((await queue.counts()).dead, 1)
  await fetch(`${scene.cluster.restUrl}/api/v1/metadata/queues/${queue.name}/redrive`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  })
  await inState(queue, ids[1]!, 'completed')

  const aborted = Promise.withResolvers<void>()
  handler = signal => untilAborted(signal).catch(aborted.resolve)
  const id = await queue.send(3)
  await inState(queue, id, 'active')
  await queue.remove(id)
  await aborted.promise
  await drained(queue)
  assert.equal(await storedStatus(queue, id), null)
})

test('a purge takes the unfinished jobs of its state, and leaves the history', async () => {
  const queue = await newQueue()
  await queue.sendMany(['done', 'dead', 'backoff'].map(value => ({ value, id: value })))
  const worker = queue.work(({ value }) => {
    if (value !== 'done') throw value === 'dead' ? new Reject('no') : new Retry('busy', { delayMs: HOUR_MS })
  }, QUIETLY)
  await inState(queue, 'backoff', 'delayed')
  await worker.stop()
  const fill = () =>
    queue.sendMany([
      { value: 1, id: 'later', delay: '1h' },
      { value: 1, id: 'now' },
      { value: 1, id: 'ranked', priority: 2 },
    ])
  const left = async () => {
    const ids = ['done', 'dead', 'backoff', 'later', 'now', 'ranked']
    return (await Promise.all(ids.map(id => storedStatus(queue, id))))
      .flatMap(status => status?.id ?? [])
      .join()
  }
  await fill()
  for (const [state, expected] of [
    ['available', 'done,dead,backoff,later'],
    ['scheduled', 'done,dead,backoff'],
    ['retrying', 'done,dead'],
    ['dead', 'done'],
  ] as const) {
    await queue.purge({ state })
    assert.equal(await left(), expected)
  }
  await fill()
  await queue.send('unique', { id: 'unique', unique: '1h' })
  await queue.purge()
  assert.equal(await left(), 'done')
  await queue.send('free again', { id: 'unique', unique: '1h' })
  assert.deepEqual(await runAll(queue), ['free again'])
  assert.deepEqual([await queue.purge({ state: 'completed' }), await left()], [2, ''])
})

test('history is trimmed by count and age, but a result stays for a minute unless its job asks for less', async () => {
  const queue = await newQueue({ historyMax: 2, historyMs: HOUR_MS })
  const kept = async () => (await storedStatuses(queue, { state: 'completed' })).map(({ value }) => value)
  await queue.sendMany([1, 2, 3, 4].map(value => ({ value })))
  const gone = queue.result(await queue.send(5, { keepCompleted: { count: 0 }, delayMs: 10_000 }))
  await storedStatus(queue, 'has asked by now')
  queue.work(({ value }) => value)
  await drained(queue)
  assert.deepEqual(await kept(), [4, 3, 2, 1])
  await scene.cluster.advance(61_000)
  assert.equal(await gone, 5)
  await until('two are left', async () => (await kept()).join() === '4,3')
  await queue.result(await queue.send(6, { keepCompleted: { count: 1 } }))
  assert.deepEqual(await kept(), [6])
  await scene.cluster.advance(2 * HOUR_MS)
  await until('none is left', async () => (await kept()).length === 0)
  const [first] = await eventsUntil(await queue.events({ after: '1' }), 'gap')
  assert.equal(first!.event, 'gap')
})

test('what is too large is refused, and nothing else is lost for it', async () => {
  const queue = await newQueue()
  const { outcomes } = await failureOf(queue.sendMany([{ value: 'x'.repeat(2 ** 20) }, { value: 'small' }]))
  assert.equal((outcomes![0] as QueueError).code, 'MESSAGE_TOO_LARGE')
  const codes: string[] = []
  queue.work(async job => {
    for (const call of [
      job.log('x'.repeat(STATUS_LIMITS.logLength + 1)),
      job.progress('x'.repeat(STATUS_LIMITS.progressLength)),
    ])
      codes.push((await failureOf(call)).code)
    return 'x'.repeat(2 ** 20)
  }, QUIETLY)
  assert.match(
    (await failureOf(queue.result(outcomes![1] as string))).message,
    /its result was not stored: the result has 1048578 bytes, and the queue \S+ takes 1044492. Raise its jobBytesMax/,
  )
  assert.deepEqual(codes, ['MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE'])
})

test('the fields of an event have a limit, and an event that is added with its job has its own', async () => {
  const queue = await newQueue()
  const id = await queue.send(1)
  const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${queue.name}/tracked`
  const change = async (one: object) =>
    (await ask('POST', `${url}/change`, { changes: [one] })).body.results[0]
  const fields = { text: 'x'.repeat(STATUS_LIMITS.fieldsLength) }
  for (const one of [{ publish: { event: 'large', fields } }, { add: { value: '2', eventFields: fields } }])
    assert.match(JSON.stringify(await change(one)), /MESSAGE_TOO_LARGE.*fields of the event.*limit is 65536/)

  await change({ add: { id: 'small', value: '3', eventFields: { why: 'replaced' } } })
  const events: any[] = (await ask('POST', `${url}/events`, { after: '0' })).body.events
  assert.deepEqual(
    events.filter(({ event }) => !['waiting', 'delayed'].includes(event)).map(one => [one.id, one.fields]),
    [
      [id, undefined],
      ['small', { why: 'replaced' }],
    ],
  )
})

test('a signal ends the wait for a result, and not the job', async () => {
  const queue = await newQueue()
  const [id, abort] = [await queue.send(1), new AbortController()]
  const waiting = failureOf(queue.result(id, { signal: abort.signal }))
  abort.abort()
  assert.equal((await waiting).code, 'ABORTED')
  assert.deepEqual(await runAll(queue), [1])
})

test('a send, a line of the log and a result whose responses are lost are stored once', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue(await scene.newQueue())
  const dropOnce = (text: string) =>
    relay.once('drop', ({ body, answer }) => answer !== undefined && body.includes(text))
  dropOnce('"add"')
  const id = await queue.send(1, { id: 'a', onDuplicate: assert.fail })
  const worker = queue.work(
    async job => {
      dropOnce('"log"')
      await job.log('once')
      dropOnce('"complete"')
      return 7
    },
    { onError: assert.ifError },
  )
  assert.equal(await queue.result(id), 7)
  await worker.stop()
  assert.deepEqual([await queue.log(id), (await queue.counts()).tracked?.completedTotal], [['once'], 1])
})

test('a queue with order by key keeps that through a retry, and refuses priorities', async () => {
  const queue = await newQueue({ order: 'key' })
  assert.match((await failureOf(queue.send(1, { priority: 1 }))).message, /order by key.*no priority/)
  await queue.sendMany([1, 2].map(value => ({ value, key: 'k' })))
  const ran: number[] = []
  queue.work(({ value }) => ran.push(value) === 1 && Promise.reject(new Error('once')), {
    ...QUIETLY,
    concurrency: 2,
  })
  await drained(queue)
  assert.deepEqual(ran, [1, 1, 2])
})

test('a wait for a result outlasts an outage that is longer than the timeout of calls', async () => {
  const relay = await scene.relay()
  const queue = await newQueue()
  const id = await queue.send(1)
  const result = scene.connect({ urls: relay.url, timeoutMs: 3_000 }).queue(queue.name).result(id)
  await until('it waits', async () =>
    relay.seen.some(({ path, answer }) => path.endsWith('/read') && answer !== undefined),
  )
  const endsAt = performance.now() + 4_500
  relay.fate = () => (performance.now() < endsAt ? 'drop' : 'pass')
  queue.work(() => 'done')
  assert.equal(await result, 'done')
})

test('a wait for a result ends when the event is lost and the job is not kept, however busy its queue is', async t => {
  const [relay, queue] = [await scene.relay(), await newQueue()]
  const id = await queue.send(1, { keepCompleted: { count: 0 } })
  const failure = failureOf(scene.connect({ urls: relay.url }).queue(queue.name).result(id))
  await until('it waits', async () => relay.seen.some(({ path, answer }) => path.endsWith('/read') && answer))
  relay.fate = () => 'drop'
  await runAll(queue)
  await scene.cluster.advance(2 * HOUR_MS)
  const url = `${scene.cluster.urls[0]}/api/v1/storage/queues/${queue.name}/tracked/events`
  await until(
    'its events are gone',
    async () => (await ask('POST', url, { after: '0' })).body.events.length === 0,
  )
  // Each request for events finds a new one.
  const { events } = JobCalls.prototype
  t.mock.method(
    JobCalls.prototype,
    'events',
    async function (this: JobCalls, ...given: Parameters<typeof events>) {
      await queue.send(2).catch(() => {})
      return events.apply(this, given)
    },
  )
  relay.fate = () => 'pass'
  const { code, message } = await failure
  assert.deepEqual([code, /the event of its end is lost/.test(message)], ['JOB_REMOVED', true])
})

test('with lossyJson, progress and updates may lose what JSON cannot carry too', async () => {
  const queue = scene.connect().queue<any>(await scene.newQueue(), { lossyJson: true })
  const id = await queue.send({})
  queue.work(async job => {
    await job.progress({ done: Number.NaN })
    await job.update({ seen: new Set([1]) })
  })
  await queue.result(id)
  const { progress, value } = (await queue.job(id))!
  assert.deepEqual([progress, value], [{ done: null }, { seen: {} }])
})

test('of thousands of reports that a handler does not await, the last are stored although it throws at once', async () => {
  const queue = await scene.connect().createQueue('reporting', { attempts: 1 })
  const id = await queue.send('first')
  queue.work(job => {
    for (let n = 1; n <= 3_000; n++) void Promise.all([job.log(`${n}`), job.progress(n)])
    void job.update('last')
    throw new Error('broken')
  }, QUIETLY)
  await scene.cluster.drained('reporting', PATIENTLY)
  assert.partialDeepStrictEqual(await queue.job(id), { phase: 'dead', progress: 3_000, value: 'last' })
  const [notice, ...lines] = await queue.log(id)
  assert.match(notice!, /dropped the oldest 2000 lines/)
  assert.deepEqual([lines.length, lines[0], lines.at(-1)], [1_000, '2001', '3000'])
})
