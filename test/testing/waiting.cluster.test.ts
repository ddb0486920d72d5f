import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Topics } from '../../src/testing/topics.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'

test('a wait for records reads the topic once, however many come meanwhile', async t => {
  await using cluster = await InnerCluster.start()
  const topics = new Topics(cluster.nodes)
  await topics.create('orders', {})
  const reads = t.mock.method(cluster.nodes.leaderOf('orders', 0)!, 'read')
  const values = Array.from({ length: 30 }, (_, i) => `${i}`)

  const waiting = topics.records('orders', { atLeast: values.length, withinMs: 150_000 })
  for (const value of values) await topics.produce('orders', [{ value }])
  assert.deepEqual(
    (await waiting).map(({ value }) => value),
    values,
  )
  assert.equal(reads.mock.calls.filter(call => call.arguments[0].offset === 0).length, 1)
})
