import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'

test('brokers that clients cannot reach are told of, and an address that nobody can reach is refused', async () => {
  await using cluster = await Cluster.start({
    metadata: 1,
    storage: 0,
    args: ['--session-timeout-ms', '3600000'],
  })
  const register = (brokerId: number, host: string, ...listeners: [string, string][]) =>
    cluster.write('POST', '/brokers', {
      brokerId,
      host,
      port: 8_081,
      listeners: listeners.map(([name, host]) => ({ name, host, port: 9_092 })),
    })
  for (const refused of [await register(1, '0.0.0.0'), await register(1, 'a', ['KAFKA', '::'])])
    assert.deepEqual([refused.status, /every address/.test(JSON.stringify(refused.body))], [400, true])

  await register(1, 'a')
  assert.match(await cluster.dmq('cluster'), /Kafka clients +are not served/)
  await register(2, 'b', ['KAFKA', 'b'])
  await register(3, 'c', ['KAFKA', 'c'], ['OUTSIDE', 'c'])
  const shown = await cluster.dmq('cluster')
  assert.match(shown, /broker 1 +has no listener.*\nbroker 2 +lacks the listener OUTSIDE.*\ntopics/)
  assert.match(await cluster.dmq('explain', 'broker', '2'), /lacks the listener OUTSIDE/)
})
