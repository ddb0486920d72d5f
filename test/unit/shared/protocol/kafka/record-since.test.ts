import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { BATCH_HEADER_BYTES } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordSince } from '../../../../../src/shared/protocol/kafka/record-since.ts'
import { batchWith, sealedBatch } from '../../../../../src/shared/protocol/kafka/records.ts'

const times = [10, 20, 30]
const plain = batchWith(
  times.map(timestamp => ({ key: null, value: Buffer.from('x'), timestamp })),
  { timestamp: 10 },
)
const shape = { first: 10, latest: 30, lastDelta: 2, count: 3, attributes: 1 }

test('a time leads to its record, in compressed batches as well', async () => {
  const gzipped = sealedBatch(gzipSync(plain.subarray(BATCH_HEADER_BYTES)), shape)
  for (const batch of [plain, gzipped]) {
    assert.deepEqual(await recordSince(batch, 0), { offset: 0, timestamp: 10 })
    assert.deepEqual(await recordSince(batch, 15), { offset: 1, timestamp: 20 })
  }
})

test('the first record stands for a batch that nobody can read', async () => {
  const odd = sealedBatch(Buffer.from('no gzip'), shape)
  assert.deepEqual(await recordSince(odd, 15), { offset: 0, timestamp: 10 })
})
