import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskForecast } from '../../../src/server/storage/disk-forecast.ts'
import { budgetsOf, defaultMemoryBytes } from '../../../src/server/storage/memory-budgets.ts'

const [MIB, HOUR] = [2 ** 20, 3_600_000]

test('the memory follows the limit of a container, and is 512 MiB without one', () => {
  const limits = [0, 2 ** 64, 2048 * MIB, 100 * MIB]
  assert.deepEqual(
    limits.map(limit => defaultMemoryBytes(limit, 8192 * MIB) / MIB),
    [512, 512, 2048, 256],
  )
})

test('all budgets together leave 128 MiB, whatever the memory', () => {
  for (const memory of [256 * MIB, 512 * MIB, 4096 * MIB, 2 ** 40]) {
    const { records, keyBytes, requestBytes } = budgetsOf(memory)
    const sum =
      records.unflushedBytesMax + records.indexBytesMax + 200 * records.producersMax + keyBytes + requestBytes
    assert.ok(sum <= memory - 128 * MIB, `${sum} of ${memory}`)
  }
})

test('the heap for schemas is small with the least memory, and half of the default', () => {
  assert.deepEqual(
    [256, 512, 4096].map(memory => budgetsOf(memory * MIB).schemaHeapBytes / MIB),
    [32, 256, 512],
  )
})

test('the forecast goes by the growth of the last hour, and names the topics', () => {
  const forecast = new DiskForecast()
  const look = (hours: number, a: number, b: number) =>
    forecast.update(
      hours * HOUR,
      new Map([
        ['a', a],
        ['b', b],
      ]),
      7_200,
    )
  assert.equal(look(0, 0, 100_000), null)
  assert.deepEqual(look(1, 7_200, 96_400), {
    fullInMs: 2 * HOUR,
    topics: [{ topic: 'a', bytesPerSecond: 2 }],
  })
  assert.equal(look(2, 7_200, 96_400), null, 'retention has caught up')
})
