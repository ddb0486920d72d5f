import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { lastOffsetOf, stamp } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../../src/shared/protocol/kafka/records.ts'
import type { LocalPartition } from '../../../../../src/storage-node/broker/local-partition.ts'
import { BatchCache } from '../../../../../src/storage-node/delivery/batch-cache.ts'
import { SingleRecords } from '../../../../../src/storage-node/jobs/log/single-records.ts'
import fc from '../../../../harness/fast-check.ts'

const valueAt = (offset: number, length: number) => Buffer.alloc(length, `${offset} `)

/** A file with batches whose records have these lengths. A read of it takes three batches. */
function logOf(batches: readonly (readonly number[])[], cacheBytes = 1, sliceBytes = 2 ** 20) {
  let next = 0
  const all = batches.map(lengths => {
    const records = lengths.map((length, i) => ({ key: null, value: valueAt(next + i, length) }))
    const batch = batchWith(records, { timestamp: 1_000 + next })
    stamp(batch, next, 0)
    next += lengths.length
    return batch
  })
  const file = Buffer.concat(all)
  const read = { bytes: 0 }
  const startOf = (index: number) => all.slice(0, index).reduce((sum, { length }) => sum + length, 0)
  const bytesAt = (from: number, to: number): Buffer => {
    read.bytes += to - from
    return Buffer.from(new Uint8Array(file.subarray(from, to)).buffer)
  }
  const held = {
    start: 0,
    batchInMemory: () => undefined,
    async readPlaced(offset: number) {
      const first = Math.max(0, all.findIndex(batch => lastOffsetOf(batch) >= offset) - 1)
      const [from, bytes] = [startOf(first), bytesAt(startOf(first), startOf(first + 3))]
      return {
        batches: all
          .slice(first, first + 3)
          .map((_, i) => bytes.subarray(startOf(first + i) - from, startOf(first + i + 1) - from)),
        readAgain: async (position: number, length: number) =>
          bytesAt(from + position, from + position + length),
      }
    },
  } as unknown as LocalPartition
  const caches = {
    bytes: new BatchCache(nodeClock, cacheBytes),
    slices: new BatchCache(nodeClock, sliceBytes),
  }
  return { records: new SingleRecords(held, caches), file, read }
}

test('each record is read as it was written, in any order, side by side, and with any memory', async () => {
  const length = fc.oneof(fc.nat(300), fc.nat(20_000))
  const batches = fc.array(fc.array(length, { minLength: 1, maxLength: 40 }), { minLength: 1, maxLength: 8 })
  const memory = fc.constantFrom(1, 30_000, 2 ** 24)
  await fc.assert(
    fc.property(
      batches,
      fc.array(fc.array(fc.nat())),
      memory,
      memory,
      async (lengths, rounds, bytes, slices) => {
        const { records } = logOf(lengths, bytes, slices)
        const all = lengths.flat()
        for (const offsets of rounds.map(round => round.map(n => n % all.length))) {
          await records.prefetch(offsets)
          const found = await Promise.all(offsets.map(offset => records.read(offset)))
          assert.deepEqual(
            found.map(record => [record?.offset, record?.value]),
            offsets.map(offset => [offset, valueAt(offset, all[offset]!)]),
          )
        }
      },
    ),
  )
})

test('after its first read, a record of a large batch costs one slice', async () => {
  const { records, read } = logOf(Array.from({ length: 9 }, () => Array(800).fill(1_000)))
  for (let offset = 0; offset < 7_200; offset += 800) await records.read(offset)
  read.bytes = 0
  for (let i = 0; i < 100; i++) assert.equal((await records.read((i * 7_919) % 7_200))!.value!.length, 1_000)
  assert.ok(read.bytes <= 100 * 8_192, `${read.bytes}`)
})

test('a slice that the disk has changed is not believed: its batch is asked for again', async () => {
  const { records, file, read } = logOf(Array.from({ length: 6 }, () => Array(100).fill(1_000)))
  for (const offset of [0, 500]) await records.read(offset)
  file[file.indexOf('7 7 7 ')]! ^= 1
  read.bytes = 0
  await records.read(7)
  assert.ok(read.bytes > 100_000, `${read.bytes}`)
})
