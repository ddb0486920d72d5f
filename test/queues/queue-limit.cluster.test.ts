import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { QueueScene } from './queue-scene.ts'

test('the limit of queues: a further one is refused and leaves no topic, others go on, and a deletion makes room', async () => {
  await using cluster = await InnerCluster.start(1)
  const scene = new QueueScene(cluster)
  await scene.create({ name: 'first' })
  // Groups with long names, and then with ever shorter ones, take all the room that is left.
  await cluster.nodes.atController(async ({ controller }) => {
    const config = { 'share.delivery.count.limit': '3' }
    const add = (i: number, length: number) =>
      controller.duties.proposer
        .propose(
          { type: 'ChangeOwnConfigCommand', kind: 'group', name: `${i}`.padEnd(length, 'x'), config },
          { timeoutMs: 600_000 },
        )
        .catch(error => assert.equal(error.code, 'INVALID_REQUEST'))
    return Promise.all(Array.from({ length: 1_200 }, (_, i) => add(i, i < 1_100 ? 1_300 : 10)))
  })

  const { status, body } = await cluster.write('POST', '/queues', { name: 'more' })
  assert.deepEqual([status, body.error.code], [400, 'INVALID_REQUEST'])
  assert.match(body.error.message, /the limit of queues\. Delete queues that nobody needs/)
  assert.equal((await cluster.read('/topics/more')).status, 404)
  assert.equal((await scene.create({ name: 'first' })).isNew, false)
  await scene.write('DELETE', '/queues/first')
  assert.equal((await scene.create({ name: 'more' })).isNew, true)
})
