import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import { BatchScan, batchContentFault, Turn } from '../../../../../src/shared/protocol/kafka/batch-content.ts'
import { decompressed } from '../../../../../src/shared/protocol/kafka/compression.ts'
import { RecordScanner } from '../../../../../src/shared/protocol/kafka/record-scanner.ts'
import {
  recordBytes,
  recordsIn,
  renumbered,
  sealedBatch,
} from '../../../../../src/shared/protocol/kafka/records.ts'
import fc from '../../../../harness/fast-check.ts'
import { PACKINGS } from '../../../../harness/kafka/packings.ts'

const bytes = fc.option(fc.uint8Array({ maxLength: 300 }).map(array => Buffer.from(array)))
const records = fc.array(
  fc.record({
    key: bytes,
    value: bytes,
    headers: fc.array(fc.record({ name: fc.string(), value: bytes }), { maxLength: 3 }),
    laterMs: fc.integer({ min: -(2 ** 40), max: 2 ** 40 }),
  }),
  { minLength: 1, maxLength: 8 },
)
const written = (all: any[]) =>
  Buffer.concat(all.map((record, i) => recordBytes(record, i, record.laterMs ?? 0)))
const batchOf = (content: Buffer, count: number, attributes: number) =>
  sealedBatch(content, { first: 0, latest: 0, lastDelta: count - 1, count, attributes })

test('record scanner: finds the same records wherever the chunks end', async () => {
  await fc.assert(
    fc.property(records, fc.integer({ min: 1, max: 40 }), (all, size) => {
      const seen: unknown[] = []
      const scanner = new RecordScanner(all.length, (...facts) => seen.push(facts.slice(0, 4)))
      const content = written(all)
      for (let at = 0; at < content.length; at += size) scanner.push(content.subarray(at, at + size))
      scanner.end()
      assert.deepEqual(
        seen,
        all.map(({ key, laterMs }, i) => [i, i, laterMs, key !== null]),
      )
    }),
  )
})

test('batch content: records that are cut anywhere are malformed, with every codec', async () => {
  const content = written([
    { key: null, value: Buffer.from('v'), headers: [{ name: 'h', value: Buffer.from('x') }] },
  ])
  for (const [name, [codec, pack]] of Object.entries(PACKINGS)) {
    assert.equal(await batchContentFault(batchOf(pack(content), 1, codec)), null, name)
    for (let length = 1; length < content.length; length++) {
      const fault = await batchContentFault(batchOf(pack(content.subarray(0, length)), 1, codec))
      assert.equal(fault?.message, 'record 0 of the batch is cut short', `${name}, ${length} bytes`)
    }
  }
})

test('batch content: what passes with a changed byte is what the libraries decompress to as many records', async () => {
  const change = fc.tuple(fc.nat(), fc.integer({ min: 1, max: 255 }))
  await fc.assert(
    fc.property(
      records,
      fc.constantFrom(...Object.values(PACKINGS)),
      change,
      async (all, [codec, pack], [at, bits]) => {
        const packed = Buffer.from(pack(written(all)))
        assert.equal(await batchContentFault(batchOf(packed, all.length, codec)), null)
        packed[at % packed.length]! ^= bits
        const batch = batchOf(packed, all.length, codec)
        if ((await batchContentFault(batch)) === null)
          assert.equal(recordsIn(await decompressed(batch)).length, all.length)
      },
    ),
    { numRuns: 500 },
  )
})

test('batch content: large batches are scanned in turns, and side by side, with every codec', async () => {
  const all = Array.from({ length: 60 }, () => ({ key: null, value: Buffer.alloc(100_000, randomBytes(50)) }))
  const scans = Object.entries(PACKINGS)
    .filter(([, [codec]]) => codec !== 0)
    .flatMap(one => [one, one])
    .map(async ([name, [codec, pack]]) => {
      let seen = 0
      const scan = new BatchScan(batchOf(pack(written(all)), all.length, codec), () => seen++)
      const turn = new Turn()
      assert.equal(scan.advance(turn), false, name)
      assert.ok(seen < all.length, `${name}: ${seen} records in the first turn`)
      assert.equal(await scan.finish(turn, () => new Promise(resolve => setImmediate(resolve))), null, name)
      assert.equal(seen, all.length, name)
    })
  await Promise.all(scans)
})

test('batch content: a batch that decompresses to more than 1 GiB is too large', async () => {
  const frame = zstdCompressSync(written([{ key: null, value: Buffer.alloc(2 ** 24) }]))
  const fault = await batchContentFault(batchOf(Buffer.concat(Array(64).fill(frame)), 64, 4))
  assert.equal(fault?.isTooLarge, true)
  assert.match(fault.message, /decompresses to more than 1073741824 bytes/)
})

test('renumbered: gives records the offset deltas 0, 1, 2, and changes nothing else', async () => {
  await fc.assert(
    fc.property(records, fc.integer(), (all, delta) => {
      const odd = Buffer.concat(all.map(record => recordBytes(record, delta, record.laterMs)))
      assert.deepEqual(renumbered(batchOf(odd, all.length, 0)).subarray(61), written(all))
    }),
  )
})
