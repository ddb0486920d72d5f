// Where a change of many jobs ends, and that its count is true.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { DeliveryScene, sharedScene } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const RETRY_DEAD = { action: 'retry', state: 'dead' } as const

describe('the report of a change of many jobs', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = (more = {}) => queueIn(shared.scene, `report-${++queues}`, more)

  test('a removal takes a job whose data was changed since it began, and no delayed job that was sent since', async () => {
    const queue = await newQueue()
    await queue.send(named('a', 600))
    const { changed } = await queue.changeAll({ action: 'remove', state: 'unfinished' }, async request => {
      if (request > 1) return
      await queue.change([{ update: { id: 'a-7', value: 'new' } }])
      await queue.add(['later'], { delayMs: HOUR_MS })
    })
    assert.deepEqual([changed, await queue.list({})], [600, ['later']])
  })

  test('a purge of the running jobs leaves one that begins behind it', async () => {
    const queue = await newQueue()
    await queue.send([...named('a', 600), 'next'])
    await shared.scene.take(queue.name, 600)
    const { changed } = await queue.changeAll(
      { action: 'purge', state: 'running' },
      async request => request === 1 && shared.scene.take(queue.name, 1),
    )
    assert.deepEqual([changed, await queue.states('a-0', 'next')], [600, [undefined, 'active']])
  })
})

test('a retry of the dead jobs goes on at a new leader, and counts each once', async () => {
  await using cluster = await InnerCluster.start(3)
  const scene = new DeliveryScene(cluster)
  const queue = await queueIn(scene, 'mails')
  await queue.send(named('a', 600))
  await scene.kill('mails', 600)
  const { changed } = await queue.changeAll(RETRY_DEAD, async request => {
    if (request === 1)
      await scene.bounce(await scene.leaderOf('mails.scheduled'), ['mails', 'mails.scheduled', 'dlq.mails'])
  })
  assert.deepEqual([changed, (await queue.phases()).available], [600, 600])
})
