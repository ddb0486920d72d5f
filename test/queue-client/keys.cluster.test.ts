// Fair queues and the limits of keys, as a program and an operator use them.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { type Queue, Reject, Retry, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import { runDmq } from '../harness/cli.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start({ brokers: 1 })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const dmq = (...args: string[]) => runDmq(scene.cluster.restUrl, '', [...args, '--timeout', '120s'])
const newQueue = async (settings = {}): Promise<Queue<any>> =>
  scene.connect().queue(await scene.newQueue(settings))
const send = (queue: Queue<any>, key: string | undefined, count: number) =>
  queue.sendMany(Array.from({ length: count }, (_, i) => ({ value: `${key} ${i}`, key })))
const untilCounts = (queue: Queue<any>, wanted: Record<string, number>) =>
  until(`the counts ${JSON.stringify(wanted)}`, async () => {
    const counts: any = await queue.counts()
    return Object.entries(wanted).every(([name, count]) => counts[name] === count)
  })

test('the job of a small key runs before the backlog of a large one, also if the queue becomes fair later', async () => {
  const queue = await newQueue()
  await send(queue, 'large', 300)
  await send(queue, 'small', 2)
  await send(queue, undefined, 2)
  await dmq('queue', 'create', queue.name, '--fair')
  await until('it is fair', async () =>
    (await dmq('queue', 'describe', queue.name)).out.match(/fair +by key/),
  )
  const ran: string[] = []
  queue.work(({ value }) => void ran.push(value), { concurrency: 1, prefetch: 0 })
  // Which key is next after these depends on how long each has run.
  await until('three have run', async () => ran.length >= 3)
  assert.deepEqual(ran.slice(0, 3).sort(), ['large 0', 'small 0', 'undefined 0'])
})

test('commands show no partition and no offset for a job that is not in the topic', async () => {
  const queue = await newQueue({ fair: true })
  const id = await queue.send(1, { key: 'acme' })
  assert.match((await dmq('job', 'list', queue.name)).out, /^\S+ +available .* acme /m)
  queue.work(() => Promise.reject(new Reject('no')), QUIETLY)
  await untilCounts(queue, { dead: 1 })
  await until('its dead letter is listed', async () =>
    /^\S+ +dead .* acme /m.test((await dmq('job', 'list', queue.name, '--state', 'dead')).out),
  )
  const { out } = await dmq('job', 'show', queue.name, id)
  assert.deepEqual([/^state +dead/m.test(out), /^at /m.test(out)], [true, false])
})

test('a handler holds its key alone, whose jobs are counted apart until an operator resumes it', async () => {
  const queue = await newQueue({ fair: true })
  await send(queue, 'limited', 3)
  let isLimited = true
  queue.work(
    ({ key }) => {
      if (key === 'limited' && isLimited)
        throw new Retry('429', { delayMs: HOUR_MS, counts: false, holdsKey: true })
    },
    { concurrency: 1, ...QUIETLY },
  )
  await untilCounts(queue, { retrying: 1, blocked: 2, running: 0 })
  await send(queue, 'other', 5)
  await untilCounts(queue, { completed: 5, available: 0, blocked: 2 })
  const { limitedBy, blocked, retrying, until: end } = await queue.key('limited')
  assert.deepEqual([limitedBy, blocked, retrying, end! > Date.now() + HOUR_MS / 2], ['hold', 2, 1, true])
  assert.deepEqual(
    (await queue.jobs({ state: 'blocked', key: 'limited' })).map(
      ({ value, blockedBy }) => `${value} ${blockedBy}`,
    ),
    ['limited 1 key', 'limited 2 key'],
  )
  assert.deepEqual(await queue.jobs({ state: 'available' }), [])
  assert.match(
    (await dmq('explain', 'queue', queue.name)).out,
    /2 jobs of \S+ wait for 1 key\n.*the key "limited" \(held until .*\) has 2 waiting jobs/,
  )
  assert.match((await dmq('queue', 'keys', queue.name)).out, /limited +0 +0 +0 +1 +2 .*held until/)

  isLimited = false
  await dmq('queue', 'set-key', queue.name, '--key', 'limited', '--resume')
  await untilCounts(queue, { completed: 7, retrying: 1, blocked: 0 })
})

test('a bad rate for a key is refused with a good one', async () => {
  const queue = await newQueue({ fair: true })
  assert.match((await failureOf(queue.setKey('a', { rate: 'often' }))).message, /rate.*often.*100\/1m/)
})

test('a send beyond the limit of its key is refused, in a bulk and as a flow too, and a duplicate is not', async () => {
  const queue = await newQueue({ maxJobsPerKey: 3 })
  await queue.send(0, { key: 'a', id: 'first', unique: 'untilDone' })
  const bulk: any = await failureOf(send(queue, 'a', 4))
  assert.equal(bulk.code, 'KEY_IS_FULL')
  assert.match(bulk.message, /the key "a" has 3 unfinished jobs in .*, and may have 3/)
  await queue.send(0, { key: 'a', id: 'first', unique: 'untilDone' })
  await send(queue, undefined, 5)
  const children = (count: number) => Array.from({ length: count }, (_, value) => ({ value }))
  assert.match(
    (await failureOf(queue.send('root', { key: 'b', children: children(3) }))).message,
    /flow has 4 jobs/,
  )
  await queue.send('root', { key: 'b', children: children(2) })
  assert.deepEqual([(await queue.key('b')).available, (await queue.counts()).available], [2, 10])

  await queue.setKey('a', { maxJobs: 4 })
  await send(queue, 'a', 1)
  assert.equal((await failureOf(send(queue, 'a', 1))).code, 'KEY_IS_FULL')
  assert.equal(await queue.purge({ key: 'a' }), 4)
  await send(queue, 'a', 4)
  assert.match((await dmq('queue', 'purge', queue.name, '--key', 'a', '--yes')).out, /^4 unfinished jobs/)
  assert.equal((await queue.counts()).available, 7)
})

for (const settings of [{ order: 'key' }, { maxRunningPerKey: 1, maxJobsPerKey: 3 }])
  test(`with ${JSON.stringify(settings)} a flow of one key finishes, and its parent goes before later jobs`, async () => {
    const queue = await newQueue(settings)
    const id = await queue.send('root', { key: 'k', children: [{ value: 'a' }, { value: 'b' }] })
    const ran: string[] = []
    queue.work(
      async ({ value, key, waits }) => {
        ran.push(`${value}:${key}`)
        if (value === 'b' && waits === 0) throw new WaitFor([{ value: 'c' }])
      },
      { concurrency: 4 },
    )
    await queue.result(id)
    assert.deepEqual(ran, ['a:k', 'b:k', 'c:k', 'b:k', 'root:k'])
  })

test('order by key holds through a backoff and refuses priorities, which a limit for each key takes', async () => {
  const queue = await newQueue({ order: 'key', backoff: 'fixed', backoffMs: 50 })
  await send(queue, 'k', 3)
  const ran: string[] = []
  queue.work(
    ({ value, attempt }) => {
      ran.push(value)
      if (value === 'k 0' && attempt < 3)
        throw attempt === 1 ? new Error('no') : new Retry('now', { delayMs: 0 })
      if (value === 'k 1') throw new Reject('never')
    },
    { concurrency: 4, ...QUIETLY },
  )
  await untilCounts(queue, { completed: 2, dead: 1 })
  assert.deepEqual(ran, ['k 0', 'k 0', 'k 0', 'k 1', 'k 2'])
  assert.match((await failureOf(queue.send(1, { key: 'k', priority: 1 }))).message, /no priority/)
  assert.deepEqual(
    [await queue.purge({ state: 'dead', key: 'x' }), await queue.purge({ state: 'dead', key: 'k' })],
    [0, 1],
  )
  await (await newQueue({ maxRunningPerKey: 1 })).send(1, { key: 'k', priority: 1, attempts: 50 })
})

test('a purge and a list refuse a key that is undefined', async () => {
  const queue = await newQueue()
  await send(queue, 'acme', 2)
  for (const call of [
    () => queue.purge({ key: undefined }),
    () => queue.purge({ state: 'completed', key: undefined }),
    () => queue.jobs({ key: undefined }),
  ])
    await assert.rejects(async () => call(), {
      code: 'INVALID_ARGUMENT',
      message: /^key is undefined/,
    })
  assert.equal((await queue.jobs()).length, 2)
})

test('each key that a send accepts can be listed, paused and purged', async () => {
  const queue = await newQueue({ fair: true })
  const keys = ['', 'k'.repeat(1_500), 'ü'.repeat(20_000)]
  for (const key of [...keys, `${keys[2]}!`, undefined]) await send(queue, key, 2)
  for (const key of keys) {
    assert.equal((await queue.jobs({ key })).length, 2)
    await queue.setKey(key, { isPaused: true })
    const { blocked, limitedBy } = await queue.key(key)
    assert.deepEqual([blocked, limitedBy], [2, 'paused'])
    assert.match((await dmq('queue', 'purge', queue.name, '--key', key)).out, /^2 unfinished jobs/)
  }
  assert.equal((await queue.jobs({ key: keys[1] }))[0]!.key, keys[1])
  for (const key of keys) assert.equal(await queue.purge({ key }), 2)
  assert.equal((await queue.counts()).available, 4)
})

test('while a worker runs the jobs of a key with a rate, a list has each once, and a purge leaves none', async () => {
  const queue = await newQueue({ fair: true, ratePerKey: '1000/s', attempts: 100 })
  const ids = await send(queue, 'acme', 1_200)
  let runs = 0
  const worker = queue.work(() => Promise.reject(new Error(`run ${++runs}`)), { concurrency: 8, ...QUIETLY })
  await until('it runs', async () => runs > 0)
  const listed = await Array.fromAsync(queue.jobs({ key: 'acme' }), ({ id }) => id)
  assert.deepEqual(listed.sort(), ids.sort())
  assert.equal(await queue.purge({ key: 'acme' }), 1_200)
  await worker.stop()
  assert.deepEqual(await queue.jobs({ state: 'all' }), [])
})

test('under order by key, the jobs behind a refused one of their key are refused too, and no others', async () => {
  const queue = await newQueue({ order: 'key', maxJobsPerKey: 3 })
  const children = [1, 2, 3].map(value => ({ value }))
  // The flow does not fit, and the single jobs behind it would. They take more than one request.
  const jobs = [
    { key: 'a', value: 0 },
    { key: 'a', value: 1, children: children.slice(1) },
    ...Array(1_200).fill({ key: 'a', value: 2 }),
    { key: 'b', value: 3 },
  ]
  const { outcomes } = await failureOf(queue.sendMany(jobs))
  assert.deepEqual(
    outcomes!.flatMap((one, i) => (typeof one === 'string' ? i : [])),
    [0, 1_202],
  )
})

test('a job that holds its key runs first again, and its handler sees the attempt that has not counted', async () => {
  const queue = await newQueue({ fair: true })
  const [id] = await send(queue, 'a', 5)
  const ran: unknown[] = []
  const handler = async ({ value, attempt, postponed }: any) => {
    if (ran.push([value, attempt, postponed?.count, postponed?.reason].join().replace(/,+$/, '')) === 1)
      throw new Retry('429', { delay: '10m', counts: false, holdsKey: true })
  }
  queue.work(handler, { concurrency: 1, prefetch: 4 })
  await untilCounts(queue, { retrying: 1, blocked: 4 })
  assert.equal((await queue.job(id!))!.reason, '429')
  await scene.cluster.advance(600_000)
  await untilCounts(queue, { completed: 5 })
  assert.deepEqual(ran, ['a 0,1', 'a 0,1,1,429', 'a 1,1', 'a 2,1', 'a 3,1', 'a 4,1'])
})

test('keys whose jobs are only retrying, dead or scheduled are listed with their last failures, sorted and searched', async () => {
  const queue = await newQueue({ fair: true, backoff: 'fixed', backoffMs: HOUR_MS, maxJobsPerKey: 12 })
  await send(queue, 'Acme Down', 12)
  await send(queue, 'bakery', 2)
  await queue.send(0, { key: 'acme later', delay: '1h' })
  queue.work(({ key }) => Promise.reject(key === 'bakery' ? new Reject('410') : new Error('503')), QUIETLY)
  await untilCounts(queue, { retrying: 12, dead: 2 })
  const listed = async (filter = {}) =>
    (await queue.keys(filter)).map(({ key, retrying, dead, isFull, lastFailure }) => [
      key,
      retrying,
      dead,
      isFull,
      lastFailure?.reason,
    ])
  const [down, later, bakery] = [
    ['Acme Down', 12, 0, true, 'Error: 503'],
    ['acme later', 0, 0, false, undefined],
    ['bakery', 0, 2, false, '410'],
  ]
  assert.deepEqual(await listed(), [down, later, bakery])
  assert.deepEqual(await listed({ by: 'failures' }), [down, bakery])
  assert.deepEqual(await listed({ by: 'full' }), [down])
  assert.deepEqual(await listed({ search: 'ACME' }), [down, later])
  const { out } = await dmq('explain', 'queue', queue.name)
  assert.match(
    out,
    /12 jobs of \S+ wait for a retry\n.*"Acme Down" \(full\) has 12 retrying jobs. Its last failure: Error: 503/,
  )
  assert.match(out, /refuses new jobs for 1 full key/)
  assert.match(
    (await dmq('job', 'list', queue.name, '--state', 'retrying', '--by-reason')).out,
    /^12 retrying jobs\n.*LAST FAILED.*12 +2\d+-.*Error: 503/s,
  )
})

test('a weight in a queue that is not fair is stored with a warning', async () => {
  for (const fair of [false, true]) {
    const queue = await newQueue({ fair })
    const { err } = await dmq('queue', 'set-key', queue.name, '--key', 'a', '--weight', '3')
    assert.deepEqual([/no effect/.test(err), (await queue.key('a')).settings], [!fair, { weight: 3 }])
  }
})
