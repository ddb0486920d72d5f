// Snapshots and recoveries of clusters whose bucket has gone on.
import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { produce } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, produceRequest, record } from '../harness/kafka/requests.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { ON_DISKS, startInFolder } from './folder-scene.ts'
import { findingOf, isUploaded, leaderPort, ledBy, logOf, read, write } from './scene.ts'

type Scene = Awaited<ReturnType<typeof startInFolder>>

const readSoon = (cluster: Scene, from = 0) =>
  until('all is read', () => read(cluster, 'x', from).catch(() => null))

test('a restore does not repeat a deletion, and keeps newer objects until they are asked for', async () => {
  await using cluster = await startInFolder(ON_DISKS)
  await cluster.upload(0, 1)
  const snapshot = await cluster.snapshot()
  await cluster.upload(2, 3)
  await cluster.dmq('topic', 'delete-records', 'x', '--before', '2')
  await until('the original has deleted its objects', async () => cluster.objects().length === 2)
  const newer = cluster.objects()

  assert.match(
    await cluster.restore([snapshot]),
    /tiered topics have what the snapshot had.*\n.*dmq tier claim/,
  )
  assert.deepEqual(await read(cluster), [0, 1])
  await findingOf(cluster, /TIER_UNCLAIMED.*dmq tier claim --yes/)
  await findingOf(cluster, /TIER_NEWER.*2 objects/)

  // What the original has deleted is uploaded again before it leaves the disk.
  await cluster.upload(20, 21, 22)
  await cluster.write('PATCH', '/topics/x', { config: EVICTING })
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [0, 1, 20, 21, 22])

  assert.match(await cluster.dmq('tier', 'claim', '--yes'), /--delete-newer/)
  const count = cluster.objects().length
  await cluster.dmq('topic', 'delete-records', 'x', '--before', '4')
  await until('the clone has deleted its own objects', async () => cluster.objects().length <= count - 2)
  assert.deepEqual(
    cluster.objects().filter(path => newer.includes(path)),
    newer,
  )
  await cluster.dmq('tier', 'claim', '--yes', '--delete-newer')
  await until('only the last object is left', async () => cluster.objects().length === 1)
  assert.deepEqual(await read(cluster, 'x', 4), [22])
})

test('a restored partition has the producers of the snapshot', async () => {
  await using cluster = await startInFolder(ON_DISKS)
  async function send(value: number, sequence: number): Promise<void> {
    const client = await RawClient.connect(await leaderPort(cluster))
    const producer = { producerId: 7, producerEpoch: 0 }
    const records = batch([record(`${value}`, null, Date.now())], { producer, sequence })
    await until(`${value} is taken`, async () => {
      const { topics } = await client.ask(produce, 9, produceRequest({ name: 'x', topicId: '' }, records))
      return topics[0]!.partitions[0]!.errorCode === 0
    })
    client.close()
    await until(`${value} is uploaded`, () => isUploaded(cluster))
  }
  await send(0, 0)
  const snapshot = await cluster.snapshot()
  await send(1, 1)
  await cluster.restore([snapshot])
  await send(0, 0)
  await send(2, 1)
  assert.deepEqual(await read(cluster), [0, 2])
})

test('no clone gets the records of an earlier one with its name, also when it goes to the end of the bucket', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  const snapshot = await cluster.snapshot()
  await cluster.upload(1)
  await cluster.restore([snapshot])
  await cluster.upload(100, 101)
  await cluster.restore([snapshot])
  assert.deepEqual(await readSoon(cluster), [0])

  assert.match(
    await cluster.restore([snapshot], '--to-bucket-end'),
    /transactions are partial, jobs run again/,
  )
  await write(cluster, [2])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
})

test('a clone without its bucket serves what is on the disks, and names what is missing', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  await cluster.write('PATCH', '/topics/x', { config: ON_DISKS })
  await cluster.upload(1)
  const snapshot = await cluster.snapshot()
  await cluster.stop()
  for (const path of cluster.objects()) rmSync(path)

  await cluster.restore([snapshot])
  await write(cluster, [2])
  assert.deepEqual(await read(cluster, 'x', 1), [1, 2])
  await findingOf(cluster, /the bucket has lost records of x-0/)
  assert.match(await cluster.dmq('topic', 'damage', 'x-0', '--give-up'), /101 +0 +0\n\n/)
  assert.deepEqual(await readSoon(cluster), [1, 2])
})

test('a snapshot whose metadata is older than its disks has all that the disks had evicted', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  const metadata = await cluster.snapshot('early', cluster.metadata)
  await cluster.upload(1, 2)
  await allEvicted(cluster, 'x')
  const disks = await cluster.snapshot('late', cluster.storage)
  await cluster.upload(3)
  await cluster.restore([metadata, disks])
  await cluster.upload(30)
  assert.deepEqual(await readSoon(cluster), [0, 1, 2, 30])
})

test('a snapshot whose metadata is newer than its disks has all that the metadata names, also at a new replica', async () => {
  await using cluster = await startInFolder({ ...EVICTING, 'min.insync.replicas': '1' }, 2)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  const disks = await cluster.snapshot('early', cluster.storage)
  await cluster.upload(1, 2)
  const metadata = await cluster.snapshot('late', cluster.metadata)
  await cluster.restore([metadata, disks])
  assert.deepEqual([await readSoon(cluster), (await logOf(cluster)).endOffset], [[0, 1, 2], 3])

  const [first, second] = cluster.storage
  await until(
    'both are in sync',
    async () => (await cluster.read('/topics/x')).body.partitions[0].isr.length === 2,
  )
  await second!.end('SIGTERM')
  second!.wipe()
  second!.start()
  await ledBy(cluster, 101, 2)
  await first!.end('SIGTERM')
  await ledBy(cluster, 102, 1)
  await cluster.upload(10)
  assert.deepEqual(await readSoon(cluster), [0, 1, 2, 10])
})

test('objects that a clone has adopted are not newer ones, and outlast --delete-newer', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  const snapshot = await cluster.snapshot()
  await cluster.upload(1, 2)
  await cluster.restore([snapshot], '--to-bucket-end')
  await cluster.upload(3)
  await cluster.dmq('tier', 'claim', '--yes', '--delete-newer')
  await cluster.dmq('topic', 'delete-records', 'x', '--before', '1')
  await until('the first object is swept', async () => !cluster.objects()[0]!.includes('/000000000001-'))
  await allEvicted(cluster, 'x')
  assert.match(await cluster.dmq('topic', 'damage', 'x-0'), /no record is missing/)
  assert.deepEqual(await readSoon(cluster, 1), [1, 2, 3])
})

test('the end of the bucket is that of the nearest original, also if its snapshot is from before its first upload', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  const first = await cluster.snapshot()
  await cluster.upload(100)
  await cluster.restore([first])
  await findingOf(cluster, /TIER_NEWER/)
  await until('the clone has chosen its folder', async () => (await cluster.read('/tiers')).body.folder)
  const second = await cluster.snapshot('second')
  await cluster.upload(1, 2)
  await cluster.restore([second], '--name', 'rescue', '--to-bucket-end')
  await write(cluster, [3])
  assert.deepEqual(await readSoon(cluster), [0, 1, 2, 3])
})

test('metadata from before the cluster began a new folder finds the evicted records there', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  const snapshot = await cluster.snapshot()
  await cluster.clone([snapshot])
  await assert.rejects(cluster.clone([], '--to-bucket-end'), /was cloned without --to-bucket-end/)
  const metadata = await cluster.snapshot('unstarted', cluster.metadata)
  await cluster.upload(1, 2)
  await allEvicted(cluster, 'x')
  await cluster.stop()
  metadata()
  await cluster.dmq('recover', cluster.metadata[0]!.folder, '--without-copies', '--yes')
  await cluster.startAll()
  await cluster.upload(3)
  assert.deepEqual(await readSoon(cluster), [0, 1, 2, 3])
})

test("the original's objects of a topic that a clone has deleted go with --delete-newer", async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  await cluster.restore([await cluster.snapshot()])
  await cluster.upload(1)
  await cluster.dmq('tier', 'claim', '--yes')
  await cluster.dmq('topic', 'delete', 'x')
  await until("only the original's object is left", async () => cluster.objects().length === 1)
  await cluster.dmq('tier', 'claim', '--yes', '--delete-newer')
  await until('that is deleted too', async () => cluster.objects().length === 0)
})

for (const isPutBack of [true, false])
  test(`a recovery waits for the last object that its metadata names, until that is ${isPutBack ? 'put back' : 'given up'}`, async () => {
    await using cluster = await startInFolder(EVICTING)
    await cluster.upload(0, 1, 2)
    await cluster.stop()
    cluster.storage[0]!.wipe()
    const last = cluster.objects().at(-1)!
    renameSync(last, `${cluster.home}/absent`)
    const said = await cluster.dmq('recover', cluster.metadata[0]!.folder, '--without-copies', '--yes')
    assert.match(said, /Nothing is deleted in the bucket until you run dmq tier claim/)
    await cluster.startAll()
    await findingOf(cluster, /broker 101 has started with an empty data directory/)
    await cluster.dmq('leader', 'elect', 'x-0', '--unclean')
    await findingOf(cluster, /TIER_WAITS.*in x-0: it waits for its last object.*"BROKEN"/)
    assert.match(await cluster.dmq('explain', 'partition', 'x-0'), /no records are written or read in x-0/)
    assert.match(await cluster.dmq('topic', 'damage', 'x-0'), /x-0 is not served: .* damage x-0 --give-up/)

    if (isPutBack) renameSync(`${cluster.home}/absent`, last)
    else assert.match(await cluster.dmq('topic', 'damage', 'x-0', '--give-up'), /101 +2 +2\n/)
    await cluster.upload(3)
    assert.deepEqual(
      [await readSoon(cluster), (await logOf(cluster)).endOffset],
      [isPutBack ? [0, 1, 2, 3] : [0, 1, 3], 4],
    )
  })
