// The slots of a queue, where a test needs its leader.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { isAtLimit } from 'dmq-wire/rest/queue-counts'
import { droppedRowsIn } from '../../src/storage-node/jobs/store/changes/dropped-locks.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('the slots of a queue', () => {
  const shared = sharedScene(1)

  test("a removed job that still runs keeps its key's slot at the next leader, until its worker ends it", async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'removed', { maxRunningPerKey: 1 })
    const bounce = () => scene.bounce(1, ['removed', 'removed.scheduled'])
    await queue.send(['a1', 'a2'], 'a')
    const running = await scene.take('removed', 1)
    await queue.change([{ remove: { id: 'a1', evenIfActive: true } }])
    await bounce()
    await queue.send(['b1'], 'b')
    assert.deepEqual(valuesOf(await scene.take('removed', 1)), ['b1'])
    await scene.accept('removed', running)
    await until('its row is gone', async () => droppedRowsIn(queue.leader().store.table).length === 0)
    assert.deepEqual(valuesOf(await scene.take('removed', 1)), ['a2'])
  })

  for (const how of ['cancelled', 'removed, and its id is sent again'])
    test(`a running job that is ${how} frees its key's slot when its worker ends it`, async () => {
      const { scene } = shared
      const name = `ended-${how.length}`
      const queue = await queueIn(scene, name, { order: 'key' })
      await queue.add(['a1'], { key: 'a', descendants: [{ queue: name, id: 'c', value: 'c' }] })
      await scene.accept(name, await scene.take(name, 1))
      const running = await scene.take(name, 1)
      await queue.send(['a2'], 'a')
      if (how === 'cancelled') await queue.change([{ cancel: { id: 'a1' } }])
      else {
        await queue.change([{ remove: { id: 'a1', evenIfActive: true } }])
        await queue.send(['a1'], 'a')
      }
      assert.deepEqual([(await queue.phases()).running, await scene.receive(name)], [0, []])
      await scene.acknowledge(name, { accept: running.map(({ receipt }) => receipt) })
      assert.equal((await queue.phases()).available, 1)
      assert.deepEqual(valuesOf(await scene.take(name, 1)), ['a2'])
    })

  test("a cancelled job keeps its key's slot through a renewal, and frees it with an end by its id", async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'renewed', { order: 'key' })
    await queue.add(['a1'], { key: 'a', descendants: [{ queue: 'renewed', id: 'c', value: 'c' }] })
    await scene.accept('renewed', await scene.take('renewed', 1))
    const { receipt } = (await scene.take('renewed', 1))[0]!
    const { lock } = (await queue.leader().store.statusAt(queue.leader().store.table.first('active')))!.claim!
    await queue.send(['a2'], 'a')
    await queue.change([{ cancel: { id: 'a1' } }])
    await scene.acknowledge('renewed', { renew: [receipt] })
    assert.equal((await queue.phases()).available, 0)
    await queue.change([{ end: { id: 'a1', outcome: 'completed', lock } }])
    assert.equal((await queue.phases()).available, 1)
  })

  for (const [hold, fair] of [
    ['holdsKey', true],
    ['holdsKey', false],
    ['holdsQueue', true],
    ['holdsQueue', false],
  ] as const)
    test(`after ${hold} its job is first again, also before its delay is looked at, with fair ${fair}`, async t => {
      const { scene } = shared
      const queue = await queueIn(scene, `${hold}-${fair}`, { fair })
      await queue.send(['a1', 'a2'], 'a')
      const [job] = await scene.take(queue.name, 1)
      const { task } = queue.leader().promotion
      for (const name of ['run', 'runWithin'] as const) t.mock.method(task, name, async () => {})
      await scene.acknowledge(queue.name, {
        release: [{ receipt: job!.receipt, delayMs: HOUR_MS, counts: false, [hold]: true }],
      })
      const { dueAt } = (await queue.read({ ids: ['a1'] })).jobs[0]!
      if (hold === 'holdsQueue') assert.equal((await scene.describe(queue.name)).heldUntil, dueAt)
      await scene.advance(HOUR_MS)
      assert.deepEqual(valuesOf(await scene.take(queue.name, 1)), ['a1'])
    })

  test('a job that is put off without a hold goes last, so that it cannot starve the job that it waits for', async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'polling')
    await queue.send(['polls', 'awaited'], 'a')
    const [job] = await scene.take('polling', 1)
    await scene.acknowledge('polling', { release: [{ receipt: job!.receipt, delayMs: 1, counts: false }] })
    await queue.until({ polls: 'waiting' })
    assert.deepEqual(valuesOf(await scene.take('polling', 1)), ['awaited'])
  })

  test("a queue is at its workers' rate limit between two full windows, and no longer when they fall behind", async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'window', { lockMs: 12 * HOUR_MS })
    await queue.send(named('job', 20))
    const window = { max: 4, ms: 2 * HOUR_MS }
    const take = (max: number) =>
      queue.change([{ take: { worker: 'w', request: '', max, lockMs: 0, window } }])
    const seen = async () => {
      const view = await scene.describe('window')
      return [isAtLimit(view), view.startable]
    }
    await take(3)
    assert.deepEqual(await seen(), [false, 17])
    await take(1)
    assert.deepEqual(await seen(), [true, 4])
    await scene.advance(window.ms)
    assert.deepEqual(await seen(), [true, 4])
    await take(1)
    await scene.advance(window.ms / 2)
    assert.deepEqual(await seen(), [false, 15])
    await take(1)
    assert.deepEqual(await seen(), [true, 4])
  })

  test('the slot of a removed job is free at the next leader when its lock is over', async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'lapsed', { maxRunningPerKey: 1, lockMs: HOUR_MS })
    await queue.send(['a1', 'a2'], 'a')
    await scene.take('lapsed', 1)
    await queue.change([{ remove: { id: 'a1', evenIfActive: true } }])
    await scene.bounce(1, ['lapsed', 'lapsed.scheduled'])
    await queue.untilPhases({ blocked: 1 })
    await scene.advance(HOUR_MS)
    assert.deepEqual(valuesOf(await scene.take('lapsed', 1)), ['a2'])
  })
})
