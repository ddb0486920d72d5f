// Direct queues whose nodes do not reach each other.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

describe('a direct queue whose topic is not served', () => {
  const shared = sharedScene(1)

  test('a record that has become a job before the switch does not run again when that job is gone', async t => {
    const { scene } = shared
    const queue = await directQueueIn(scene, 'adopted', { direct: false, track: true })
    await scene.send('adopted', ['a'])
    const [first] = await scene.take('adopted', 1)
    const { id, lock } = first!.status!
    await queue.change([{ end: { id, lock: lock!, outcome: 'postponed' } }])
    assert.deepEqual((await queue.read({ ids: [id] })).jobs[0]!.position, { partition: 0, offset: 0 })

    const { tracked, receiver } = scene.cluster.nodes.running[0]!.jobs
    const cuts = [
      t.mock.method(tracked, 'followUp', async () => false),
      t.mock.method(receiver, 'receive', () => new Promise(() => {})),
    ]
    await scene.known(scene.create({ name: 'adopted', direct: true }))
    const [{ status, partition }] = (await scene.take('adopted', 1)) as any
    assert.equal(partition, -1)
    await queue.change([
      { end: { id: status.id, lock: status.lock, outcome: 'completed', keep: { count: 0 } } },
    ])
    for (const { mock } of cuts) mock.restore()

    await scene.bounce(1, ['adopted', 'adopted.scheduled'])
    await scene.send('adopted', ['b'])
    assert.deepEqual(valuesOf(await scene.take('adopted', 1)), ['b'])
    await until('only that is left', async () => (await scene.describe('adopted')).lag === 1)
    assert.deepEqual(await scene.receive('adopted'), [])
  })
})
