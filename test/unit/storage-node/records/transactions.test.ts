import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSACTIONAL } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import { Transactions } from '../../../../src/storage-node/records/producers/transactions.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import fc from '../../../harness/fast-check.ts'
import { durable, openRecords } from './store.ts'

type Kind = 'write' | 'commit' | 'abort'
/** One batch of one producer; its place in the list is its offset. */
type Batch = { readonly producerId: number; readonly kind: Kind }
type Ended = {
  readonly producerId: number
  readonly first: number
  readonly marker: number
  readonly kind: Kind
}

const batch: fc.Arbitrary<Batch> = fc.record({
  producerId: fc.integer({ min: 1, max: 3 }),
  kind: fc.constantFrom<Kind>('write', 'write', 'commit', 'abort'),
})

function write(transactions: Transactions, { producerId, kind }: Batch, offset: number): void {
  if (kind === 'write') transactions.wrote(producerId, offset, 0)
  else transactions.ended(producerId, offset, kind === 'commit')
}

/** Returns all transactions of a log, found by reading it from the start. Open ones end at infinity. */
function readAll(log: readonly Batch[]): Ended[] {
  const open = new Map<number, number>()
  const found: Ended[] = []
  for (const [offset, { producerId, kind }] of log.entries()) {
    const first = open.get(producerId)
    if (kind === 'write') open.set(producerId, first ?? offset)
    else if (first !== undefined) found.push({ producerId, first, marker: offset, kind })
    if (kind !== 'write') open.delete(producerId)
  }

  const never = Number.POSITIVE_INFINITY
  return [
    ...found,
    ...Array.from(open, ([producerId, first]) => ({
      producerId,
      first,
      marker: never,
      kind: 'write' as const,
    })),
  ]
}

function assertSame(transactions: Transactions, log: readonly Batch[], committed: number, start: number) {
  const all = readAll(log)
  const unsettled = all.filter(({ marker }) => marker >= committed).map(({ first }) => first)
  assert.equal(transactions.lastStableOffset(committed), Math.min(committed, ...unsettled))
  for (let from = start; from < log.length; from++)
    for (let to = from + 1; to <= log.length; to++)
      assert.deepEqual(
        transactions.abortedLately(from, to).map(({ producerId, first }) => ({ producerId, first })),
        all
          .filter(({ kind, marker, first }) => kind === 'abort' && marker >= from && first < to)
          .map(({ producerId, first }) => ({ producerId, first })),
      )
}

test('whatever is written, committed, cut off and deleted: it knows what a reader of the whole log would find', async () => {
  const step = fc.oneof(
    fc.record({
      do: fc.constant('write' as const),
      batches: fc.array(batch, { minLength: 1, maxLength: 8 }),
    }),
    fc.record({
      do: fc.constantFrom('commit', 'cut', 'start', 'restart'),
      share: fc.double({ min: 0, max: 1, noNaN: true }),
    }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), steps => {
      let transactions = new Transactions()
      let log: Batch[] = []
      let committed = 0
      let start = 0
      for (const one of steps) {
        if ('batches' in one) for (const batch of one.batches) write(transactions, batch, log.push(batch) - 1)
        else if (one.do === 'commit') {
          committed += Math.round(one.share * (log.length - committed))
          transactions.committed(committed)
        } else if (one.do === 'cut') {
          log = log.slice(0, committed + Math.round(one.share * (log.length - committed)))
          transactions.truncate(log.length)
        } else if (one.do === 'start') {
          start += Math.round(one.share * (committed - start))
          transactions.forgetBefore(start)
        } else transactions = new Transactions(JSON.parse(JSON.stringify(transactions.state)))
        assertSame(transactions, log, committed, start)
      }
    }),
    { numRuns: 500 },
  )
})

test('a log that goes on elsewhere knows nothing of what was open in it, nor of who wrote', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('t', 0)
  log.beginEpoch(1)
  const producer = { producerId: 7, producerEpoch: 0 }
  const record = { key: null, value: Buffer.from('x') }
  log.append(batchWith([record], { timestamp: 1, producer, baseSequence: 0, attributes: TRANSACTIONAL }), 1)
  await durable(log)
  await records.deleteBefore(log, 100)
  assert.deepEqual([log.transactions.lastStableOffset(200), log.producers.count], [200, 0])
  await records.close()
})
