import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { BatchCache } from '../../../../src/storage-node/delivery/batch-cache.ts'
import { OpenedBatch } from '../../../../src/storage-node/delivery/opened-batch.ts'
import { RecordReader } from '../../../../src/storage-node/delivery/record-reader.ts'
import { batch, CODECS, record } from '../../../harness/kafka/requests.ts'

test('each record of a batch with very many is found, in any order', async () => {
  const opened = await OpenedBatch.of(batch(4_500, { codec: CODECS.zstd }), nodeClock)
  const offsets = [0, 1_999, 2_000, 4_499, 3, 4_000, 3_999, 4_500, 4_499]
  assert.deepEqual(
    offsets.map(offset => opened.recordAt(offset)?.value?.toString()),
    offsets.map(offset => (offset < 4_500 ? `v${offset}` : undefined)),
  )
})

test('a record with very many headers is a fault of its batch, and many records with some are none', async () => {
  const withHeaders = (length: number) => ({
    ...record('v'),
    headers: Array(length).fill({ name: '', value: null }),
  })
  const crowded = await OpenedBatch.of(batch([withHeaders(1), withHeaders(10_001)]), nodeClock)
  assert.match(`${crowded.fault}`, /10001 headers, and the limit is 10000/)
  const usual = await OpenedBatch.of(batch(Array(3_000).fill(withHeaders(30))), nodeClock)
  for (const offset of [0, 2_999, 400, 1_500, 333, 334]) assert.equal(usual.recordAt(offset)?.offset, offset)
})

test('of small batches that unpack to much, only the last one stays open', async () => {
  const packed = batch([{ key: null, value: Buffer.alloc(3 * 2 ** 20) }], { codec: CODECS.zstd })
  const batches = [0, 1, 2].map(offset => {
    const one = Buffer.from(packed)
    one.writeUInt32BE(offset, 4)
    return one
  })
  const readNow = async () => ({ kind: 'records', batches, aborted: [] })
  const held: any = { start: 0, isLeader: true, offsetOf: () => 3, readNow }
  const source = new RecordReader(held, new BatchCache(nodeClock, 2 ** 30), false)
  for (const offset of [0, 1, 2]) await source.open((await source.read(offset, 'sequential'))!)
  assert.deepEqual(
    [0, 1, 2].map(offset => source.known(offset)!.opened !== undefined),
    [false, false, true],
  )
})
