import assert from 'node:assert/strict'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

test('the only copy of a record is damaged: an operator gives it up, and the others leave the failing disk', async () => {
  await using cluster = await startKafkaCluster(2)
  await createTopic(cluster, 'orders')
  for (const value of ['first', 'second', 'third']) await cluster.dmq('produce', 'orders', '--value', value)

  const node = cluster.storage[0]!
  await node.end('SIGTERM')
  const [path] = globSync(join(node.folder, 'records/logs/*/*.log')) as [string]
  writeFileSync(path, readFileSync(path, 'latin1').replace('second', 'SECOND'), 'latin1')
  node.start()
  await cluster.ready()

  await cluster.dmq('reassign', 'start', 'orders-0=102')
  await until('the move has met the damage', async () =>
    /^ *101 +1 +1$[^$]*--give-up/m.test(await cluster.dmq('topic', 'damage', 'orders-0').catch(String)),
  )
  const { lost } = JSON.parse(await cluster.dmq('topic', 'damage', 'orders-0', '--give-up', '--json'))
  assert.deepEqual(lost, [{ brokerId: 101, from: 1, to: 2 }])

  await until('the partition has moved', async () => {
    const { body } = await cluster.read('/topics/orders/partitions/0')
    return body.replicas.join() === '102'
  })
  assert.deepEqual((await cluster.dmq('consume', 'orders')).match(/first|second|third/gi), ['first', 'third'])
})
