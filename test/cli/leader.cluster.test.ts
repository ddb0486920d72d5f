import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'

test('an unclean election for all partitions goes on beyond those of one request', async () => {
  await using cluster = await InnerCluster.start(0)
  const register = (brokerId: number, more = {}) =>
    cluster.write('POST', '/brokers', { brokerId, host: 'localhost', port: 19_000 + brokerId, ...more })
  for (const brokerId of [1, 2]) await register(brokerId)
  for (const topicName of ['a', 'b'])
    await cluster.write('POST', '/topics', { topicName, assignments: Array(5_001).fill([1, 2]) })
  // The second broker leaves the ISRs first, so it may not lead when it is back.
  for (const id of [2, 1]) await register(id, { incarnationId: 'starts' })
  await register(2)

  const { out } = await runDmq(cluster.url, '', ['leader', 'elect', '--all', '--unclean', '--json'])
  const { results } = JSON.parse(out) as { results: { leader: number }[] }
  assert.equal(results.filter(({ leader }) => leader === 2).length, 10_002)
})
