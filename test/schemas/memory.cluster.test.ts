import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { numberIn } from '../harness/proc.ts'
import { registryAt } from './registry-client.ts'

test('a node with the least --memory refuses a schema that needs more, and takes smaller ones', {
  skip: process.platform !== 'linux',
}, async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  const node = cluster.storage[0]!
  node.ownArgs = ['--memory', '256MiB']
  await cluster.startAll()
  const registry = registryAt(node.url)
  const fields = Array.from({ length: 50 }, (_, i) => `string f${i}=${i + 1};`).join('')
  const file = (count: number) => ({
    schemaType: 'PROTOBUF',
    schema: `syntax="proto3";${Array.from({ length: count }, (_, i) => `message M${i} {${fields}}`).join('')}`,
  })
  const peakMiB = (): number => numberIn(node.pid!, 'status', 'VmHWM') / 1024

  await registry.ok('POST', '/subjects/s/versions', file(20))
  // A node with its thread takes about 200 MiB, depending on the machine. The rest is for the work.
  const before = peakMiB()
  for (const count of [1300, 1301, 1302, 1303])
    assert.match(
      await registry.refused(42201, 'POST', '/subjects/s/versions', file(count)),
      /needs at least .* has 33\.6 MB for it; raise --memory/,
    )
  assert.ok(peakMiB() - before < 56, `from ${before} to ${peakMiB()} MiB`)
  assert.equal((await registry.ok('POST', '/subjects/s/versions', file(21))).version, 2)
})
