// The run ids and the keys that the jobs of events get.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ReplayOptions } from '../../packages/dmq-queue/src/index.ts'
import { ask } from '../harness/http.ts'
import { until } from '../harness/until.ts'
import { create, dmq, drain, numbers, scene, useScene, write } from './event-scene.ts'
import { HOUR_MS, PATIENTLY, QUIETLY } from './scene.ts'

useScene()

test('a queue with the name of a deleted one gives no run id again, and finds its jobs by position', async () => {
  const runIds: string[] = []
  for (const order of ['first', 'second', 'third']) {
    const queue = await create('charges')
    await queue.publish(order)
    await queue.sendSignal('0-0', 'ok', order)
    runIds.push((await drain(queue, job => job.waitForSignal('ok')))[0]!.runId)
    assert.equal(await queue.result('0-0'), order)
    assert.match((await dmq('job', 'show', 'charges', '0:0')).out, new RegExp(order))
    assert.equal((await dmq('queue', 'delete', 'charges', '--yes')).code, 0)
  }
  assert.equal(runIds[0], '0-0')
  assert.equal(new Set(runIds).size, 3)
})

test('a signal for a position reaches the job there, also if that has an id of its own', async () => {
  const queue = await create('reminders')
  queue.work(job => job.waitForSignal('ok'), QUIETLY)
  await dmq('produce', 'reminders', '--value', '1', '--delay', '1ms', '--id', 'rem-1')
  await until('it waits', async () => (await queue.job('rem-1'))?.waitsFor)
  await dmq('job', 'signal', 'reminders', '0:0', '--name', 'ok', '--value', '7')
  assert.equal(await queue.result('rem-1'), 7)
})

test('keyBy gives a send its key, and leaves a tombstone that of its record', async () => {
  const queue = await create('rows', { keyBy: 'id', order: 'key' })
  await scene.cluster.produce('rows', { key: '7', value: '{"id":7}' }, { key: '7', value: null })
  await queue.send({ id: 7, isSent: true })
  const jobs = await drain(queue, ({ value, attempt }) => assert(value?.isSent || !value || attempt > 1))
  assert.deepEqual(
    jobs.map(({ key, value }) => [key, value]),
    [{ id: 7 }, { id: 7 }, null, { id: 7, isSent: true }].map(value => ['7', value]),
  )
  await queue.send({ id: 7 }, { key: 'own' })
  await queue.send({})
  assert.deepEqual((await drain(queue)).map(({ key }) => key).sort(), [null, 'own'])
})

test('keyBy gives children and repeating jobs their keys, before that of a parent', async () => {
  const queue = await create('families', { keyBy: 'account' })
  const children = [
    { id: 'own', value: { account: 'b' } },
    { id: 'inherits', value: {} },
  ]
  await queue.send({ account: 'a' }, { id: 'parent', children })
  await queue.repeat('nightly', { account: 'c' }, { every: '1h' })
  await scene.cluster.advance(HOUR_MS)
  await until('the run is there', async () => (await queue.counts()).available === 3)
  const keys = Object.fromEntries((await drain(queue)).map(({ id, key }) => [id, key]))
  assert.deepEqual(keys, { own: 'b', inherits: 'a', parent: 'a', nightly: 'c' })
})

test('an event without a key goes to the partition of the field by which a queue is ordered', async () => {
  const ordered = await create('accounts', { keyBy: 'account', order: 'key', partitions: 6 })
  await create('a-later-team', { topic: 'accounts', keyBy: 'n', order: 'key' })
  const source = await create('source')
  await ordered.publish({ account: 'a' }, { key: 'a' })
  for (const n of numbers(6)) {
    await ordered.publish({ account: 'a', n })
    await source.send(n)
    await drain(source, job => job.publish('accounts', { value: { account: 'a' } }))
  }
  await scene.cluster.idle(source.name, PATIENTLY)
  const records = await scene.cluster.records('accounts')
  assert.deepEqual(
    [
      records.length,
      new Set(records.map(({ partition }) => partition)).size,
      records.filter(({ key }) => key).length,
    ],
    [13, 1, 1],
  )
})

test('so does one that is encoded by a schema', async () => {
  await create('encoded', { keyBy: 'account', order: 'key', partitions: 6 })
  const schema = JSON.stringify({ type: 'record', name: 'E', fields: [{ name: 'account', type: 'string' }] })
  await ask('POST', `${scene.cluster.schemaRegistryUrl}/subjects/encoded-value/versions`, { schema })
  const source = await create('encoder')
  for (const n of numbers(6)) {
    await source.send(n)
    await drain(source, job => job.publish('encoded', { value: { account: 'a' }, schema: 'latest' }))
    await scene.cluster.idle(source.name, PATIENTLY)
  }
  const partitions = (await scene.cluster.records('encoded')).map(({ partition }) => partition)
  assert.deepEqual([partitions.length, new Set(partitions).size], [6, 1])
})

test('a signal that is not kept reaches no later event, whatever its timestamp says', async () => {
  const queue = await create('approvals')
  await queue.send(0, { key: 'k', delay: '300d' })
  await queue.sendSignal({ key: 'k' }, 'ok', 'stale', { keep: 0 })
  await scene.cluster.produce('approvals', { key: 'k', value: '1', timestamp: 1 })
  queue.work(async job => (await job.waitForSignal('ok', { timeout: 1 })) ?? 'timeout', QUIETLY)
  assert.equal(await queue.result('0-0'), 'timeout')
})

test('an application starts on a topic that has grown, and is told that from is ignored', async () => {
  await create('growing', { partitions: 2 })
  await write('growing', 1)
  await dmq('topic', 'alter', 'growing', '--partitions', '4')
  await create('growing', { partitions: 2 })
  await assert.rejects(create('late', { topic: 'growing', partitions: 1 }), /partitions is 4, not 1/)
  await assert.rejects(create('growing', { partitions: 5 }), /partitions is 4, not 5/)
  assert.match((await dmq('queue', 'create', 'growing', '--from', 'latest')).err, /only for a new queue/)
})

test('a replay by time takes the events with those timestamps wherever they lie, also parked ones', async () => {
  const queue = await create('days', { fair: true })
  const eventsAt = (timestamp: number, count: number) =>
    numbers(count).map(() => ({ key: 'k', value: `${timestamp}`, timestamp }))
  await scene.cluster.produce('days', ...eventsAt(3_000, 2), ...eventsAt(2_000, 1_200), ...eventsAt(1_000, 3))
  await scene.cluster.produce('days', ...eventsAt(3_000, 4), ...eventsAt(2_000, 5))
  await drain(queue)
  async function replayed(options: ReplayOptions): Promise<unknown> {
    const atMost = await queue.replay(options)
    const days = Map.groupBy(await drain(queue), ({ value }) => value)
    return [atMost, ...Array.from(days, ([day, jobs]) => [day, jobs.length])]
  }
  // No event lies before the first of 3,000 ms, so all that run were written late.
  const day = ['--from', new Date(2_000).toISOString(), '--to', new Date(3_000).toISOString()]
  assert.match(
    (await dmq('queue', 'replay', 'days', ...day)).out,
    /^up to 1,?214 events would run again\. 1214 of them lie at or behind the first event of a later time/,
  )
  assert.deepEqual(await replayed({ from: new Date(2_000), to: new Date(3_000) }), [1_214, [2_000, 1_205]])
  assert.deepEqual(await replayed({ from: new Date(3_000) }), [1_214, [3_000, 6]])
  assert.deepEqual(await replayed({ from: { 0: 1_202 }, to: { 0: 1_204 } }), [2, [1_000, 2]])
})

test('a replay with the ends of a dry run leaves out the events that came since', async () => {
  const queue = await create('counted')
  const writeAt = async (...timestamps: number[]) => {
    await scene.cluster.produce(
      'counted',
      ...timestamps.map(timestamp => ({ value: `${timestamp}`, timestamp })),
    )
    await drain(queue)
  }
  const range = { from: new Date(1_000), to: new Date(2_000) }
  const replay = async (more: object) =>
    (
      await ask('POST', `${scene.cluster.urls[0]}/api/v1/storage/queues/counted/replay`, {
        ...range,
        ...more,
      })
    ).body
  await writeAt(1_001, 3_000, 1_002)
  const shown = await replay({ dryRun: true })
  assert.deepEqual({ ...shown }, { events: 3, beforeTo: 1, ends: [3] })
  await writeAt(1_003, 1_004)
  assert.deepEqual({ ...(await replay({ ends: shown.ends })) }, { ...shown })
  assert.deepEqual(
    (await drain(queue)).map(({ value }) => value),
    [1_001, 1_002],
  )
})
