import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { Cluster } from '../harness/cluster.ts'
import { allEvicted } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { prepareInFolder } from '../tiers/folder-scene.ts'
import { findingOf, read, write } from '../tiers/scene.ts'
import { namesTheRemedy, refusesWrites } from './floor.ts'
import { extract } from './stored/archive.ts'

/**
 * Data that release 0.5 has written, and was killed. `original` has the tiered topic x, whose record 0 is only in the bucket.
 * `clone` is what `dmq clone` has made of it, and has uploaded record 1.
 */
async function saved(name: 'original' | 'clone') {
  const cluster = await prepareInFolder()
  extract('d3448b3-clone', name, cluster.home)
  return cluster
}

async function upgrade(cluster: Cluster): Promise<void> {
  for (const node of cluster.all) node.start()
  await namesTheRemedy(cluster.storage[0]!, 18)
  await refusesWrites(cluster.storage[0]!, 'x')
  assert.match(await cluster.dmq('features', 'upgrade', '--dry-run'), /^every node that responds supports/)
  await cluster.dmq('features', 'upgrade')
  await cluster.ready()
}

test('the level that ties a cluster of 0.5 to its bucket does not tie it to a mistyped one', async () => {
  await using cluster = await saved('original')
  const node = cluster.storage[0]!
  const mistyped = join(cluster.home, 'tire')
  mkdirSync(mistyped)
  node.env = { TIER_DIR: mistyped }
  await upgrade(cluster)
  await write(cluster, [1])
  await findingOf(cluster, /lacks the objects of this cluster/)
  assert.deepEqual(cluster.objects(mistyped), [])

  await node.end('SIGTERM')
  node.env = { TIER_DIR: cluster.tier }
  node.start()
  await allEvicted(cluster, 'x')
  assert.deepEqual(await read(cluster), [0, 1])
  assert.equal((await cluster.read('/tiers')).body.location, cluster.tier)
})

test('a clone that 0.5 has made goes on with its objects and those of its original', async () => {
  await using cluster = await saved('clone')
  const upload = async (value: number) => {
    await cluster.upload(value)
    await allEvicted(cluster, 'x')
  }
  await upgrade(cluster)
  await cluster.dmq('tier', 'claim', '--yes')
  await upload(2)
  await upload(3)
  await cluster.stop()
  await cluster.startAll()
  assert.deepEqual(await until('all is read', () => read(cluster).catch(() => null)), [0, 1, 2, 3])
  assert.match(await cluster.dmq('topic', 'damage', 'x-0'), /no record is missing/)
})
