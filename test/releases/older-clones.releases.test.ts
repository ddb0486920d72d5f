import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runCommand } from '../../harness/cli.ts'
import { installed } from '../../harness/old-release.ts'
import { allEvicted, EVICTING } from '../../harness/tiers.ts'
import { until } from '../../harness/until.ts'
import { startInFolder } from '../tiers/folder-scene.ts'
import { read } from '../tiers/scene.ts'

const { program, skip } = installed('d3448b3')

test('a clone that 0.5 has made goes on with its objects and those of its original', { skip }, async () => {
  await using cluster = await startInFolder(EVICTING, 1, ['--first-metadata-version', '18'])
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
  await cluster.startAll()
  await upload(2)
  await cluster.dmq('features', 'upgrade')
  await cluster.dmq('tier', 'claim', '--yes')
  await upload(3)
  await cluster.stop()
  await cluster.startAll()
  assert.deepEqual(await until('all is read', () => read(cluster).catch(() => null)), [0, 1, 2, 3])
  assert.match(await cluster.dmq('topic', 'damage', 'x-0'), /no record is missing/)
})
