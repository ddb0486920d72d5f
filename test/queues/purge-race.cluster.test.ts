import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '../../src/clients/queue-library/index.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { interceptCall } from './leader-calls.ts'
import { QueueScene } from './queue-scene.ts'

test('a record that was locked just before a purge gets no status after it', async t => {
  await using cluster = await InnerCluster.start()
  await using connection = connect({ urls: cluster.storage[0]!.url })
  const scene = new QueueScene(cluster)

  for (const [name, which, left] of [
    ['all', {}, []],
    ['one-key', { key: 'a' }, ['b']],
  ] as const) {
    await scene.createOnTopic({ name, track: true, partitions: 1 })
    await scene.send(name, ['first'])
    await scene.acknowledge(name, { accept: [(await scene.take(name, 1))[0]!.receipt] })
    await scene.send(
      name,
      ['a', 'b'].map(key => ({ key, value: key })),
    )
    const late = interceptCall(t, cluster.nodes.running[0]!.jobs.tracked, 'begin', async begin => {
      await connection.queue(name).purge(which)
      return begin()
    })
    const jobs = await scene.receive(name, { max: 2, waitMs: 0 })
    assert.deepEqual([late.mock.callCount(), jobs.map(({ value }) => value)], [1, left])
    assert.equal((await scene.describe(name)).tracked!.active, left.length)
  }
})
