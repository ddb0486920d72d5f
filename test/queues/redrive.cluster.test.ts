import assert from 'node:assert/strict'
import { test } from 'node:test'
import { redriveAll } from '../../src/shared/protocol/rest/queue-counts.ts'
import { Cluster } from '../harness/cluster.ts'
import { QueueScene } from './queue-scene.ts'

const JOBS = 2_500

test('a redrive goes on when the coordinator of its queue is killed, and every dead job comes back', async () => {
  await using cluster = await Cluster.start({ metadata: 1, storage: 3 })
  const storage = [...cluster.storage]
  const scene = new QueueScene({
    storage,
    write: (...call) => cluster.write(...call),
    caughtUp: async () => {},
  })
  await scene.createOnTopic({ name: 'mails', partitions: 3 })
  await scene.send(
    'mails',
    Array.from({ length: JOBS }, (_, i) => ({ key: `${i}`, value: `${i}` })),
  )
  await scene.kill('mails', JOBS)
  const { coordinator } = await scene.describe('mails')
  const victim = storage.splice(
    storage.findIndex(({ entry }) => entry.id === coordinator),
    1,
  )[0]!

  // A redrive ends early, and says so, if a partition has no leader for a while.
  for (let isOver = false, runs = 0; !isOver; runs++) {
    assert.ok(runs < 20)
    const { stalled } = await redriveAll(async next => {
      const step = scene.write('POST', '/queues/mails/redrive', next === null ? {} : { next })
      if (next !== null && victim.running) await victim.end('SIGKILL')
      return step
    })
    isOver = stalled === null
  }
  assert.equal(victim.running, false)
  const { available, dead } = await scene.describe('mails')
  assert.deepEqual([available, dead], [JOBS, 0])
})
