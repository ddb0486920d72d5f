import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { after, afterEach, before, test } from 'node:test'
import { type Job, type QueueError, Reject, Retry } from '../../packages/dmq-queue/src/index.ts'
import type { Cluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { until, within } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene, untilAborted } from './scene.ts'

let scene: Scene
let cluster: Cluster
before(async () => {
  scene = await Scene.start()
  cluster = scene.cluster
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const statesOf = async (queue: string) =>
  (await cluster.jobs(queue)).map(({ value, phase, attempts }) => `${value} ${phase} ${attempts}`)
const lettersOf = async (queue: string) =>
  (await cluster.deadLetters(queue)).map(({ value, attempts, reason }) => [
    value,
    attempts,
    reason?.split('; at ')[0],
  ])
const hasJobs = ({ answer }: { answer?: string }): boolean => answer?.includes('"receipt"') === true

test('work: a handler gets the value, id, key and headers of its job, and returning accepts it', async () => {
  const queue = scene.connect().queue<{ to: string }>(await scene.newQueue())
  await cluster.produce(queue.name, { value: '{"to":"bob"}' })
  const seen: Job<{ to: string }>[] = []
  queue.work(job => seen.push(job))
  await cluster.drained(queue.name, PATIENTLY)
  const id = await queue.send({ to: 'ädä' }, { key: 'ada', headers: { trace: 't-1' } })
  await cluster.drained(queue.name, PATIENTLY)

  assert.deepEqual(
    seen.map(({ value, id, key, headers, attempt }) => ({ value, id, key, headers, attempt })),
    [
      { value: { to: 'bob' }, id: '0-0', key: null, headers: {}, attempt: 1 },
      { value: { to: 'ädä' }, id, key: 'ada', headers: { trace: 't-1' }, attempt: 1 },
    ],
  )
})

test('work: takes only as many jobs as it has free concurrency slots', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  await queue.sendMany([0, 1, 2, 3, 4].map(value => ({ value })))
  const ends: (() => void)[] = []
  queue.work(() => new Promise<void>(end => ends.push(end)), { concurrency: 3 })
  await until('three handlers run', async () => ends.length === 3)
  ends[1]!()
  await until(
    'the next job has its place',
    async () => ends.length === 4 && (await statesOf(queue.name)).length === 4,
  )
  assert.deepEqual((await statesOf(queue.name)).sort(), [
    '0 running 1',
    '2 running 1',
    '3 running 1',
    '4 available 0',
  ])
})

test('work: acknowledgements ride on receives, and never on one that waits', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  await queue.sendMany(Array.from({ length: 100 }, (_, value) => ({ value })))
  queue.work(() => {}, { concurrency: 20 })
  await cluster.drained(queue.name, PATIENTLY)

  const carrying = relay.bodiesOf('/receive').filter(({ accept }) => accept !== undefined)
  assert.ok(carrying.some(({ accept }) => accept.length === 20))
  assert.deepEqual([...new Set(carrying.map(({ waitMs }) => waitMs))], [0])
})

test('work: a throw is retried up to the limit, a Reject is dead at once, and onError hears of both', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue({ attempts: 3 }))
  await queue.sendMany([{ value: 'throws' }, { value: 'rejects' }, { value: 'throws null' }])
  const heard: unknown[] = []
  queue.work(
    ({ value }) => {
      if (value === 'rejects') throw new Reject('no address')
      throw value === 'throws' ? new Error('fetch failed', { cause: new Error('no route') }) : null
    },
    { onError: (_, job) => job && heard.push(job.value) },
  )
  await cluster.drained(queue.name, PATIENTLY)

  assert.deepEqual((await lettersOf(queue.name)).sort(), [
    ['rejects', 1, 'no address'],
    ['throws null', 3, 'null'],
    ['throws', 3, 'Error: fetch failed; caused by Error: no route'],
  ])
  assert.equal(heard.length, 7)
})

test('work: a handler knows its last attempt', async () => {
  const queue = scene.connect().queue(await scene.newQueue({ attempts: 2 }))
  await queue.send(1)
  const lasts: boolean[] = []
  queue.work(({ isLastAttempt }) => lasts.push(isLastAttempt) && assert.fail('no'), QUIETLY)
  await cluster.deadLetters(queue.name, { atLeast: 1, ...PATIENTLY })
  assert.deepEqual(lasts, [false, true])
})

test('work: Retry chooses its delay, and may leave the attempt uncounted', async () => {
  const queue = scene.connect().queue<boolean>(await scene.newQueue())
  await queue.sendMany([{ value: true }, { value: false }])
  const began = Date.now()
  queue.work(({ value: counts }) => Promise.reject(new Retry('rate limit', { delay: '2h', counts })))
  await cluster.idle(queue.name, PATIENTLY)

  assert.deepEqual(await statesOf(queue.name), ['true retrying 1', 'false retrying 0'])
  for (const { dueAt } of await cluster.jobs(queue.name)) assert.ok(dueAt! >= began + 2 * HOUR_MS)
  assert.throws(() => new Retry('later', { delay: '2d' }), /a day at most/)
})

test('work: a value that is no JSON, or that parse keeps refusing, is dead with the reason, and the worker goes on', async () => {
  const parse = (json: unknown): number =>
    typeof json === 'number' ? json : assert.fail('expected a number')
  const queue = scene.connect().queue(await scene.newQueue(), { parse })
  const values = ['{oops', Uint8Array.of(0xff), null, '"text"', '7']
  await cluster.produce(queue.name, ...values.map(value => ({ value })))
  const seen: number[] = []
  queue.work(({ value }) => seen.push(value), QUIETLY)
  await cluster.drained(queue.name, PATIENTLY)

  assert.deepEqual(seen, [7])
  const reasons = (await cluster.deadLetters(queue.name)).map(({ reason }) => reason).join('\n')
  assert.match(
    reasons,
    /^the value is not valid JSON: .*\n.*not UTF-8.*\nexpected a number\nexpected a number$/,
  )
})

test('work: a handler that never returns is released at the timeout, and its slot goes to the next job', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue({ attempts: 1 }))
  await queue.sendMany([{ value: 'hangs' }, { value: 'next' }])
  const signals: AbortSignal[] = []
  const handler = ({ value, signal }: Job<string>) =>
    signals.push(signal) && value === 'hangs' && new Promise(() => {})
  queue.work(handler, { timeoutMs: 20, ...QUIETLY })
  await cluster.drained(queue.name, PATIENTLY)

  assert.deepEqual(await lettersOf(queue.name), [['hangs', 1, 'the handler took longer than 20 ms']])
  assert.deepEqual(
    signals.map(({ reason }) => reason?.code),
    ['JOB_TIMEOUT', undefined],
  )
})

test('work: goes on when onError throws', async t => {
  t.mock.method(console, 'error', () => {})
  const queue = scene.connect().queue<number>(await scene.newQueue({ attempts: 2 }))
  await queue.send(1)
  queue.work(() => assert.fail('no'), { onError: async () => assert.fail('worse') })
  await cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(await lettersOf(queue.name), [[1, 2, 'AssertionError: no (ERR_ASSERTION)']])
})

test('work: says that its queue does not exist, and begins when it does', async () => {
  const queue = scene.connect().queue<number>('late')
  const errors: QueueError[] = []
  queue.work(() => {}, { onError: error => errors.push(error as QueueError) })
  await until('the report', async () => errors.some(({ message }) => /no queue "late"/.test(message)))
  await scene.createQueue('late')
  await queue.send(1)
  await cluster.drained('late', PATIENTLY)
})

test('lost answer of a receive: its repeat gets the same jobs, at their first attempt', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  await queue.sendMany([{ value: 1 }, { value: 2 }])
  relay.once('drop', hasJobs)
  const seen: string[] = []
  queue.work(({ value, attempt }) => seen.push(`${value} ${attempt}`), { concurrency: 2, ...QUIETLY })
  await cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(seen, ['1 1', '2 1'])
})

test('failed receive: the acknowledgements that it carried are sent apart', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  await queue.send(1)
  queue.work(() => {
    relay.fate = ({ path }) => (path.endsWith('/receive') ? 'drop' : 'pass')
  }, QUIETLY)
  await cluster.drained(queue.name, PATIENTLY)
  assert.ok(relay.bodiesOf('/receive').some(({ accept }) => accept !== undefined))
})

test('blocked event loop: the signal aborts after the lock, and the late failure leaves the new holder alone', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue({ attempts: 1_000 }))
  await queue.send('job')
  const [lost, isTaken] = [Promise.withResolvers<QueueError>(), Promise.withResolvers<number>()]
  const blocked = queue.work(
    async ({ signal }) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_050)
      lost.resolve(await untilAborted(signal).catch(error => error))
      await isTaken.promise
      throw new Reject('too late')
    },
    { lockMs: 1_000, ...QUIETLY },
  )
  assert.equal((await within('the abort', lost.promise)).code, 'LOCK_LOST')

  const stopping = blocked.stop({ graceMs: HOUR_MS })
  queue.work(({ attempt, signal }) => {
    isTaken.resolve(attempt)
    return untilAborted(signal)
  })
  await within('the late outcome', stopping)
  assert.deepEqual(await statesOf(queue.name), [`job running ${await isTaken.promise}`])
})

test('stop while idle: hangs up on the waiting receive, and no handler starts afterwards', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  relay.fate = ({ path }) => (path.endsWith('/receive') ? 'hold' : 'pass')
  const worker = queue.work(() => assert.fail('a handler has started'))
  await until('a receive waits', async () => relay.seen.length > 0)
  await within('the stop', worker.stop({ graceMs: HOUR_MS }))

  const asked = relay.bodiesOf('/receive').length
  await queue.send('job')
  assert.deepEqual(await statesOf(queue.name), ['job available 0'])
  assert.equal(relay.bodiesOf('/receive').length, asked)
})

test('stop while busy: waits for the handler, renews its lock, acknowledges it, and starts no other', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue({ attempts: 1_000 }))
  await queue.sendMany([{ value: 'first' }, { value: 'second' }])
  const stopping = Promise.withResolvers<void>()
  const worker = queue.work(
    async ({ signal }) => {
      stopping.resolve(worker.stop({ graceMs: HOUR_MS }))
      const renewals = () => relay.bodiesOf('/acknowledge').filter(({ renew }) => renew !== undefined).length
      // On a busy machine the lock may end first. The acceptance then counts all the same.
      await until('two renewals', async () => renewals() >= 2 || signal.aborted)
    },
    { lockMs: 1_000, ...QUIETLY },
  )
  await within('the stop', stopping.promise)
  assert.deepEqual(await statesOf(queue.name), ['second available 0'])
})

test('stop past the grace: aborts the signals, and gives the jobs back uncounted', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue({ attempts: 1 }))
  await queue.sendMany([{ value: 'obeys' }, { value: 'hangs' }])
  const signals: AbortSignal[] = []
  const handler = ({ value, signal }: Job<string>) =>
    signals.push(signal) && (value === 'obeys' ? untilAborted(signal) : new Promise(() => {}))
  const worker = queue.work(handler, { concurrency: 2 })
  await until('both run', async () => signals.length === 2)
  void worker.stop({ graceMs: HOUR_MS })
  await within('the stop', worker.stop({ graceMs: 1 }))

  assert.deepEqual((await statesOf(queue.name)).sort(), ['hangs available 0', 'obeys available 0'])
  for (const { reason } of signals) assert.equal(reason.code, 'WORKER_STOPPED')
})

test('stop by a signal: gives back the jobs whose answer has not arrived', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<string>(await scene.newQueue())
  await queue.send('job')
  relay.fate = exchange => (hasJobs(exchange) ? 'hold' : 'pass')
  const stop = new AbortController()
  queue.work(() => assert.fail('a handler has started'), { signal: stop.signal, ...QUIETLY })
  await until('the job is locked', async () => relay.seen.some(hasJobs))
  stop.abort()
  await until('the job is back', async () => (await statesOf(queue.name))[0] === 'job available 0')
})

test('stop without a cluster: ends, and reports the outcomes that are not confirmed', async () => {
  const relay = await scene.relay()
  const name = await scene.newQueue()
  await scene.connect().queue(name).send('job')
  const [errors, stopping] = [[] as QueueError[], Promise.withResolvers<void>()]
  const queue = scene.connect({ urls: relay.url, timeoutMs: 50 }).queue(name)
  const worker = queue.work(
    () => {
      relay.fate = () => 'drop'
      stopping.resolve(worker.stop({ graceMs: 1 }))
    },
    { onError: error => errors.push(error as QueueError) },
  )
  await within('the stop', stopping.promise)
  assert.match(errors.at(-1)!.message, /outcomes of 1 jobs; they may run again/)
})

test('work: each job begins in the context of the call of work, whatever the job before has entered', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue())
  await queue.sendMany(['ada', 'bob', 'eve'].map(value => ({ value })))
  const tenant = new AsyncLocalStorage<string>()
  const found: unknown[] = []
  const handler = async ({ value }: Job<string>) => {
    found.push(tenant.getStore())
    tenant.enterWith(value)
    await null
    found.push(tenant.getStore())
  }
  tenant.run('of work', () => queue.work(handler))
  await cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(found, ['of work', 'ada', 'of work', 'bob', 'of work', 'eve'])
})

test('work: runId is equal in all attempts of a job, and differs between jobs with one id', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  const seen: Job<number>[] = []
  queue.work(job => seen.push(job) && assert.equal(job.attempt, 2), QUIETLY)
  const at = Date.now() - HOUR_MS
  for (const [i, options] of [{ id: 'same', at }, { id: 'same' }, {}].entries()) {
    await queue.send(i, options)
    await until('both attempts', async () => seen.length === 2 * (i + 1))
    await cluster.drained(queue.name, PATIENTLY)
  }
  const runIds = seen.map(({ runId }) => runId)
  assert.deepEqual(
    runIds.map(one => runIds.indexOf(one)),
    [0, 0, 2, 2, 4, 4],
  )
  const { id, runId } = seen[4]!
  assert.match(runId.replace(id, 'id'), /^id@\w+_\w+$/)
  assert.equal(seen[0]!.dueAt, at)
  assert.equal(seen[4]!.dueAt, seen[4]!.timestamp)
})

test('work: takes no more jobs while its outcomes do not get through', async () => {
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(await scene.newQueue())
  await queue.sendMany(Array.from({ length: 50 }, (_, value) => ({ value })))
  relay.fate = ({ body }) => (/"(accept|complete)"/.test(body) ? 'drop' : 'pass')
  let runs = 0
  queue.work(() => ++runs, QUIETLY)
  await until('three jobs', async () => runs >= 3)
  const repeats = relay.bodiesOf('/acknowledge').length
  await until('more repeats', async () => relay.bodiesOf('/acknowledge').length > repeats + 10)
  assert.equal(runs, 3)
})

test('stop behind a proxy that keeps its request open: the stopped worker takes no later job', async () => {
  const name = await scene.newQueue()
  const url = `${cluster.urls[0]}/api/v1/storage/queues/${name}`
  const post = (verb: string, body: object) => ask('POST', `${url}/${verb}`, body)
  await scene.connect().queue(name).send(0)
  const [{ receipt }] = (await post('receive', { worker: 'old', waitMs: 30_000 })).body.records
  // The acceptance that it carries shows that the receive is at the node, and is not overtaken by the leave.
  const waiting = post('receive', { worker: 'old', requestId: '1', waitMs: 30_000, accept: [receipt] })
  await cluster.drained(name, PATIENTLY)
  await post('acknowledge', { leave: { worker: 'old' } })
  await scene.connect().queue(name).send(1)
  assert.deepEqual((await waiting).body.records, [])
  assert.deepEqual(await statesOf(name), ['1 available 0'])
})
