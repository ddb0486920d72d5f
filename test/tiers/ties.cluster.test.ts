// A broker gets another bucket than its cluster has.

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTopic } from '../harness/kafka-cluster.ts'
import { allEvicted, EVICTING } from '../harness/tiers.ts'
import { ON_DISKS, startInFolder } from './folder-scene.ts'
import { findingOf, logOf, read, write } from './scene.ts'

type Scene = Awaited<ReturnType<typeof startInFolder>>

async function restartWith(cluster: Scene, bucket: string): Promise<void> {
  const node = cluster.storage[0]!
  await node.end('SIGTERM')
  mkdirSync(bucket, { recursive: true })
  node.env = { TIER_DIR: bucket }
  node.start()
  await cluster.ready()
}

test('a broker with a mistyped bucket uploads and evicts nothing, and reports no loss', async () => {
  const cause = /its cluster keeps its objects in .*dmq tier move/
  await using cluster = await startInFolder(EVICTING, 1)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  const mistyped = join(cluster.home, 'tire')
  await restartWith(cluster, mistyped)
  await write(cluster, [1])
  await findingOf(cluster, cause)
  await assert.rejects(cluster.dmq('topic', 'damage', 'x-0', '--give-up'), cause)
  assert.deepEqual([cluster.objects(mistyped), (await logOf(cluster)).localStartOffset], [[], 1])

  await restartWith(cluster, cluster.tier)
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [0, 1])
  assert.equal((await cluster.read('/tiers')).body.location, cluster.tier)
})

test('a folder that is not mounted is not taken for an empty bucket', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  renameSync(cluster.tier, `${cluster.tier}.unmounted`)
  await restartWith(cluster, cluster.tier)
  await write(cluster, [1])
  await findingOf(cluster, /lacks the objects of this cluster/)
  assert.deepEqual(cluster.objects(), [])
  rmSync(cluster.tier, { recursive: true })
  renameSync(`${cluster.tier}.unmounted`, cluster.tier)
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [0, 1])
})

test('a cluster moves to a bucket that has its objects, and to another one only if it is told that they are lost', async () => {
  await using cluster = await startInFolder(EVICTING)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  await createTopic(cluster, 'y', { config: EVICTING })
  await write(cluster, [0], 'y')
  await allEvicted(cluster, 'y')
  const moved = join(cluster.home, 'moved')
  await restartWith(cluster, moved)
  await assert.rejects(
    cluster.dmq('tier', 'move'),
    /lacks the objects of this cluster.*Copy them there first/,
  )
  cpSync(cluster.tier, moved, { recursive: true })
  rmSync(cluster.objects(moved)[0]!)
  await assert.rejects(
    cluster.dmq('tier', 'move'),
    /lacks the objects/,
    'one of two partitions is not enough',
  )
  cpSync(cluster.tier, moved, { recursive: true })
  assert.match(await cluster.dmq('tier', 'move'), /keeps its objects in .*moved/)
  await cluster.upload(1)
  await allEvicted(cluster, 'x')
  await cluster.write('PATCH', '/topics/x', { config: ON_DISKS })
  await cluster.upload(2)
  assert.deepEqual(
    [await read(cluster), cluster.objects().length, cluster.objects(moved).length],
    [[0, 1, 2], 2, 4],
  )

  await restartWith(cluster, join(cluster.home, 'empty'))
  await cluster.dmq('tier', 'move', '--without-objects')
  await findingOf(cluster, /the bucket has lost records of .*x-0/)
  await cluster.upload(3)
  await cluster.dmq('topic', 'damage', 'x-0', '--give-up')
  await cluster.write('PATCH', '/topics/x', { config: EVICTING })
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [2, 3])
})
