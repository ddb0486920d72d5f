import assert from 'node:assert/strict'
import { test } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { Turn } from '../../../../src/shared/protocol/kafka/batch-content.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { isSound } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordBytes, recordsIn, sealedBatch } from '../../../../src/shared/protocol/kafka/records.ts'
import { admitBatch } from '../../../../src/storage-node/kafka-api/records/admit-batch.ts'
import { limitsOf } from '../../../../src/storage-node/kafka-api/records/batch-faults.ts'
import { recordsToShow } from '../../../../src/storage-node/topics/topic-record.ts'

const NOW = 1_700_000_000_000
const ZSTD = 4
const TRUSTING = { 'dmq.validate.compressed.batches': 'false' }

const record = (offset: number, bytes = 1) =>
  recordBytes({ key: null, value: Buffer.alloc(bytes) }, offset, offset)
const batchOf = (content: Buffer, count: number, attributes = 0) =>
  sealedBatch(content, { first: NOW, latest: NOW, lastDelta: count - 1, count, attributes })

function admit(batch: Buffer, config = {}, turn = new Turn()): any {
  const limits = { ...limitsOf(config), version: 9, now: NOW, isInTransaction: false }
  return admitBatch(batch, { limits, config, turn, clock: nodeClock })
}

test('Produce: a small compressed batch is checked without waiting, and its header gets the time of its newest record', () => {
  const { header, records } = admit(batchOf(zstdCompressSync(Buffer.concat([record(0), record(1)])), 2, ZSTD))
  assert.equal(header.maxTimestamp, NOW + 1)
  assert.ok(isSound(records))
})

test('Produce: a topic that trusts its producers stores compressed batches unread, unless it is compacted', () => {
  const rubbish = (codec: number) => batchOf(Buffer.alloc(40, 0xff), 1, codec)
  assert.equal(admit(rubbish(ZSTD)).errorCode, KAFKA_ERRORS.INVALID_RECORD)
  assert.deepEqual(admit(rubbish(ZSTD), TRUSTING).records, rubbish(ZSTD))
  assert.equal(admit(rubbish(0), TRUSTING).errorCode, KAFKA_ERRORS.INVALID_RECORD)
  assert.match(
    admit(rubbish(ZSTD), { ...TRUSTING, 'cleanup.policy': 'compact' }).message,
    /cannot be decompressed with zstd/,
  )
})

test('Produce: uncompressed records with wrong offset deltas are numbered anew', async () => {
  const { records } = await admit(batchOf(Buffer.concat([record(5), record(5)]), 2))
  assert.ok(isSound(records))
  assert.deepEqual(
    recordsIn(records).map(({ offset }) => offset),
    [0, 1],
  )
})

test('Produce: a crowd of large batches gets each its own verdict, while a small one passes at once', async () => {
  const content = zstdCompressSync(Buffer.concat([record(0, 5_000_000), record(1)]))
  const large = Array.from({ length: 12 }, (_, i) => admit(batchOf(content, 2 + (i % 2), ZSTD)))
  assert.ok(large.every(one => one instanceof Promise))
  assert.equal(admit(batchOf(zstdCompressSync(record(0)), 1, ZSTD)).header.count, 1)
  for (const [i, { message, header }] of (await Promise.all(large)).entries())
    assert.equal(message ?? header.count, i % 2 === 0 ? 2 : 'the batch declares 3 records, and has 2')
})

test('Produce: the many small batches of one request share a turn of the event loop', () => {
  const [turn, content] = [new Turn(), zstdCompressSync(record(0, 200_000))]
  const waits = Array.from(
    { length: 12 },
    () => admit(batchOf(content, 1, ZSTD), {}, turn) instanceof Promise,
  )
  assert.deepEqual([waits[0], waits.at(-1)], [false, true])
})

test('reading: a stored batch shows its well-formed records, and then what is wrong with the rest', async () => {
  const shown = [...(await recordsToShow(batchOf(Buffer.concat([record(0), Buffer.alloc(40, 0xff)]), 5), 0))]
  assert.deepEqual(
    shown.map(({ offset, unreadable }) => [offset, unreadable]),
    [
      [0, undefined],
      [1, 'record 1 of the batch has a number that is too long. The batch has the offsets 0 to 4'],
    ],
  )
})
