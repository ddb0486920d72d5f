// The bucket loses objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listOffsets } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { offsetRequest } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { findingOf, leaderPort, ledBy, numbers, read, startTiered, TIERED, write } from './scene.ts'

type Scene = Awaited<ReturnType<typeof startTiered>>

const KEPT = { 'local.retention.ms': '-2' }

/** Gives each number an object. */
async function upload(cluster: Scene, values: number[]): Promise<void> {
  for (const value of values) {
    await write(cluster, [value])
    await cluster.uploaded()
  }
}

const damage = async (cluster: Scene, ...flags: string[]) =>
  JSON.parse(await cluster.dmq('topic', 'damage', 'x-0', '--json', ...flags)).lost.map(
    ({ from, to }: any) => [from, to],
  )

const readSoon = (cluster: Scene) => until('all is read', () => read(cluster).catch(() => null))

async function restart(cluster: Scene, id: number): Promise<void> {
  await cluster.kill(id)
  await cluster.nodes.start(id)
}

test('an object that is lost before the eviction is uploaded again, and serves reads and searches', async () => {
  await using cluster = await startTiered([1, 2, 3], KEPT)
  await upload(cluster, [0, 1, 2])
  cluster.bucket.objects.delete(cluster.keys()[0]!)
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await cluster.inTime('all replicas have evicted', () =>
    [1, 2, 3].every(id => cluster.replicaOn(id).localStart === 3),
  )
  assert.deepEqual([await damage(cluster, '--give-up'), await read(cluster)], [[], [0, 1, 2]])
  assert.ok(cluster.nodes.logs.all.some(line => /offsets 0 to 0 were lost in the bucket/.test(line)))

  const client = await RawClient.connect(await leaderPort(cluster))
  const { topics } = await client.ask(listOffsets, 7, offsetRequest({ name: 'x', topicId: '' }, 1) as never)
  client.close()
  assert.equal(topics[0]!.partitions[0]!.offset, 0)

  await cluster.dmq('topic', 'delete-records', 'x', '--before', '2')
  await cluster.inTime('the replacement has expired', () => cluster.keys().length === 1)
})

for (const what of ['missing', 'damaged'])
  test(`records of a ${what} object are never given up while a follower has them`, async () => {
    await using cluster = await startTiered([1, 2], { ...KEPT, 'min.insync.replicas': '1' })
    await upload(cluster, [0, 1, 2])
    await cluster.replicaOn(1).evictBefore(3)
    await cluster.kill(2)
    const key = cluster.keys()[1]!
    if (what === 'missing') cluster.bucket.objects.delete(key)
    else cluster.bucket.objects.get(key)![30]! ^= 1

    await assert.rejects(read(cluster), { actual: 56 })
    await findingOf(cluster, /RECORDS_DAMAGED.*the bucket has lost records of x-0/, cluster.anHour)
    await assert.rejects(damage(cluster, '--give-up'), /broker 2 may have them, and is away/)
    await cluster.nodes.start(2)
    await ledBy(cluster, 1, 2)
    assert.deepEqual(await damage(cluster, '--give-up'), [])
    assert.deepEqual(await readSoon(cluster), [0, 1, 2])
  })

test('a consumer that meets a lost object gets its records from a follower, without any command', async () => {
  await using cluster = await startTiered([1, 2], KEPT)
  await upload(cluster, [0, 1])
  await cluster.replicaOn(1).evictBefore(2)
  cluster.bucket.objects.delete(cluster.keys()[0]!)
  assert.deepEqual(await readSoon(cluster), [0, 1])
})

test('one command finds all missing objects, and gives up only what no disk has', async () => {
  await using cluster = await startTiered([1], KEPT)
  await upload(cluster, numbers(0, 12))
  await cluster.replicaOn(1).evictBefore(8)
  for (const [i, key] of cluster.keys().entries()) if (i !== 3 && i < 10) cluster.bucket.objects.delete(key)
  await restart(cluster, 1)
  await ledBy(cluster, 1)
  const lost = [
    [0, 3],
    [4, 8],
  ]
  assert.deepEqual(
    [await damage(cluster), await damage(cluster, '--give-up'), await damage(cluster)],
    [lost, lost, []],
  )
  await cluster.write('PATCH', '/topics/x', { config: TIERED })
  await cluster.evict()
  assert.deepEqual(await read(cluster), [3, 8, 9, 10, 11])
})

test('a partition whose last object is lost takes a new replica', async () => {
  await using cluster = await startTiered([1, 2])
  await cluster.write('POST', '/reassignments', [{ topic: 'x', partition: 0, replicas: [1] }])
  await ledBy(cluster, 1, 1)
  await upload(cluster, [0, 1])
  await cluster.evict()
  cluster.bucket.objects.delete(cluster.keys()[1]!)
  await until('it is given up', async () => (await damage(cluster, '--give-up')).length > 0)

  await cluster.write('POST', '/reassignments', [{ topic: 'x', partition: 0, replicas: [1, 2] }])
  await ledBy(cluster, 1, 2)
  await write(cluster, [2])
  await cluster.kill(1)
  await ledBy(cluster, 2, 1)
  assert.deepEqual(await readSoon(cluster), [0, 2])
})
