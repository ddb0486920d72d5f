// Recoveries of the metadata that meet damaged objects, and switches of tiered storage.
import assert from 'node:assert/strict'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { fetch, plainFetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { READ_COMMITTED } from '../kafka/raw-transactions.ts'
import { ON_DISKS, startInFolder } from './folder-scene.ts'
import { findingOf, leaderPort, ledBy, logOf, read, write } from './scene.ts'

type Scene = Awaited<ReturnType<typeof startInFolder>>

const OFF = ['-c', 'remote.storage.enable=false', '-c', 'remote.log.delete.on.disable=true']

const readSoon = (cluster: Scene) => until('all is read', () => read(cluster).catch(() => null))

/** Stops all nodes, and recovers the metadata from a backup. */
async function recover(cluster: Scene, putBack: () => void): Promise<void> {
  await cluster.stop()
  putBack()
  await cluster.dmq('recover', cluster.metadata[0]!.folder, '--without-copies', '--yes')
}

/** Leaves the nodes stopped. */
async function damageLastObject(cluster: Scene): Promise<void> {
  await cluster.stop()
  const last = cluster.objects().at(-1)!
  writeFileSync(last, readFileSync(last).subarray(0, -1))
}

/** Recovers the newest metadata, and gives up the object that x-0 then waits for. Returns the offsets that are lost. */
async function recoverAndGiveUp(cluster: Scene): Promise<unknown[]> {
  await recover(cluster, () => {})
  await cluster.startAll()
  await findingOf(cluster, /TIER_WAITS.*in x-0: it waits for its last object.*has a damaged footer/)
  return JSON.parse(await cluster.dmq('topic', 'damage', 'x-0', '--give-up', '--json')).lost
}

async function evict(cluster: Scene): Promise<void> {
  await cluster.write('PATCH', '/topics/x', { config: EVICTING })
  await allEvicted(cluster, 'x')
}

/** Writes one record to x in a new transaction. */
async function openTransaction(cluster: Scene, transactionalId: string) {
  const kafka = new Kafka({ brokers: [`127.0.0.1:${await leaderPort(cluster)}`], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'x', messages: [{ value: transactionalId }] })
  return { producer, transaction }
}

for (const isPutBack of [true, false])
  test(`a recovery waits for a damaged object that is newer than its metadata, until that is ${isPutBack ? 'put back' : 'given up'}`, async () => {
    await using cluster = await startInFolder(EVICTING)
    await cluster.upload(0)
    const backup = await cluster.snapshot('backup', cluster.metadata)
    await cluster.upload(1, 2)
    await recover(cluster, backup)
    cluster.storage[0]!.wipe()
    const last = cluster.objects().at(-1)!
    const sound = readFileSync(last)
    writeFileSync(last, sound.subarray(0, -1))
    await cluster.startAll()
    await findingOf(cluster, /broker 101 has started with an empty data directory/)
    await cluster.dmq('leader', 'elect', 'x-0', '--unclean')
    await findingOf(cluster, /TIER_WAITS.*in x-0: it waits for its last object.*has a damaged footer/)

    if (isPutBack) writeFileSync(last, sound)
    else await cluster.dmq('topic', 'damage', 'x-0', '--give-up')
    await cluster.upload(3)
    assert.deepEqual(await readSoon(cluster), isPutBack ? [0, 1, 2, 3] : [0, 1, 3])
  })

for (const isReplaced of [true, false])
  test(`a recovery waits for its damaged last object, and giving that up loses no record that ${isReplaced ? 'a replacement' : 'the disk'} has`, async () => {
    await using cluster = await startInFolder(ON_DISKS)
    await cluster.upload(0, 1, 2)
    await damageLastObject(cluster)
    if (isReplaced) {
      await cluster.startAll()
      await evict(cluster)
    }
    assert.deepEqual(await recoverAndGiveUp(cluster), [])
    await cluster.upload(3)
    await evict(cluster)
    assert.deepEqual(await readSoon(cluster), [0, 1, 2, 3])
  })

test('a recovery uploads an aborted record of its damaged last object again, although the marker is not tiered', async () => {
  await using cluster = await startInFolder(ON_DISKS)
  const aborted = await openTransaction(cluster, 'aborted')
  const open = await openTransaction(cluster, 'open')
  await aborted.transaction.abort()
  await until('offset 0 is uploaded', async () => (await logOf(cluster)).remoteEndOffset === 1)
  await Promise.all([aborted, open].map(({ producer }) => producer.disconnect()))
  await damageLastObject(cluster)
  assert.deepEqual(await recoverAndGiveUp(cluster), [])
  await cluster.write('PATCH', '/topics/x', { config: EVICTING })
  await until('offset 0 is evicted', async () => (await logOf(cluster)).localStartOffset >= 1)

  const client = await RawClient.connect(await leaderPort(cluster))
  const epochs = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1 }
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1, ...epochs }]
  const request = {
    ...plainFetch,
    isolationLevel: READ_COMMITTED,
    maxWaitMs: 1_000,
    minBytes: 1,
    maxBytes: 1,
    topics: [{ name: 'x', topicId: '', partitions }],
  }
  const { abortedTransactions } = await until('offset 0 is read', async () => {
    const found = (await client.ask(fetch, 11, request)).topics[0]!.partitions[0]!
    return found.records?.length ? found : null
  })
  client.close()
  assert.deepEqual(
    abortedTransactions?.map(({ firstOffset }) => firstOffset),
    [0],
  )
})

test('tiered storage is not switched off before a recovery has found the end of the bucket', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  const backup = await cluster.snapshot('backup', cluster.metadata)
  await cluster.upload(1, 2)
  await allEvicted(cluster, 'x')
  await recover(cluster, backup)
  renameSync(cluster.tier, `${cluster.tier}.away`)
  await cluster.startAll()
  await findingOf(cluster, /TIER_WAITS/)
  await assert.rejects(
    cluster.dmq('topic', 'alter', 'x', ...OFF),
    /x-0 has yet to find where the bucket ends/,
  )

  renameSync(`${cluster.tier}.away`, cluster.tier)
  assert.deepEqual(await readSoon(cluster), [0, 1, 2])
  await cluster.dmq('topic', 'alter', 'x', ...OFF)
  await until('the log begins at 3', async () => (await logOf(cluster)).startOffset === 3)
  await cluster.dmq('tier', 'claim', '--yes')
  await until('the objects are deleted', async () => cluster.objects().length === 0)
})

for (const isWanted of [true, false])
  test(`metadata from before a topic was tiered: its evicted records are named, and can be ${isWanted ? 'served again' : 'deleted'}`, async () => {
    await using cluster = await startInFolder({}, 2, [], 1)
    const switchOn = () => cluster.write('PATCH', '/topics/x', { config: EVICTING })
    const backup = await cluster.snapshot('backup', cluster.metadata)
    await ledBy(cluster, 101)
    await switchOn()
    await cluster.upload(0, 1)
    await allEvicted(cluster, 'x')
    await recover(cluster, backup)
    await cluster.startAll()
    await write(cluster, [2])
    await findingOf(cluster, /x-0.*the topic needs remote.storage.enable=true/)

    await cluster.write('POST', '/reassignments', [{ topic: 'x', partition: 0, replicas: [101, 102] }])
    if (isWanted) await switchOn()
    else await cluster.dmq('topic', 'delete-records', 'x', '--before', '2')
    await ledBy(cluster, 101, 2)
    if (isWanted) assert.deepEqual(await readSoon(cluster), [0, 1, 2])
    else assert.deepEqual(await read(cluster, 'x', 2), [2])
  })
