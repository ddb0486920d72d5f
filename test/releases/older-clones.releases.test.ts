import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { runCommand } from '../../harness/cli.ts'
import type { Cluster } from '../../harness/cluster.ts'
import { installed } from '../../harness/old-release.ts'
import { allEvicted, EVICTING } from '../../harness/tiers.ts'
import { until } from '../../harness/until.ts'
import { startInFolder } from '../tiers/folder-scene.ts'
import { findingOf, read, write } from '../tiers/scene.ts'
import { namesTheRemedy } from './floor.ts'

const { program, skip } = installed('d3448b3')

async function upgrade(cluster: Cluster): Promise<void> {
  for (const node of cluster.all) node.start()
  await namesTheRemedy(cluster.storage[0]!, 18)
  await cluster.dmq('features', 'upgrade')
  await cluster.ready()
}

test('the level that ties a cluster of 0.5 to its bucket does not tie it to a mistyped one', {
  skip,
}, async () => {
  await using cluster = await startInFolder(EVICTING, 1, [], 1, program)
  await cluster.upload(0)
  await allEvicted(cluster, 'x')
  await cluster.stop()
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

test('a clone that 0.5 has made goes on with its objects and those of its original', { skip }, async () => {
  await using cluster = await startInFolder(EVICTING, 1, [], 1, program)
  const upload = async (value: number) => {
    await cluster.upload(value)
    await allEvicted(cluster, 'x')
  }
  await upload(0)
  await cluster.stop()
  const folders = cluster.all.map(({ folder }) => folder)
  const { code, err } = await runCommand(['clone', ...folders, '--name', 'old', '--yes'], { program })
  assert.equal(code, 0, err)
  await cluster.startAll(program)
  await upload(1)

  await cluster.stop()
  await upgrade(cluster)
  await cluster.dmq('tier', 'claim', '--yes')
  await upload(2)
  await upload(3)
  await cluster.stop()
  await cluster.startAll()
  assert.deepEqual(await until('all is read', () => read(cluster).catch(() => null)), [0, 1, 2, 3])
  assert.match(await cluster.dmq('topic', 'damage', 'x-0'), /no record is missing/)
})
