// The sends of a connection keep their order, from its first call on.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Queue } from '../../packages/dmq-queue/src/index.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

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

test('send order: jobs with different options keep their order', async () => {
  const name = await scene.newQueue({ order: 'key' })
  const queue = scene.connect().queue<number>(name)
  await queue.sendMany(MIXED)
  assert.deepEqual(await run(queue, MIXED.length), IN_ORDER)
  assert.deepEqual(await scene.cluster.records(name), [])
})

test('send order: a cancel that is not awaited takes the job before it, and not the one behind it', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  const later = (value: number, id: string) => queue.send(value, { id, delayMs: HOUR_MS })
  await Promise.all([later(1, 'a'), queue.cancel('a'), later(2, 'b'), queue.cancel('b'), later(3, 'b')])
  assert.deepEqual(
    (await queue.jobs({ state: 'scheduled' })).map(({ id, value }) => [id, value]),
    [['b', 3]],
  )
})

test('send order: a job that follows a cancel of its id stays ahead of later jobs', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue({ order: 'key' }))
  const send = (value: number, id: string) => queue.send(value, { id, key: 'account' })
  for (const id of ['a', 'b']) {
    await Promise.all([queue.cancel(id), send(1, id), send(2, `after ${id}`)])
    assert.deepEqual(await run(queue, 2), [1, 2])
  }
})

test('send order: of many cancels and delayed jobs of one id, the last job stays', async () => {
  const queue = scene.connect().queue<number>(await scene.newQueue())
  const pairs = Array.from({ length: 50 }, (_, i) => [
    queue.cancel('a'),
    queue.send(i, { id: 'a', delayMs: HOUR_MS }),
  ])
  await Promise.all(pairs.flat())
  assert.deepEqual(await scene.valuesIn(queue.name), [49])
})

test('send order: calls that find no cluster fail together, and a signal ends its own at once', async () => {
  const name = await scene.newQueue()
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
  assert.deepEqual(
    (await Promise.all(calls)).map(({ code }) => code),
    ['UNREACHABLE', 'ABORTED', 'UNREACHABLE', 'UNREACHABLE'],
  )
})
