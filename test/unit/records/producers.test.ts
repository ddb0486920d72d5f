import assert from 'node:assert/strict'
import { test } from 'node:test'
import { headerOf, stamp } from '../../../src/protocol/kafka/record-batch.ts'
import { Producers } from '../../../src/records/producers/producers.ts'
import { batchOf } from './batches.ts'

const DAY_MS = 24 * 3_600_000

/** Returns the header of a batch of producer 7 that begins with this sequence number. */
function sent(baseSequence: number, { count = 1, producerEpoch = 0, offset = 0, producerId = 7 } = {}) {
  const batch = batchOf({ producerId, producerEpoch, baseSequence, count })
  stamp(batch, offset, 0)
  return headerOf(batch)
}

function withBatches(...sequences: number[]): Producers {
  const producers = new Producers()
  for (const [i, sequence] of sequences.entries()) producers.add(sent(sequence, { offset: 100 + i }), 0)
  return producers
}

test('the next sequence is taken, another one is not, and whoever is not known begins anywhere', () => {
  const producers = withBatches(0, 1, 2)
  assert.equal(producers.judge(sent(3)).kind, 'next')
  assert.equal(producers.judge(sent(4)).kind, 'outOfOrder')
  assert.equal(producers.judge(sent(7, { producerId: 8 })).kind, 'next')
})

test('any of the last five batches is known when it comes again, with its offset', () => {
  const producers = withBatches(0, 1, 2, 3, 4, 5)
  for (const sequence of [1, 2, 3, 4, 5])
    assert.deepEqual(producers.judge(sent(sequence)), { kind: 'duplicate', baseOffset: 100 + sequence })
  assert.equal(producers.judge(sent(0)).kind, 'outOfOrder')
})

test('a new epoch begins with 0, and an old one is fenced', () => {
  const producers = withBatches(0, 1)
  assert.equal(producers.judge(sent(3, { producerEpoch: 1 })).kind, 'outOfOrder')
  assert.equal(producers.judge(sent(0, { producerEpoch: 1 })).kind, 'next')
  producers.add(sent(0, { producerEpoch: 1 }), 0)
  assert.equal(producers.judge(sent(2)).kind, 'fenced')
})

test('after the largest sequence comes 0', () => {
  const producers = new Producers()
  producers.add(sent(2 ** 31 - 2, { count: 2 }), 0)
  assert.equal(producers.judge(sent(0)).kind, 'next')
  producers.add(sent(2 ** 31 - 1, { count: 3, producerId: 8 }), 0)
  assert.equal(producers.judge(sent(2, { producerId: 8 })).kind, 'next')
})

test('who wrote nothing for a day is forgotten, and batches that were lost are', () => {
  const producers = withBatches(0, 1, 2)
  producers.add(sent(0, { producerId: 8, offset: 50 }), DAY_MS)
  producers.expire(DAY_MS + 1)
  assert.deepEqual(
    [...producers.all].map(({ id }) => id),
    [8],
  )
  const cut = withBatches(0, 1, 2)
  cut.truncate(101)
  assert.equal(cut.judge(sent(1)).kind, 'next')
  cut.truncate(100)
  assert.deepEqual([...cut.all], [])
})

test('a producer whose known batches are all cut off goes on with the sequence of the first of them, and no other', () => {
  const producers = withBatches(0, 1, 2, 3, 4, 5, 6)
  producers.truncate(102)
  assert.equal(producers.judge(sent(3)).kind, 'outOfOrder')
  assert.equal(producers.judge(sent(2)).kind, 'next')
})

test('a producer that ended a transaction a moment ago is not forgotten, though it wrote no record', () => {
  const producers = withBatches(0)
  producers.ended({ producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, isCommitted: true }, DAY_MS)
  producers.expire(DAY_MS + 1)
  assert.equal(producers.judge(sent(0)).kind, 'duplicate')
})
