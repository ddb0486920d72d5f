import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { type Queue, Reject, Retry } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { served } from '../queues/queue-scene.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

const STATES = ['scheduled', 'available', 'running', 'retrying', 'blocked', 'dead'] as const

let scene: Scene
before(async () => {
  const users = {
    sender: { password: 'secret', send: ['mails'] },
    runner: { password: 'secret', work: ['mails'] },
    manager: { password: 'secret', manage: ['mails'] },
    operator: { password: 'secret', roles: ['operator'] },
    root: { password: 'secret', roles: ['admin'] },
  } as const
  scene = await Scene.start({ security: { users } })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const as = (user: string) => scene.connect({ user, password: 'secret' })
const newQueue = async (options = {}) => as('root').queue<string>(await scene.newQueue(options))
const send = (queue: Queue<string>, ...values: string[]) => queue.sendMany(values.map(value => ({ value })))

/** Leaves one job in each state, whose value is that state. Resolves with a function that lets the running one end. */
async function fill(queue: Queue<string>): Promise<() => void> {
  await queue.send('scheduled', { delay: '1h' })
  await send(queue, 'dead', 'retrying')
  await queue.send('running', { key: 'k', id: 'taken', unique: '1h' })
  const ending = Promise.withResolvers<void>()
  const outcomes: Record<string, () => unknown> = {
    dead: () => Promise.reject(new Reject('no')),
    retrying: () => Promise.reject(new Retry('busy', { delayMs: HOUR_MS })),
    running: () => ending.promise,
  }
  const worker = queue.work(({ value }) => outcomes[value]!(), QUIETLY)
  await until('all three have begun', async () => {
    const { dead, retrying, running } = await queue.counts()
    return dead === 1 && retrying === 1 && running === 1 && (await queue.jobs({ state: 'dead' })).length === 1
  })
  void worker.pause()
  await send(queue, 'available')
  return ending.resolve
}

async function statesIn(queue: Queue<string>): Promise<string[]> {
  const lists = await Promise.all(STATES.map(state => queue.jobs({ state })))
  for (const { phase, value } of lists.flat()) assert.equal(value, phase)
  return lists.flat().map(({ phase }) => phase)
}

test('jobs are listed by state, and a purge of one state spares all others and the taken ids', async () => {
  const queue = await newQueue()
  const end = await fill(queue)
  const left = ['scheduled', 'available', 'running', 'retrying', 'dead']
  for (const state of ['available', 'scheduled', 'dead', 'retrying'] as const) {
    assert.deepEqual(await statesIn(queue), left)
    assert.equal(await queue.purge({ state }), 1)
    left.splice(left.indexOf(state), 1)
  }
  assert.deepEqual(await statesIn(queue), ['running'])
  const duplicates: string[] = []
  await queue.send('again', { id: 'taken', unique: '1h', onDuplicate: id => duplicates.push(id) })
  end()
  await scene.cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(duplicates, ['taken'])
})

test('a purge of the available jobs takes those of all partitions that wait for their key, and none that is sent later', async () => {
  const queue = await newQueue({ partitions: 3, order: 'key' })
  await queue.sendMany(Array.from({ length: 300 }, (_, i) => ({ value: `${i}`, key: `k${i % 6}` })))
  const begun: string[] = []
  const ending = Promise.withResolvers<void>()
  queue.work(({ value }) => begun.push(value) && ending.promise, { concurrency: 20 })
  await until(
    'the first of each key runs',
    async () => (await queue.counts()).running === 6 && begun.length === 6,
  )
  assert.equal(await queue.purge({ state: 'available' }), 294)
  await queue.send('later', { key: 'k0' })
  ending.resolve()
  await scene.cluster.drained(queue.name, PATIENTLY)
  assert.deepEqual(begun.sort(), ['0', '1', '2', '3', '4', '5', 'later'])
})

test('a purge without a state takes all but the dead jobs; bad options name the good ones', async () => {
  const queue = await newQueue()
  await fill(queue)
  assert.deepEqual([await queue.purge(), await statesIn(queue)], [4, ['dead']])
  assert.match(
    (await failureOf(queue.purge({ state: 'done' as never }))).message,
    /expected one of scheduled, available, running, retrying/,
  )
  assert.match(
    (await failureOf(queue.jobs({ state: 'done' as never }))).message,
    /expected one of scheduled, /,
  )
})

test('a paused queue takes jobs, and hands them out when it is resumed', async () => {
  const queue = await newQueue()
  await queue.pause()
  const done: string[] = []
  const worker = queue.work(({ value }) => done.push(value))
  await send(queue, 'a')
  await until('the worker has asked', async () => worker.status().isConnected)
  const { isPaused, available } = await queue.counts()
  assert.deepEqual([isPaused, available, done], [true, 1, []])
  await queue.resume()
  await until('it has run', async () => done.length === 1)
})

test('a paused worker ends its job, gives the others back uncounted, and goes on with another concurrency', async () => {
  const queue = await newQueue()
  await send(queue, 'a', 'b', 'c', 'd')
  const attempts: number[] = []
  const ends: (() => void)[] = []
  const worker = queue.work(
    ({ attempt }) => new Promise<void>(end => attempts.push(attempt) && ends.push(end)),
    { prefetch: 2 },
  )
  await until('it holds three', async () => (await queue.counts()).running === 3 && ends.length === 1)
  let hasPaused = false
  const pausing = worker.pause().then(() => (hasPaused = true))
  await until('two are back', async () => (await queue.counts()).available === 3)
  assert.deepEqual([hasPaused, worker.status().isPaused], [false, true])
  ends[0]!()
  await pausing
  assert.equal(ends.length, 1)

  worker.resume()
  await until('the next runs', async () => ends.length === 2)
  worker.concurrency = 3
  await until('all run', async () => worker.status().running === 3 && ends.length === 4)
  assert.deepEqual([attempts, worker.concurrency], [[1, 1, 1, 1], 3])
  assert.throws(
    () => Object.assign(worker, { concurrency: 0 }),
    /concurrency is 0; expected a whole number from 1/,
  )
})

test('manage lets a user look up, list, count, retry, remove and purge; send and work do not, and none of them may pause', async () => {
  const own = await as('root').createQueue<string>('mails', { lockMs: HOUR_MS })
  await fill(own)
  const [scheduled, dead] = [
    ...(await own.jobs({ state: 'scheduled' })),
    ...(await own.jobs({ state: 'dead' })),
  ]
  for (const user of ['sender', 'runner']) {
    const queue = as(user).queue('mails')
    for (const call of [
      () => queue.job(dead!),
      () => queue.retry(dead!),
      () => queue.remove(dead!),
      () => queue.purge(),
      () => queue.pause(),
    ])
      assert.match((await failureOf(call())).code, /AUTHORIZATION_FAILED/)
  }
  const queue = as('manager').queue<string>('mails')
  assert.deepEqual(await statesIn(queue), ['scheduled', 'available', 'running', 'retrying', 'dead'])
  assert.deepEqual([(await queue.job(dead!))!.value, (await queue.counts()).scheduled], ['dead', 1])
  assert.deepEqual(
    [await queue.retry(dead!), await queue.remove(scheduled!), await queue.purge()],
    [true, true, 4],
  )
  for (const call of [() => queue.pause(), () => queue.publish('new')])
    assert.match((await failureOf(call())).code, /AUTHORIZATION_FAILED/)
})

test('an operator lists and pauses a repeating job without seeing its value, and cannot stop it', async () => {
  const { name } = await newQueue()
  await as('root').queue(name).repeat('nightly', 'secret', { cron: '@yearly' })
  const at = `${scene.cluster.urls[0]}/api/v1/storage/schedules/${name}.scheduled/repeats`
  const login = { authorization: `Basic ${btoa('operator:secret')}` }
  await served(() => ask('POST', `${at}/pause`, { name: 'nightly' }, login))
  const [{ isPaused, job }] = (await served(() => ask('GET', at, undefined, login))).repeats
  assert.deepEqual(
    [isPaused, job, (await ask('POST', `${at}/stop`, { name: 'nightly' }, login)).status],
    [true, null, 403],
  )
})
