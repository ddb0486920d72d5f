// Guards of tiered storage that no ordinary run needs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BucketError } from '../../src/shared/io/bucket.ts'
import { until } from '../harness/until.ts'
import { findingOf, logOf, numbers, read, startTiered, TIERED, write } from './scene.ts'

const KEPT = { 'local.retention.ms': '-2' }

test('a replica evicts only what it has found in the bucket itself', async () => {
  await using cluster = await startTiered([1], KEPT)
  await write(cluster, [0])
  await cluster.uploaded()
  const { bucket } = cluster
  const get = bucket.readPart.bind(bucket)
  bucket.readPart = () => Promise.reject(new BucketError('no permission to read', 'refused'))
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await findingOf(cluster, /TIER_FAILS.*no permission to read/, cluster.anHour)
  assert.equal((await logOf(cluster)).localStartOffset, 0)
  bucket.readPart = get
  await cluster.evict()
})

test('nothing is evicted if tiered storage was switched off while the bucket was asked', async () => {
  await using cluster = await startTiered([1], KEPT)
  await write(cluster, [0])
  await cluster.uploaded()
  const { bucket } = cluster
  const get = bucket.readPart.bind(bucket)
  const answer = Promise.withResolvers<void>()
  let isAsked = false
  bucket.readPart = async (...part) => {
    const content = await get(...part)
    isAsked = true
    await answer.promise
    return content
  }
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await until('the check has begun', async () => {
    void cluster.anHour()
    return isAsked
  })
  const tier = cluster.replicaOn(1).tier!
  const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
  await cluster.write('PATCH', '/topics/x', { config: off })
  await until('the broker knows', async () => !tier.isOn)
  const looked = tier.runDueWork(true)
  answer.resolve()
  await looked
  assert.deepEqual([(await logOf(cluster)).startOffset, await read(cluster)], [0, [0]])
})

test('compacted records are not uploaded', async () => {
  const compacted = { 'remote.storage.enable': 'false', 'cleanup.policy': 'compact', 'segment.ms': '1000' }
  await using cluster = await startTiered([1], compacted)
  await write(cluster, numbers(0, 5), 'x', 'key')
  await cluster.inTime('it is compacted', async () => (await read(cluster)).length === 1)
  await cluster.write('PATCH', '/topics/x', { config: { 'cleanup.policy': 'delete' } })
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await write(cluster, [5])
  await findingOf(cluster, /it was compacted up to offset 5/, cluster.anHour)
  assert.deepEqual(cluster.keys(), [])

  await cluster.dmq('topic', 'delete-records', 'x', '--before', '5')
  await cluster.evict()
  assert.deepEqual(await read(cluster, 'x', 5), [5])
})

test('the sweep of a deleted topic spares objects of later leader epochs', async () => {
  await using cluster = await startTiered()
  await write(cluster, [0])
  await cluster.evict()
  const later = cluster.keys()[0]!.replace(/\d+-\d+-1-\w+$/, '000000000002-1000-1-00000000')
  cluster.bucket.objects.set(later, Buffer.from('of a cluster that has gone on'))
  await cluster.write('DELETE', '/topics/x')
  await cluster.inTime(
    'the topic is swept',
    async () => (await cluster.read('/tiers')).body.deletedTopics === 0,
  )
  assert.deepEqual(cluster.keys(), [later])
})

test('an object that cannot be deleted is a finding and is logged, and stops no other', async () => {
  await using cluster = await startTiered()
  for (const value of numbers(0, 4)) {
    await write(cluster, [value])
    await cluster.evict()
  }
  const { bucket } = cluster
  const [locked, , , last] = cluster.keys()
  const remove = bucket.remove.bind(bucket)
  bucket.remove = key =>
    key === locked ? Promise.reject(new BucketError(`${key} is locked`, 'refused')) : remove(key)
  await cluster.dmq('topic', 'delete-records', 'x', '--before', '3')
  await findingOf(cluster, /tiered storage of x-0 fails.* is locked/, cluster.anHour)
  assert.deepEqual(cluster.keys(), [locked, last])

  await cluster.write('DELETE', '/topics/x')
  await findingOf(cluster, /cannot delete the objects of a deleted topic.* is locked/, cluster.anHour)
  assert.deepEqual(cluster.keys(), [locked])
  for (let i = 0; i < 3; i++) await cluster.anHour()
  const lines = cluster.nodes.logs.all.filter(line => line.includes(`the deleted topic ${cluster.topicId}`))
  assert.equal(lines.length, 1)
  assert.match(lines[0]!, /cannot delete all objects.* is locked/)
  bucket.remove = remove
  await cluster.inTime('it is deleted', () => cluster.keys().length === 0)
})

test('a partition whose uploads are refused is a finding, and stops no other', async () => {
  await using cluster = await startTiered()
  const { bucket, topicId } = cluster
  const put = bucket.write.bind(bucket)
  bucket.write = (key, body) =>
    key.includes(topicId) ? Promise.reject(new BucketError('too large', 'refused')) : put(key, body)
  await cluster.dmq('topic', 'create', 'y', ...Object.entries(TIERED).flatMap(one => ['-c', one.join('=')]))
  for (const topic of ['x', 'y']) await write(cluster, [0], topic)
  await cluster.evict('y')
  await findingOf(cluster, /tiered storage of x-0 fails.*too large/, cluster.anHour)
})
