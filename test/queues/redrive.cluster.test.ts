import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changeAll } from 'dmq-wire/rest/client/change-all'
import { Cluster } from '../harness/cluster.ts'
import { QueueScene } from './queue-scene.ts'

const JOBS = 2_500

test('a redrive goes on when the leader of its queue is killed, and every dead job comes back', async () => {
  await using cluster = await Cluster.start({ metadata: 1, storage: 3 })
  const storage = [...cluster.storage]
  const scene = new QueueScene({
    storage,
    write: (...call) => cluster.write(...call),
    caughtUp: async () => {},
  })
  await scene.create({ name: 'mails', partitions: 3 })
  await scene.send(
    'mails',
    Array.from({ length: JOBS }, (_, i) => ({ key: `${i}`, value: `${i}` })),
  )
  await scene.kill('mails', JOBS)
  const { leader } = (await scene.write('GET', '/topics/mails.scheduled')).partitions[0]
  const victim = storage.splice(
    storage.findIndex(({ entry }) => entry.id === leader),
    1,
  )[0]!

  await changeAll(
    async body => {
      if (body.after !== undefined && victim.running) await victim.end('SIGKILL')
      return scene.write('POST', '/queues/mails/change-jobs', body)
    },
    { action: 'retry', state: 'dead' },
  )
  assert.equal(victim.running, false)
  const { available, dead } = await scene.describe('mails')
  assert.deepEqual([available, dead], [JOBS, 0])
})
