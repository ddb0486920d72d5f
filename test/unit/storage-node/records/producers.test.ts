import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { headerOf, stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { ProducerTable } from '../../../../src/storage-node/records/producers/producer-table.ts'
import { Producers } from '../../../../src/storage-node/records/producers/producers.ts'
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

test('past the limit of a disk the longest idle go first, in whichever log, and never one with an open transaction', () => {
  const idle: number[] = []
  const table = new ProducerTable({ max: 3, evicted: idleMs => idle.push(idleMs) })
  const [a, b] = [new Producers([], { table, isBusy: id => id === 1 }), new Producers([], { table })]
  for (const [producers, producerId, time] of [
    [a, 1, 0],
    [a, 2, 10],
    [b, 3, 20],
    [a, 2, 30],
    [b, 4, 40],
  ] as const)
    producers.add(sent(0, { producerId }), time)
  assert.deepEqual(
    [[1, 2].map(id => a.has(id)), [3, 4].map(id => b.has(id)), idle],
    [[true, true], [false, true], [20]],
  )
  table.expire(2 * DAY_MS)
  assert.deepEqual([a.count, b.count, idle], [1, 0, [20]])
})

test('a producer with five batches takes less than 200 bytes', () => {
  const script = `
    import { Producers } from '${new URL('../../../../src/storage-node/records/producers/producers.ts', import.meta.url)}'
    import { ProducerTable } from '${new URL('../../../../src/storage-node/records/producers/producer-table.ts', import.meta.url)}'
    const used = () => (gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().arrayBuffers)
    const [before, producers] = [used(), new Producers([], { table: new ProducerTable({ max: Infinity }) })]
    for (let i = 0; i < 5 * 70_000; i++)
      producers.add({ producerId: i % 70_000, producerEpoch: 0, baseSequence: i, baseOffset: 2 ** 40 + i, lastOffset: 2 ** 40 + i }, 1e12)
    console.log((used() - before) / producers.count)`
  const bytes = Number(execFileSync(process.execPath, ['--expose-gc', '--input-type=module', '-e', script]))
  assert.ok(bytes > 100 && bytes < 200, `${bytes} bytes`)
})
