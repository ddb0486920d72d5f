const assert = require('node:assert/strict')

/** The body of the test. It uses nothing of a runner, so each runner can run it. */
exports.writeAndRead = async startCluster => {
  const cluster = await startCluster({ topics: { orders: 1 } })
  await cluster.produce('orders', { key: 'o-1', value: Uint8Array.of(255) })

  const [{ key, valueBytes }] = await cluster.records('orders', { atLeast: 1 })
  assert.equal(key, 'o-1')
  // Some runners give a test classes of its own. Bytes and errors must be of those.
  assert.deepEqual(valueBytes, Uint8Array.of(255))
  await assert.rejects(cluster.createTopic('orders'), error => error instanceof Error)

  await cluster.stop()
}
