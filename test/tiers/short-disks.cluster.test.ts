// Restores whose volumes are from different moments, late, or empty.
import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { createTopic } from '../harness/kafka-cluster.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { ON_DISKS, startInFolder } from './folder-scene.ts'
import { findingOf, partitionOf, read, write } from './scene.ts'

type Scene = Awaited<ReturnType<typeof startInFolder>>

const readSoon = (cluster: Scene, topic = 'x') =>
  until(`${topic} is read`, () => read(cluster, topic).catch(() => null))

/** Starts two brokers. The first has the only replicas of the tiered topic x and of the plain topic y. */
async function startOnFirst(config: Record<string, string>, plain = {}) {
  const cluster = await startInFolder(config, 2, [], 1)
  await createTopic(cluster, 'y', { assignments: [[101]], config: plain })
  const [first, second] = cluster.storage
  return Object.assign(cluster, {
    first: first!,
    second: second!,
    async moveToSecond(): Promise<void> {
      await cluster.dmq('reassign', 'start', 'x-0=102', 'y-0=102')
      await until('the first broker has deleted its logs', async () => {
        const deleted = first!.logged('records.deleted').reduce((sum, { partitions }) => sum + partitions, 0)
        return deleted === 2
      })
    },
  })
}

test('a move between the snapshots: the bucket serves what the metadata names, the rest is named, and a claim deletes nothing', async () => {
  await using cluster = await startOnFirst(EVICTING)
  await cluster.upload(0, 1, 2)
  await allEvicted(cluster, 'x')
  await write(cluster, [0, 1, 2], 'y')
  const early = await cluster.snapshot('early', [cluster.second])
  await cluster.moveToSecond()
  const late = await cluster.snapshot('late', [...cluster.metadata, cluster.first])
  const objects = cluster.objects()

  await cluster.restore([early, late])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
  const named = /no snapshot has offsets 0 to 2 of y-0: broker 101 had deleted its log/
  await findingOf(cluster, named)
  assert.match(await cluster.dmq('explain', 'partition', 'y-0'), named)
  assert.equal((await partitionOf(cluster, 'y')).leader, null)

  await assert.rejects(cluster.dmq('tier', 'claim'), /Confirm with --yes/)
  assert.deepEqual((await cluster.read('/tiers/claim')).body, {
    objects: 0,
    bytes: 0,
    uncountedPartitions: 0,
    faults: [],
  })
  await cluster.dmq('tier', 'claim', '--yes')
  await cluster.dmq('leader', 'elect', 'y-0', '--unclean')
  await write(cluster, [10], 'y')
  await cluster.upload(3)
  await until(
    'all is well',
    async () => (await cluster.read('/explain')).body.verdict === 'Everything is served',
  )
  assert.deepEqual([await read(cluster, 'y'), cluster.objects().slice(0, 3)], [[10], objects])
})

for (const order of ['older', 'newer'])
  test(`a broker that is no replica in ${order} metadata leads with its log, also where unclean elections are allowed`, async () => {
    await using cluster = await startOnFirst(ON_DISKS, { 'unclean.leader.election.enable': 'true' })
    await write(cluster, [0, 1])
    await write(cluster, [0, 1], 'y')
    const early = await cluster.snapshot('early', order === 'older' ? cluster.metadata : cluster.storage)
    await cluster.moveToSecond()
    const late = await cluster.snapshot('late', order === 'older' ? cluster.storage : cluster.metadata)
    const [holder, replica] =
      order === 'older' ? [cluster.second, cluster.first] : [cluster.first, cluster.second]

    await cluster.clone([early, late])
    for (const node of [...cluster.metadata, replica]) node.start()
    await until(
      'the replica runs',
      async () => (await cluster.read(`/brokers/${replica.entry.id}`)).body.status === 'ONLINE',
    )
    await findingOf(cluster, new RegExp(`2 partitions cannot be read.*start broker ${holder.entry.id}`))
    holder.start()
    for (const topic of ['x', 'y']) assert.deepEqual(await readSoon(cluster, topic), [0, 1])
    await cluster.stop()
    await cluster.startAll()
    for (const topic of ['x', 'y']) assert.deepEqual(await readSoon(cluster, topic), [0, 1])
    assert.match(await cluster.dmq('broker', 'kept-logs', `${holder.entry.id}`), /keeps no log/)
  })

test('an unclean election after a restore takes the log of a former replica, although another broker is gone', async () => {
  await using cluster = await startOnFirst(ON_DISKS)
  await write(cluster, [0, 1], 'y')
  await write(cluster, [0])
  const early = await cluster.snapshot('early', cluster.storage)
  await cluster.moveToSecond()
  await cluster.clone([early, await cluster.snapshot('late', cluster.metadata)])
  for (const node of [...cluster.metadata, cluster.first]) node.start()
  await findingOf(cluster, /LOGS_KEPT.*broker 101 keeps 2 logs.*y-0 \(offsets 0 to 1\)/)
  await cluster.dmq('leader', 'elect', 'y-0', '--unclean')
  assert.deepEqual(await readSoon(cluster, 'y'), [0, 1])
})

test('records that only the bucket has are restored, although the metadata is from before their upload', async () => {
  await using cluster = await startOnFirst({ ...ON_DISKS, 'segment.ms': '86400000' })
  await write(cluster, [0, 1])
  await write(cluster, [0], 'y')
  const early = await cluster.snapshot('early', [...cluster.metadata, cluster.second])
  await cluster.write('PATCH', '/topics/x', { config: ON_DISKS })
  await cluster.upload(2)
  await cluster.moveToSecond()
  const late = await cluster.snapshot('late', [cluster.first])
  await cluster.upload(3)
  await cluster.restore([early, late])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
})

test('a search in the bucket costs no record of a disk whose object the original has deleted', async () => {
  await using cluster = await startOnFirst(ON_DISKS)
  await cluster.upload(0, 1)
  await write(cluster, [0], 'y')
  const early = await cluster.snapshot('early', [...cluster.metadata, cluster.first])
  await cluster.upload(2)
  await cluster.moveToSecond()
  await cluster.dmq('reassign', 'start', 'x-0=101')
  await until(
    'the second broker has deleted its log',
    async () => cluster.second.logged('records.deleted').length > 0,
  )
  const late = await cluster.snapshot('late', [cluster.second])
  await cluster.stop()
  for (const path of cluster.objects().slice(0, 2)) rmSync(path)
  await cluster.restore([early, late])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
})

test('records that have expired in the bucket since the snapshots are named, and no later object takes their place', async () => {
  await using cluster = await startOnFirst({ ...ON_DISKS, 'segment.ms': '86400000' })
  await write(cluster, [0, 1])
  await write(cluster, [0], 'y')
  const early = await cluster.snapshot('early', [...cluster.metadata, cluster.second])
  await cluster.write('PATCH', '/topics/x', { config: ON_DISKS })
  await cluster.upload(2)
  await cluster.moveToSecond()
  const late = await cluster.snapshot('late', [cluster.first])
  await cluster.upload(3)
  await cluster.stop()
  for (const path of cluster.objects().slice(0, -1)) rmSync(path)
  await cluster.restore([early, late])
  await findingOf(cluster, /no snapshot has offsets 0 to 2 of x-0/)
})

test('a partition that has moved since the snapshots of its replicas waits if its former replica is gone without a trace', async () => {
  await using cluster = await startOnFirst(ON_DISKS)
  await write(cluster, [0])
  await write(cluster, [0], 'y')
  const early = await cluster.snapshot('early', [cluster.second])
  await cluster.moveToSecond()
  await cluster.clone([early, await cluster.snapshot('late', [...cluster.metadata, cluster.first])])
  // Release 0.6 kept no such notes.
  rmSync(`${cluster.first.folder}/records/deleted.jsonl`)
  await cluster.startAll()
  await findingOf(cluster, /no snapshot has the records of y-0 from offset 0 on/)
})

test('a broker without its volume leads nothing, also after a restart, and all is well once it is mounted', async () => {
  await using cluster = await startInFolder(EVICTING)
  await createTopic(cluster, 'y')
  await cluster.upload(0, 1)
  await allEvicted(cluster, 'x')
  await write(cluster, [0, 1], 'y')
  const [broker] = cluster.storage
  await cluster.clone([await cluster.snapshot()])
  renameSync(broker!.folder, `${cluster.home}/volume`)
  for (let start = 0; start < 2; start++) {
    await cluster.startAll()
    await findingOf(cluster, /2 partitions cannot be read.*stop broker 101, mount its volume/)
    await cluster.snapshot(`empty-${start}`)
    await cluster.stop()
  }

  broker!.wipe()
  rmSync(broker!.folder, { recursive: true, force: true })
  renameSync(`${cluster.home}/volume`, broker!.folder)
  await cluster.startAll()
  for (const topic of ['x', 'y']) assert.deepEqual(await readSoon(cluster, topic), [0, 1])
})

test('a plain claim deletes only expired objects, and as many as its preview has counted', async () => {
  await using cluster = await startInFolder(ON_DISKS)
  await cluster.upload(0, 1)
  const disks = await cluster.snapshot('early', cluster.storage)
  await cluster.upload(2, 3)
  const metadata = await cluster.snapshot('late', cluster.metadata)
  await cluster.upload(4, 5)
  const objects = cluster.objects()
  await cluster.restore([disks, metadata])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2, 3])

  await cluster.dmq('topic', 'delete-records', 'x', '--before', '1')
  const preview = async (query = '') => (await cluster.read(`/tiers/claim${query}`)).body.objects
  await until('the first object has expired', async () => (await preview()) === 1)
  assert.equal(await preview('?deleteNewer=true'), 3)
  await cluster.dmq('tier', 'claim', '--yes')
  await until('it is deleted', async () => cluster.objects().length === 5)
  assert.deepEqual([cluster.objects(), await preview()], [objects.slice(1), 0])
})

test('a short log uploads what the original has deleted from the bucket, before it goes on where the bucket ends', async () => {
  await using cluster = await startInFolder(ON_DISKS)
  await cluster.upload(0, 1)
  const disks = await cluster.snapshot('early', cluster.storage)
  await cluster.upload(2)
  const metadata = await cluster.snapshot('late', cluster.metadata)
  await cluster.stop()
  for (const path of cluster.objects().slice(0, 2)) rmSync(path)
  await cluster.restore([disks, metadata])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
})
