import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  baseOffsetOf,
  lastOffsetOf,
  maxTimestampOf,
  stamp,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { INTERVAL_BYTES, SegmentIndex } from '../../../../src/storage-node/records/segments/segment-index.ts'
import { seeded } from '../../../harness/chance.ts'
import { batchOf } from './batches.ts'

test('an index leads to a place close before the batch, for each offset and each time', () => {
  const random = seeded(1)
  const upTo = (most: number): number => Math.floor(random() * most)
  const index = new SegmentIndex(0)
  const batches: { readonly batch: Buffer; readonly position: number }[] = []
  let offset = 0
  for (let position = 0; position < 10 * INTERVAL_BYTES;) {
    const batch = batchOf({ count: 1 + upTo(9), timestamp: upTo(2_000), payload: Buffer.alloc(upTo(20_000)) })
    stamp(batch, offset, 0)
    index.add(batch)
    batches.push({ batch, position })
    position += batch.length
    offset = lastOffsetOf(batch) + 1
  }
  const isClose = (from: number, found: number): boolean => from <= found && found - from < 2 * INTERVAL_BYTES
  for (const { batch, position } of batches)
    for (let one = baseOffsetOf(batch); one <= lastOffsetOf(batch); one++)
      assert.ok(isClose(index.recentRow(row => row.offset <= one)!.position, position), `offset ${one}`)
  for (let time = 0; time < 2_000; time++) {
    const first = batches.find(({ batch }) => maxTimestampOf(batch) >= time)
    if (first !== undefined)
      assert.ok(
        isClose(index.recentRow(row => row.maxTimestamp < time)!.position, first.position),
        `time ${time}`,
      )
  }
})
