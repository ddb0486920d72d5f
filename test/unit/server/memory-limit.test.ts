import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { HEAP_FLAGS } from '../../../src/server/heap-flags.ts'
import { growthPercentOf } from '../../../src/server/storage/memory-limit.ts'

const MIB = 1024 * 1024

for (const [what, limit, resident, heap, percent] of [
  ['far from its limit may grow by 64 MiB', 512, 150, 32, 200],
  ['on the way there may grow by a third of what is left', 300, 198, 30, 80],
  ['with a large heap may grow by the usual share', 8_192, 1_000, 500, 40],
  ['near its limit collects early', 256, 231, 30, 10],
] as const)
  test(`the heap of a node ${what}`, () => {
    assert.equal(growthPercentOf(limit * MIB, resident * MIB, heap * MIB), percent)
  })

test('dead buffers are freed without a full collection', () => {
  const script = `
    import { getHeapStatistics } from 'node:v8'
    import { collectBuffersYoung } from '${new URL('../../../src/server/storage/dead-buffers.ts', import.meta.url)}'
    let look
    collectBuffersYoung({ timer: (_, callback) => (look = callback) })
    const before = getHeapStatistics().external_memory
    for (let i = 0; i < 24; i++) Buffer.allocUnsafe(2 ** 19)
    look()
    console.log(getHeapStatistics().external_memory - before)`
  const flags = [...HEAP_FLAGS, '--no-concurrent-array-buffer-sweeping', '--input-type=module']
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, '-e', script], { encoding: 'utf8' })
  assert.ok(Number.parseInt(stdout, 10) < 4 * MIB, stdout + stderr)
})
