// Queues whose nodes do not reach each other.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { ask } from '../harness/http.ts'
import { sharedScene } from './delivery-scene.ts'
import { interceptCalls } from './leader-calls.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('a queue on a full disk', () => {
  const shared = sharedScene(1)

  test('the room of its finished jobs is freed, although no record follows them', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'full')
    for (const id of 'abc') await queue.change([{ add: { id, value: id.repeat(200_000) } }])
    const { broker } = scene.cluster.nodes.running[0]!
    const { hosted } = queue.leader().store.queueLog
    // Its segment is closed and compacted with the jobs in it.
    await scene.advance(2 * HOUR_MS)
    await broker.compactor.runDueWork()
    assert.ok(hosted.bytes > 600_000)

    t.mock.getter(broker, 'writeFault', () => 'the disk is full')
    const ends = (await scene.take('full', 3)).map(({ status }) => ({
      end: { id: status!.id, lock: status!.lock!, outcome: 'completed', keep: { count: 0 } } as const,
    }))
    await queue.change(ends)
    await broker.compactor.runDueWork()
    assert.ok(hosted.bytes < 20_000, `the schedule has ${hosted.bytes} bytes`)
  })
})

describe('a queue whose leader stops', () => {
  const shared = sharedScene(1)

  test('a worker whose locks are in doubt is not told that there are no jobs, and its repeat gets them from the next leader', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'doubted')
    await queue.add('a')
    const { leaders, receiver } = scene.cluster.nodes.running[0]!.jobs

    // The lock is committed, but the node loses its lead before it knows that, and cannot give the job back.
    interceptCalls(t, leaders, 'take', async take => {
      await take()
      receiver.stop()
      return UNKNOWN
    })
    t.mock.method(leaders, 'giveBack', async () => UNKNOWN)
    const request = { worker: 'w', requestId: '1', waitMs: 60_000 }
    const url = `${scene.cluster.storage[0]!.url}/api/v1/storage/queues/doubted/receive`
    const { status, body } = await ask('POST', url, request)
    assert.deepEqual([status, body.error?.code], [503, 'COORDINATOR_NOT_AVAILABLE'])

    await scene.bounce(1, ['doubted', 'doubted.scheduled'])
    const jobs = await scene.receive('doubted', { ...request, isRepeat: true })
    assert.deepEqual(
      jobs.map(({ value, status }) => [value, status!.starts, status!.stalls]),
      [['a', 1, 0]],
    )
    await scene.accept('doubted', jobs)
  })
})
