// The sends of a connection keep their order, whether or not it knows that their queue is direct.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Queue } from '../../src/clients/queue-library/index.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

/** On a topic each of these takes another way than the one before it. */
const MIXED = [{}, { name: 'payment' }, { id: 'a' }, {}, { id: 'b', unique: '1h' }, { attempts: 2 }, {}].map(
  (options, value) => ({ ...options, key: 'account', value }),
)
const IN_ORDER = MIXED.map(({ value }) => value)

async function run(queue: Queue<number>, count: number): Promise<number[]> {
  const ran: number[] = []
  await using _ = queue.work(({ value }) => void ran.push(value))
  await until(`${count} jobs have run`, async () => ran.length === count)
  return ran
}

test('send order: jobs with different options keep their order at the first send to a direct queue', async () => {
  const name = await scene.newQueue({ direct: true, order: 'key' })
  const queue = scene.connect().queue<number>(name)
  await queue.sendMany(MIXED)
  assert.deepEqual(await run(queue, MIXED.length), IN_ORDER)
  assert.deepEqual(await scene.cluster.records(name), [])
})

test('send order: it holds when the queue has become direct since the last send', async () => {
  const name = await scene.newQueue({ direct: false })
  const queue = scene.connect().queue<number>(name)
  await queue.send(-1)
  await run(queue, 1)
  await scene.connect().createQueue(name, { direct: true, order: 'key' })
  await Promise.all(MIXED.map(({ value, ...options }) => queue.send(value, options)))
  assert.deepEqual(await run(queue, MIXED.length), IN_ORDER)
})

for (const direct of [true, false])
  test(`send order: a cancel that is not awaited takes the job before it, and not the one behind it (direct: ${direct})`, async () => {
    const queue = scene.connect().queue<number>(await scene.newQueue({ direct }))
    const later = (value: number, id: string) => queue.send(value, { id, delayMs: HOUR_MS })
    await Promise.all([later(1, 'a'), queue.cancel('a'), later(2, 'b'), queue.cancel('b'), later(3, 'b')])
    assert.deepEqual(
      (await queue.jobs({ state: 'scheduled' })).map(({ id, value }) => [id, value]),
      [['b', 3]],
    )
  })

test('send order: the signal of a job that waits behind a plain one ends it at once, and later jobs still wait', async () => {
  const name = await scene.newQueue({ direct: true })
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(name)
  relay.fate = ({ path }) => (path.includes('/records/') ? 'drop' : 'pass')
  const abort = new AbortController()
  const first = queue.send(1)
  const aborted = failureOf(queue.send(2, { name: 'aborted', signal: abort.signal }))
  const last = queue.send(3, { name: 'last' })
  abort.abort()
  const { code, mayBeStored } = await aborted
  assert.deepEqual([code, mayBeStored], ['ABORTED', false])
  relay.fate = () => 'pass'
  await Promise.all([first, last])
  assert.deepEqual(await run(queue, 2), [1, 3])
})

test('send order: jobs that wait behind a plain one count towards the 128 MiB that may wait', async () => {
  const queue = scene.connect().queue<string>(await scene.newQueue({ direct: true }))
  const abort = new AbortController()
  const value = 'x'.repeat(2 ** 20)
  const plain = queue.send('plain')
  const behind = Array.from({ length: 129 }, () =>
    failureOf(queue.send(value, { name: 'large', signal: abort.signal })),
  )
  abort.abort()
  assert.deepEqual(
    (await Promise.all(behind)).map(({ code }) => code),
    [...Array(128).fill('ABORTED'), 'OVERLOADED'],
  )
  await Promise.all([plain, queue.send('small', { name: 'small' })])
})

for (const direct of [true, false])
  test(`send order: a job that follows a cancel of its id stays ahead of later jobs (direct: ${direct})`, async () => {
    const queue = scene.connect().queue<number>(await scene.newQueue({ direct, order: 'key' }))
    const send = (value: number, id: string) => queue.send(value, { id, key: 'account' })
    // The first round finds out whether the queue is direct.
    for (const id of ['a', 'b']) {
      await Promise.all([queue.cancel(id), send(1, id), send(2, `after ${id}`)])
      assert.deepEqual(await run(queue, 2), [1, 2])
    }
  })

test('send order: cancels and delayed jobs of one id share their requests in a plain queue', async () => {
  const name = await scene.newQueue({ direct: false })
  const relay = await scene.relay()
  const queue = scene.connect({ urls: relay.url }).queue<number>(name)
  const pairs = Array.from({ length: 50 }, (_, i) => [
    queue.cancel('a'),
    queue.send(i, { id: 'a', delayMs: HOUR_MS }),
  ])
  await Promise.all(pairs.flat())
  assert.equal(relay.seen.filter(({ body }) => body !== '').length, 1)
  assert.deepEqual(await scene.valuesIn(name), [49])
})

test('send order: calls that have waited behind one which found no cluster fail with it, and a signal ends their wait', async () => {
  const name = await scene.newQueue({ direct: true })
  const relay = await scene.relay()
  relay.fate = () => 'hold'
  const queue = scene.connect({ urls: relay.url, timeoutMs: 300 }).queue<number>(name)
  const abort = new AbortController()
  const calls = [
    queue.cancel('a'),
    queue.send(1, { id: 'a', name: 'aborted', signal: abort.signal }),
    queue.send(2, { id: 'a', name: 'behind a cancel' }),
    queue.cancel('a'),
  ].map(failureOf)
  abort.abort()
  assert.equal((await Promise.race(calls)).code, 'ABORTED')
  for (const { code, message, mayBeStored } of await Promise.all(calls.slice(2))) {
    assert.deepEqual([code, mayBeStored], ['UNREACHABLE', false])
    assert.match(message, /^it has waited for an earlier call, and is not stored/)
  }
})
