import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { createTopic } from '../harness/kafka-cluster.ts'

test('records are deleted before an offset or a time, and bad requests delete nothing', async () => {
  await using cluster = await InnerCluster.start(2)
  await createTopic(cluster, 't', { numPartitions: 2, replicationFactor: 2 })
  await createTopic(cluster, 'keyed', { config: { 'cleanup.policy': 'compact' } })
  const days = [5, 3, 1].flatMap(age =>
    [0, 1].map(partition => ({ partition, value: 'x', timestamp: Date.now() - age * 86_400_000 })),
  )
  const body = days.map(line => `${JSON.stringify(line)}\n`).join('')
  const headers = { 'content-type': 'application/x-ndjson' }
  assert.equal(
    (await fetch(`${cluster.storage[0]!.url}/api/v1/storage/records/t`, { method: 'POST', body, headers }))
      .status,
    200,
  )
  const remove = (...args: string[]) => cluster.dmq('topic', 'delete-records', ...args)
  const counts = async () =>
    (await cluster.read('/topics/t/logs')).body.partitions.map(({ records }: any) => records)

  for (const [args, text] of [
    [['t', '--before', '1'], /has 2 partitions, each with offsets of its own/],
    [['t', '-p', '0', '--before', '4'], /t-0 ends at 3/],
    [['t', '--before', 'yesterday'], /expected an offset, a time/],
    [['keyed', '--before', 'latest'], /cleanup.policy=compact,delete/],
  ] as const)
    await assert.rejects(remove(...args), ({ stderr }: any) => text.test(stderr))
  assert.match(
    await remove('t', '--before', '2d', '--dry-run'),
    /WOULD DELETE.*\n +0 +0 to 1 +2\n +1 +0 to 1 +2/,
  )
  assert.deepEqual(await counts(), [3, 3])

  await remove('t', '-p', '1', '--before', '1')
  assert.deepEqual(await counts(), [3, 2])
  await remove('t', '--before', '2d')
  assert.match(await cluster.dmq('topic', 'describe', 't'), /holds +2 records/)
  await remove('t', '--before', 'latest')
  assert.deepEqual(await counts(), [0, 0])
})
