// A queue keeps its jobs apart from its topic, however the libraries and the commands add them.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, afterEach, before, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { shareGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/share-groups.ts'
import { Application } from '../bullmq/application.ts'
import { runDmq } from '../harness/cli.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { storedStatus, storedStatuses } from '../harness/statuses.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const dmq = (input: string, ...args: string[]) =>
  runDmq(scene.cluster.restUrl, input, [...args, '--timeout', '120s'])

test('each send through a bare queue is an add, in its order, and a cancel still works', async () => {
  const name = await scene.newQueue()
  const queue = scene.connect().queue<number>(name)
  const ids = await Promise.all([1, 2, 3].map(value => queue.send(value)))
  ids.push(...(await queue.sendMany([{ value: 4 }, { value: 5 }])))
  assert.deepEqual(
    (await queue.jobs({ state: 'available' })).map(({ id }) => id),
    ids,
  )

  const fresh = () => scene.connect().queue<number>(name)
  const duplicates: string[] = []
  for (const value of [6, 7])
    await fresh().send(value, { id: 'once', unique: '1h', onDuplicate: id => duplicates.push(id) })
  await fresh().send(8, { id: 'later', delayMs: HOUR_MS })
  assert.deepEqual([duplicates, (await storedStatus(queue, 'later'))?.state], [['once'], 'delayed'])
  await fresh().cancel('later')

  const values: number[] = []
  queue.work(({ value }) => values.push(value))
  await scene.cluster.drained(name, PATIENTLY)
  assert.deepEqual(
    [values, await queue.job('later'), await scene.cluster.records(name)],
    [[1, 2, 3, 4, 5, 6], null, []],
  )
})

test('a cancel and a send of one id keep their order, and close waits for the first send of a connection', async () => {
  const name = await scene.newQueue()
  const queue = scene.connect().queue(name)
  const later = (id: string) => queue.send(1, { id, delayMs: HOUR_MS })
  for (const round of [1, 2])
    await Promise.all([
      later(`gone ${round}`),
      queue.cancel(`gone ${round}`),
      queue.cancel(`kept ${round}`),
      later(`kept ${round}`),
    ])
  assert.deepEqual(
    (await queue.jobs({ state: 'scheduled' })).map(({ id }) => id),
    ['kept 1', 'kept 2'],
  )

  const closing = scene.connect()
  const sending = closing.queue(name).send(1)
  await closing.close()
  assert.equal((await queue.job(await sending))?.phase, 'available')
})

test('dmq job send adds lines, delayed and unique jobs, and dmq produce writes to the topic', async () => {
  const name = await scene.newQueue()
  for (const [input, ...args] of [
    ['1\n2\n'],
    ['', '--value', '3', '--delay', '1h', '--id', 'later', '--key', 'k'],
    ['', '--value', '4', '--id', 'once', '--unique', '1h'],
  ]) {
    const { code, err } = await dmq(input!, 'job', 'send', name, ...args)
    assert.equal(code, 0, err)
  }
  const queue = scene.connect().queue(name)
  const later = await queue.job('later')
  assert.deepEqual([later?.phase, later?.key, later?.value], ['scheduled', 'k', 3])
  assert.deepEqual(
    (await storedStatuses(queue, { state: 'waiting' })).map(({ value }) => value),
    [1, 2, 4],
  )
  await dmq('5', 'produce', name)
  assert.equal((await scene.cluster.records(name)).length, 1)
})

test('dmq explain names the other readers of the topic, and share consumers are refused', async t => {
  const name = await scene.newQueue()
  await scene.connect().createQueue('second', { topic: name })
  await until('the reader is named', async () =>
    /1 other group reads: "second"/.test((await dmq('', 'explain', 'queue', name)).out),
  )

  const client = await RawClient.connect(Number(scene.cluster.brokers[0]!.split(':').at(-1)))
  t.after(() => client.close())
  const joining = { groupId: name, memberId: 'm', memberEpoch: 0, rackId: null, subscribedTopicNames: [name] }
  assert.match(
    (await client.ask(shareGroupHeartbeat, 1, joining)).errorMessage!,
    /is a .*queue.*choose another group id/,
  )
})

test('a busy worker of BullMQ ends a job and gets the next in one request', async t => {
  const relay = await scene.relay()
  const backend = dmqBackend({ urls: relay.url, timeoutMs: PATIENTLY.withinMs })
  const app = new Application(createRequire(import.meta.url)('bullmq'), backend)
  t.after(() => app.close())
  const queue = app.queue('busy')
  await queue.addBulk(Array.from({ length: 20 }, (_, data) => ({ name: 'job', data })))
  const seen: number[] = []
  const worker = app.worker('busy', async ({ data }: any) => void seen.push(data), { lockDuration: HOUR_MS })
  await new Promise(resolve => worker.on('completed', ({ data }: any) => data === 19 && resolve(null)))

  const kinds = relay
    .bodiesOf('/tracked/change')
    .map(({ changes }) => changes.map((change: object) => Object.keys(change)[0]).join())
  assert.deepEqual(seen, [...Array(20).keys()])
  assert.deepEqual(
    kinds.filter(one => /end|take/.test(one)),
    Array(20).fill('end,take'),
  )
  const withJobs = relay.seen.filter(
    ({ path, answer }) => path.endsWith('/receive') && answer?.includes('"receipt"'),
  )
  assert.equal(withJobs.length, 1)
})
