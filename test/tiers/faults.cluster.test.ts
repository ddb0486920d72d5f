// Faults that have cost other systems records, or their disks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { TierCommit } from '../../src/shared/metadata/commands/commit-tier.ts'
import type { StorageNode } from '../../src/storage-node/node/storage-node.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { until, within } from '../harness/until.ts'
import { Member } from '../kafka/share-group.ts'
import { DeliveryScene } from '../queues/delivery-scene.ts'
import { HOUR_MS, ledBy, logOf, numbers, partitionOf, read, startTiered, TIERED, write } from './scene.ts'

const never = () => new Promise<never>(() => {})

test('a leader that is killed at any step of an upload leaves each offset once, and no orphan', async () => {
  await using cluster = await startTiered([1, 2])
  const { bucket, nodes } = cluster
  const put = bucket.write.bind(bucket)
  for (const [i, step] of ['before the object', 'after the object', 'after the commit'].entries()) {
    await until('both are in sync', async () => (await partitionOf(cluster)).isr.length === 2)
    await write(cluster, [2 * i, 2 * i + 1])
    const { leader } = await partitionOf(cluster)
    if (step === 'after the commit') {
      await cluster.inTime(step, async () => (await logOf(cluster)).remoteEndOffset === 2 * i + 2)
      await cluster.kill(leader)
    } else {
      bucket.write = async (key, body) => {
        bucket.write = put
        if (step === 'after the object') await put(key, body)
        await cluster.kill(leader)
        throw new Error('its process is gone')
      }
      await cluster.inTime(step, () => nodes.running.length === 1)
    }
    await ledBy(cluster, 3 - leader)
    await cluster.evict()
    await nodes.start(leader)
  }
  assert.deepEqual(await read(cluster), numbers(0, 6))
  await cluster.inTime('the orphan is deleted', () => cluster.keys().length === 3)
})

for (const [log, own] of [
  ['short', []],
  ['diverged', [100, 101, 102, 103, 104]],
] as const)
  test(`tiered records stay when a ${log} log wins an unclean election`, async () => {
    await using cluster = await startTiered([2, 1], { 'unclean.leader.election.enable': 'true' })
    const { nodes } = cluster
    await write(cluster, [0])
    await cluster.kill(1)
    await ledBy(cluster, 2)
    await write(cluster, own)
    await cluster.kill(2)
    await nodes.start(1)
    await ledBy(cluster, 1)
    await write(cluster, [1, 2])
    await cluster.evict()
    await cluster.kill(1)
    await nodes.start(2)
    await ledBy(cluster, 2)
    await write(cluster, [3])
    assert.deepEqual(await read(cluster), [0, 1, 2, 3])
  })

test('a replica that has missed a deletion begins where the bucket does, when it wins an unclean election', async () => {
  await using cluster = await startTiered([1, 2], { 'unclean.leader.election.enable': 'true' })
  const { nodes, topicId } = cluster
  await write(cluster, numbers(0, 4))
  await cluster.inTime('both have evicted', () =>
    nodes.running.every(({ broker }) => broker.hosted(topicId, 0)!.localStart === 4),
  )
  await cluster.kill(2)
  await ledBy(cluster, 1)
  await cluster.dmq('topic', 'delete-records', 'x', '--before', '2')
  await cluster.inTime('the deletion is committed', () => nodes.image.tierOf(topicId, 0).start === 2)
  await cluster.kill(1)
  await nodes.start(2)
  await ledBy(cluster, 2)
  assert.deepEqual([(await logOf(cluster)).startOffset, await read(cluster, 'x', 2)], [2, [2, 3]])
})

test('an object stays when the response to its commit is lost, and the commit arrives late and twice', async () => {
  await using cluster = await startTiered()
  const { controller } = cluster.nodes.running[0]!.broker.clusterView as StorageNode
  const [commit, held] = [controller.commitTier.bind(controller), [] as TierCommit[]]
  controller.commitTier = async one => {
    if (held.push(one) > 1) for (const each of held) await commit(each)
  }
  await write(cluster, [0, 1])
  await cluster.evict()
  await cluster.nodes.expiryClock.advance(48 * HOUR_MS, () => {})
  assert.deepEqual([held.length, cluster.keys().length, await read(cluster)], [2, 1, [0, 1]])
})

test('a hundred failed uploads do not count towards retention', async () => {
  await using cluster = await startTiered([1], { 'retention.bytes': '1000' })
  const { bucket } = cluster
  const put = bucket.write.bind(bucket)
  bucket.write = (key, body) => put(key, body).then(() => Promise.reject(new Error('the response is lost')))
  await write(cluster, numbers(0, 5))
  await cluster.inTime('a hundred have failed', () => cluster.keys().length >= 100)
  bucket.write = put
  await cluster.evict()
  await cluster.inTime('the orphans are deleted', () => cluster.keys().length === 1)
  assert.deepEqual(await read(cluster), numbers(0, 5))
})

test('retention frees the disk while an upload hangs', async () => {
  await using cluster = await startTiered([1], { 'local.retention.ms': '1' })
  let isHanging = false
  cluster.bucket.write = () => {
    isHanging = true
    return never()
  }
  await write(cluster, [0, 1])
  await until('an upload hangs', async () => isHanging)
  await cluster.write('PATCH', '/topics/x', { config: { 'retention.ms': '1' } })
  await until('the records expire', async () => (await logOf(cluster)).bytes === 0)
  assert.equal((await logOf(cluster)).startOffset, 2)
})

test('of a topic that is deleted and created again in an outage, only the new objects remain', async () => {
  await using cluster = await startTiered()
  await write(cluster, [0])
  await cluster.evict()
  cluster.bucket.isDown = true
  await cluster.write('DELETE', '/topics/x')
  const topicId = await createTopic(cluster, 'x')
  await write(cluster, [7])
  await cluster.anHour()
  cluster.bucket.isDown = false
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await cluster.evict()
  await cluster.inTime(
    'the marker is gone',
    async () => (await cluster.read('/tiers')).body.deletedTopics === 0,
  )
  assert.deepEqual(
    cluster.keys().map(key => key.split('/')[1]),
    [topicId],
  )
  assert.deepEqual(await read(cluster), [7])
})

test('the objects of a deleted topic are not asked for each second in an outage', async t => {
  await using cluster = await startTiered()
  await write(cluster, [0])
  await cluster.evict()
  cluster.bucket.isDown = true
  const list = t.mock.method(cluster.bucket, 'list')
  await cluster.write('DELETE', '/topics/x')
  await cluster.inTime('the sweep has failed', () => list.mock.callCount() > 0)
  const before = list.mock.callCount()
  for (let second = 0; second < 20; second++) await cluster.nodes.expiryClock.advance(1_000, () => {})
  const tries = list.mock.callCount() - before
  assert.ok(tries <= 5, `${tries} requests in 20 s`)
})

test('two clusters share a bucket and the name of a topic', async () => {
  await using one = await startTiered()
  await using other = await startTiered()
  Object.assign(other.bucket, { objects: one.bucket.objects })
  for (const [i, cluster] of [one, other].entries()) {
    await write(cluster, [i])
    await cluster.evict()
  }
  await other.write('DELETE', '/topics/x')
  await other.inTime('its object is deleted', () => one.keys().length === 1)
  assert.deepEqual(await read(one), [0])
})

test('an object that was put back is not given up', async () => {
  await using cluster = await startTiered()
  await write(cluster, [0])
  await cluster.evict()
  const [key, content] = [...cluster.bucket.objects][0]!
  cluster.bucket.objects.delete(key)
  await cluster.kill(1)
  await cluster.nodes.start(1)
  await assert.rejects(read(cluster), { actual: 56 })
  cluster.bucket.objects.set(key, content)
  await cluster.dmq('topic', 'damage', 'x-0', '--give-up')
  assert.deepEqual(await until('it is read', () => read(cluster).catch(() => null)), [0])
})

test('objects of an unknown topic are reported, and stay', async () => {
  await using cluster = await startTiered()
  const key = `${(await cluster.read('/cluster')).body.clusterId}/forgotten/0/000000000001-0-1-00000000`
  cluster.bucket.objects.set(key, Buffer.from('x'))
  await cluster.inTime('it is reported', () =>
    cluster.nodes.logs.all.some(line => /forgotten has objects/.test(line)),
  )
  assert.deepEqual(cluster.keys(), [key])
})

test('the record of a share group in a bucket that hangs keeps its attempts, and holds up no other', async t => {
  await using cluster = await startTiered()
  const { bucket, nodes } = cluster
  const member = await Member.ofNewGroup(t, new DeliveryScene(cluster), 'mail', { topicConfig: TIERED })
  const take = async () => (await member.take(1)).map(({ offset, deliveryCount }) => [offset, deliveryCount])
  await write(cluster, [0], 'mail')
  await member.acknowledge('release', await member.take(1))
  await cluster.evict('mail')
  // No cache has the record after this.
  await cluster.kill(1)
  await nodes.start(1)

  const [get, outage] = [bucket.readPart.bind(bucket), Promise.withResolvers<void>()]
  bucket.readPart = (...part) => outage.promise.then(() => get(...part))
  await write(cluster, [1], 'mail')
  assert.deepEqual(await within('the new record', take()), [[1, 1]])
  outage.resolve()
  assert.deepEqual(await take(), [[0, 2]])
})
