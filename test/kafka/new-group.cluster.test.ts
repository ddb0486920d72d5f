import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { member, range, sorted, writeNumbers } from './group-member.ts'

test('reset-offsets: prepares the first group of a cluster, which then begins there', async () => {
  await using cluster = await InnerCluster.start(3)
  const kafka = clientOf(cluster.nodes.addresses)
  await createTopic(cluster, 'orders')
  await writeNumbers(kafka, 'orders', 0, 10)
  const reset = (...more: string[]) => cluster.dmq('group', 'reset-offsets', 'audit', ...more)

  await assert.rejects(reset('--to', '7', '--yes'), /no consumer group audit\. To prepare it .*--topic/)
  await assert.rejects(reset('--shift', '1', '--topic', 'orders', '--yes'), /no offset to shift/)
  await assert.rejects(reset('--to', '7', '--topic', 'missing', '--yes'), /UNKNOWN_TOPIC/)
  assert.match(
    await reset('--to', '7', '--topic', 'orders'),
    /^group audit does not exist yet, .*orders-0 +- +7/s,
  )
  assert.match(await cluster.dmq('group', 'list'), /there are no consumer groups/)

  assert.match(await reset('--to', '7', '--topic', 'orders', '--yes'), /^group audit is created/)
  assert.match(await reset('--shift', '0'), /^PARTITION.*orders-0 +7 +7/s)
  const read: number[] = []
  const consumer = await member(kafka, 'audit', 'orders', read)
  await until('it has read the last record', async () => read.includes(9))
  assert.deepEqual(sorted(read), range(10).slice(7))
  await assert.rejects(reset('--to', '0', '--topic', 'orders', '--yes'), /GROUP_NOT_EMPTY/)
  await consumer.disconnect()
})

test('reset-offsets: makes no consumer group of the name of a queue', async () => {
  await using cluster = await InnerCluster.start(1)
  await cluster.dmq('queue', 'create', 'emails')
  await assert.rejects(
    cluster.dmq('group', 'reset-offsets', 'emails', '--topic', 'emails', '--to', '0', '--yes'),
    /emails is a queue/,
  )
})
