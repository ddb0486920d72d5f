import assert from 'node:assert/strict'
import { test } from 'node:test'
import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import { stamp, TRANSACTIONAL } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import { PartitionCursor } from '../../../../src/storage-node/topics/partition-cursor.ts'

const ALL = Number.POSITIVE_INFINITY

/** Builds a log of batches with one record each. Each step writes a letter in the transaction of a producer, or ends that transaction. */
function log(...steps: readonly (readonly [producerId: number, what: string])[]): Buffer {
  const batches = steps.map(([producerId, what], offset) => {
    const producer = { producerId, producerEpoch: 0 }
    const isEnd = what === 'commit' || what === 'abort'
    const batch = isEnd
      ? markerBatch({ ...producer, isCommitted: what === 'commit', coordinatorEpoch: 0 }, 1)
      : batchWith([{ key: null, value: Buffer.from(what) }], {
          timestamp: 1,
          producer,
          attributes: TRANSACTIONAL,
        })
    stamp(batch, offset, 0)
    return batch
  })
  return Buffer.concat(batches)
}

async function taken(cursor: PartitionCursor, bytesMax = ALL): Promise<string> {
  let text = ''
  while (cursor.hasBatch) {
    await cursor.open(bytesMax)
    while (cursor.first !== undefined) text += cursor.take().value
  }
  return text
}

test('of a producer whose transaction was aborted nothing is shown up to its marker, and of others everything', async () => {
  const cursor = new PartitionCursor({ partition: 0, start: 0, end: 100 })
  const batches = log([7, 'a'], [8, 'b'], [7, 'c'], [7, 'abort'], [7, 'd'], [7, 'commit'], [8, 'commit'])
  cursor.receive(batches, [{ producerId: 7, firstOffset: 0 }], ALL)
  assert.equal(await taken(cursor), 'bd')
  assert.equal(cursor.next, 7, 'also markers are behind it')
})

test('a batch that was cut off comes again, and what lies before the start or behind the end is left out', async () => {
  const batches = log([7, 'a'], [7, 'b'], [7, 'c'])
  const cursor = new PartitionCursor({ partition: 0, start: 1, end: 2 })
  cursor.receive(batches, [], ALL)
  assert.equal(await taken(cursor), 'b')
  const other = new PartitionCursor({ partition: 0, start: 0, end: 3 })
  other.receive(batches.subarray(0, batches.length - 1), [], ALL)
  assert.deepEqual([await taken(other), other.next, other.needsMore], ['ab', 2, true])
})

test('batches that memory has no room for are known by their time, and come again when they are next', async () => {
  const batches = log([7, 'a'], [7, 'b'])
  const cursor = new PartitionCursor({ partition: 0, start: 0, end: 2 })
  cursor.receive(batches, [], 1)
  assert.deepEqual([cursor.time, cursor.bytes, cursor.needsMore], [1, 0, false])
  cursor.isWanted = true
  assert.equal(cursor.needsMore, true)
  cursor.receive(batches, [], 1)
  assert.deepEqual([await taken(cursor, 1), cursor.next, cursor.needsMore], ['a', 1, true])
})

test('of a large batch only a part is in memory at a time, and each record is given out once', async () => {
  const letters = [...'abcdefgh']
  const records = letters.map(letter => ({ key: null, value: Buffer.alloc(1_000, letter) }))
  const batch = batchWith(records, { timestamp: 1 })
  const cursor = new PartitionCursor({ partition: 0, start: 2, end: 7 })
  let text = ''
  while (cursor.next < cursor.end) {
    cursor.isWanted = true
    cursor.receive(batch, [], 2_000)
    await cursor.open(2_000)
    assert.ok(cursor.bytes < 3_000, `${cursor.bytes} bytes`)
    while (cursor.first !== undefined) text += cursor.take().value!.toString()[0]
  }
  assert.equal(text, 'cdefg')
})
