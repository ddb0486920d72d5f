// A purge takes a parent before its children, of whose end it would die.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('purges of flows', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = () => queueIn(shared.scene, `flows-${++queues}`)

  test('a purge also takes a parent first that has gone on, and waits behind its other children', async () => {
    const queue = await newQueue()
    const child = (id: string, more = {}) => ({ queue: queue.name, id, value: id, ...more })
    const others = Array.from({ length: 450 }, (_, i) => child(`child-${i}`))
    await queue.add(['parent'], {
      priority: 2,
      delayMs: HOUR_MS,
      descendants: [child('fails', { ifFailed: 'runParent' }), ...others],
    })
    await until('all are there', async () => (await queue.phases()).available === 451)
    await shared.scene.acknowledge(queue.name, {
      reject: [{ receipt: (await shared.scene.take(queue.name, 1))[0]!.receipt }],
    })
    await until('the parent has gone on', async () => (await queue.phases()).scheduled === 1)
    const preview = await queue.changeAll({ action: 'purge', state: 'unfinished', dryRun: true })
    assert.equal(preview.changed, 451)
    const { changed } = await queue.changeAll({ action: 'purge', state: 'unfinished' })
    assert.deepEqual([changed, await queue.list({ state: 'all' })], [451, ['fails']])
  })

  test('a purge takes a parent before its children in the same queue, so that it does not die of them', async () => {
    const queue = await newQueue()
    await queue.add(['parent'], {
      descendants: named('child', 600).map(id => ({ queue: queue.name, id, value: id })),
    })
    await queue.untilPhases({ available: 600 })
    assert.equal((await queue.changeAll({ action: 'remove', state: 'unfinished' })).changed, 601)
    assert.deepEqual(await queue.list({ state: 'all' }), [])
  })

  test('a purge takes a parent that was blocked after its children, which are parents too', async () => {
    const queue = await newQueue()
    await queue.add(['parent'])
    const lock = (await shared.scene.take(queue.name, 1))[0]!.status!.lock!
    const descendants = [
      ...named('part', 2_500).map(id => ({ queue: queue.name, id, value: id })),
      ...named('row', 2_500).map((id, under) => ({ queue: queue.name, id, value: id, under })),
    ]
    await queue.change([{ attach: { id: 'parent', lock, descendants } }])
    await queue.untilPhases({ available: 2_500, blocked: 2_500 })
    await queue.change([{ end: { id: 'parent', lock, outcome: 'waiting' } }])
    await queue.untilPhases({ blocked: 2_501 })
    const { changed } = await queue.changeAll({ action: 'purge', state: 'unfinished' })
    assert.deepEqual([changed, await queue.list({ state: 'all' })], [5_001, []])
  })
})
