// A call on a flow resolves only when all its queues have applied it. The nodes take such small steps that a few jobs need many.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { type NewChild, type Queue, Reject, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import { runCommand } from '../harness/cli.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, Scene } from './scene.ts'

const password = 'secret'
const users = {
  root: { password, roles: ['admin'] },
  clerk: { password, manage: ['allowed', 'above', 'deleted'] },
} as const

let scene: Scene
before(async () => {
  scene = await Scene.start({ security: { users }, config: { 'storage.small-job-steps': 'true' } })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const as = (user: string) => scene.connect({ user, password })
const newQueue = async (options = {}) => as('root').queue<unknown>(await scene.newQueue(options))
const range = (length: number) => Array.from({ length }, (_, i) => i)
const quietly = { onError: () => {} }

async function dmq(...args: string[]): Promise<string> {
  const env = { DMQ_BOOTSTRAP: scene.cluster.restUrl, DMQ_USER: 'root', DMQ_PASSWORD: password }
  const { code, out, err } = await runCommand([...args, '--timeout', '120s'], { env })
  assert.equal(code, 0, err)
  return out
}

async function unfinishedIn(queue: Queue<unknown>): Promise<number> {
  const { available, running, blocked } = await queue.counts()
  return available + running + blocked
}

/** Three parents below the root, with twenty children each. */
async function newFlow() {
  const [top, middle, bottom] = [await newQueue(), await newQueue(), await newQueue()]
  const leaves = range(20).map((value): NewChild => ({ queue: bottom, value }))
  const children = range(3).map(value => ({ queue: middle, value, children: leaves }))
  await top.send('root', { id: 'root', children })
  return { top, middle, bottom, children }
}

test('a send, a cancel, a retry and a removal have each reached the last level when they resolve', async () => {
  const { top, bottom } = await newFlow()
  const counts = [await unfinishedIn(bottom)]
  for (const call of ['cancelFlow', 'retry', 'remove'] as const) {
    assert.equal(await top[call]('root'), true)
    counts.push(await unfinishedIn(bottom))
  }
  assert.deepEqual(counts, [60, 0, 60, 0])
})

test('so have the commands, and a redrive', async () => {
  const { top, middle, bottom } = await newFlow()
  const counts: number[] = []
  for (const verb of ['cancel-flow', 'retry']) {
    await dmq('job', verb, top.name, 'root')
    counts.push(await unfinishedIn(bottom))
  }
  await bottom.purge()
  counts.push(await unfinishedIn(middle))
  await until('the root is dead', async () => (await top.job('root'))?.phase === 'dead')
  await dmq('queue', 'redrive', top.name)
  counts.push(await unfinishedIn(bottom))
  await dmq('job', 'remove', top.name, 'root')
  assert.deepEqual([...counts, await unfinishedIn(bottom)], [0, 60, 0, 60, 0])
})

test('the duplicate of a flow waits for the first', async () => {
  const [top, bottom] = [await newQueue(), await newQueue()]
  const options = { id: 'root', children: range(60).map(value => ({ queue: bottom, value })) }
  const first = top.send('root', options)
  await until('it is stored', () => top.job('root'))
  await as('root').queue(top.name).send('root', options)
  assert.equal(await unfinishedIn(bottom), 60)
  await first
})

test('a retry says that a queue is missing, and a cancel has nothing to tell that', async () => {
  const { top, bottom } = await newFlow()
  await dmq('queue', 'delete', bottom.name, '--yes')
  assert.equal(await top.cancelFlow('root'), true)
  const { code, message, mayBeStored } = await failureOf(top.retry('root'))
  assert.deepEqual([code, mayBeStored], ['FLOW_INCOMPLETE', true])
  assert.match(message, new RegExp(`the queue ${bottom.name} does not take it \\(there is no such queue\\)`))
  await scene.createQueue(bottom.name)
  await until('the cluster has finished it', async () => (await unfinishedIn(bottom)) === 60)
})

test('a cancel says that it may not reach the children that a descendant has added', async () => {
  await scene.createQueue('allowed')
  const [allowed, other] = [as('root').queue('allowed'), await newQueue()]
  await allowed.send('root', {
    id: 'root',
    children: [{ value: 'middle' }, { value: 'delayed', delayMs: HOUR_MS }],
  })
  allowed.work(() => {
    throw new WaitFor([{ queue: other, value: 'leaf' }])
  }, quietly)
  await until('the leaf is there', async () => (await unfinishedIn(other)) === 1)
  const { code, message } = await failureOf(as('clerk').queue('allowed').cancelFlow('root'))
  assert.equal(code, 'FLOW_INCOMPLETE')
  assert.match(message, new RegExp(`descendants in the queue ${other.name} are left`))
  assert.deepEqual([(await allowed.counts()).scheduled, await unfinishedIn(other)], [0, 1])
  await allowed.cancelFlow('root')
  assert.equal(await unfinishedIn(other), 0)
})

test('cancel and reschedule reach a delayed parent that waits for its children', async () => {
  const [top, bottom] = [await newQueue(), await newQueue()]
  for (const id of ['cancelled', 'moved'])
    await top.send(id, { id, delayMs: HOUR_MS, children: [{ queue: bottom, value: id }] })
  await top.send('due', { id: 'due', children: [{ queue: bottom, value: 'due' }] })
  await Promise.all([top.cancel('cancelled'), top.cancel('due')])
  assert.notEqual(await top.reschedule('moved', { delayMs: 0 }), null)
  assert.equal(await top.job('cancelled'), null)
  for (const queue of [top, bottom]) queue.work(({ value }) => value)
  assert.deepEqual([await top.result('moved'), await top.result('due')], ['moved', 'due'])
})

test('a retry adds a unique child again, and nobody else gets its id', async () => {
  const queue = await newQueue()
  const child = { value: 'receipt', id: 'receipt', unique: '24h' }
  await queue.send('order', { id: 'order', children: [child] })
  await queue.cancelFlow('order')
  await queue.send('other', { id: 'other', children: [child] })
  assert.match((await queue.job('other'))!.reason!, /has its id/)
  await queue.retry('order')
  queue.work(({ value }) => value)
  assert.equal(await queue.result('order'), 'order')
})

test('under order by key, parents begin in the order of their release', async () => {
  const [top, bottom] = [await newQueue({ order: 'key' }), await newQueue()]
  bottom.work(({ value }) => value === 2 && Promise.reject(new Reject('no')), quietly)
  for (const value of range(5)) {
    const id = await top.send(value, { key: 'a', children: [{ queue: bottom, value, ifFailed: 'ignore' }] })
    await until('it is released', async () => (await top.job(id))!.blockedBy !== 'children')
  }
  const ran: unknown[] = []
  top.work(({ value }) => void ran.push(value))
  await until('all have run', async () => ran.length === 5)
  assert.deepEqual(ran, range(5))
})

test('a send waits for the children of a parent that has died of the first', async () => {
  const [top, middle, bottom] = [await newQueue(), await newQueue(), await newQueue()]
  await bottom.send('in the way', { id: 'taken' })
  const leaves = range(60).map(
    (value): NewChild => ({ queue: bottom, value, ...(value === 0 && { id: 'taken' }) }),
  )
  await top.send('root', { children: [{ queue: middle, value: 'middle', children: leaves }] })
  assert.equal(await unfinishedIn(bottom), 60)
})

test('a removal or a cancel that comes during a removal waits for that', async () => {
  for (const isCancel of [false, true]) {
    const { top, middle, bottom } = await newFlow()
    const [first] = await middle.jobs()
    const [queue, id] = isCancel ? [middle, first!.id!] : [top, 'root']
    const removing = queue.remove(id)
    await until('it is gone', async () => (await queue.job(id)) === null)
    await (isCancel ? top.cancelFlow('root') : as('root').queue(top.name).remove('root'))
    assert.equal(await unfinishedIn(bottom), 0)
    await removing
  }
})

test('a retry fails also if the parents that wait for a missing queue differ in size', async () => {
  const [top, middle, bottom] = [await newQueue(), await newQueue(), await newQueue()]
  const children = [1, 2, 3].map(size => ({
    queue: middle,
    value: size,
    children: range(size).map(value => ({ queue: bottom, value })),
  }))
  await top.send('root', { id: 'root', children })
  await top.cancelFlow('root')
  await dmq('queue', 'delete', bottom.name, '--yes')
  assert.match((await failureOf(top.retry('root'))).message, /but 6 jobs of its flow did not hear of it/)

  // The flow that is stuck fails no redrive of others.
  const worker = middle.work(() => Promise.reject(new Reject('no')), quietly)
  await top.sendMany(range(5).map(value => ({ value, children: [{ queue: middle, value }] })))
  await until('their parents are dead', async () => (await top.counts()).dead === 5)
  await worker.stop()
  assert.match(await dmq('queue', 'redrive', top.name), /^5 jobs redriven/)
})

test('who may manage a queue that is deleted can cancel a flow with children there', async () => {
  for (const name of ['above', 'deleted']) await scene.createQueue(name)
  const above = as('clerk').queue('above')
  await as('root')
    .queue('above')
    .send('root', { id: 'root', children: [{ queue: 'deleted', value: 1 }] })
  await dmq('queue', 'delete', 'deleted', '--yes')
  assert.equal(await above.cancelFlow('root'), true)
})

test('close waits for the send of a flow', async () => {
  const [top, bottom] = [await newQueue(), await newQueue()]
  const connection = as('root')
  const children = range(60).map(value => ({ queue: bottom.name, value }))
  const sending = connection.queue(top.name).send('root', { children })
  await connection.close()
  assert.equal(await unfinishedIn(bottom), 60)
  await sending
})

test('a node that does not lead the queue passes each call on', async () => {
  await using two = await Scene.start({ brokers: 2, config: { 'storage.small-job-steps': 'true' } })
  const name = await two.newQueue()
  for (const url of two.cluster.urls) {
    const queue = two.connect({ urls: url }).queue(name)
    await queue.send('root', { id: 'root', children: range(10).map(value => ({ value })) })
    const counts = []
    for (const call of ['cancelFlow', 'retry', 'remove'] as const) {
      await queue[call]('root')
      counts.push(await unfinishedIn(queue))
    }
    assert.deepEqual(counts, [0, 11, 0])
  }
})
