import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  abortedByUs,
  addPartitionsToTxn,
  completed,
  type Decision,
  endTxn,
  endTxnWithEpoch,
  initProducerId,
  needsNewId,
  type Owner,
  ownerOf,
  type Transaction,
  writeFault,
} from '../../../../src/storage-node/transactions/transaction.ts'

const TIMEOUT_MS = 60_000

function partitions(...numbers: number[]): ReadonlyMap<string, ReadonlySet<number>> {
  return new Map([['orders', new Set(numbers)]])
}

function kept(decision: Decision): Transaction {
  if (typeof decision === 'string') assert.fail(decision)
  return decision
}

function initProducer(known: Transaction | null, claim: Owner | null = null, newId = 7): Decision {
  return initProducerId(known, { claim, timeoutMs: TIMEOUT_MS, newId }, 1)
}

/** Returns a transaction of producer 7 in its first epoch. The producer has written to partition 1. */
function ongoing(): Transaction {
  const transaction = kept(initProducer(null))
  return kept(addPartitionsToTxn(transaction, transaction, partitions(1), 2))
}

test('the first producer has a new id, and each one that comes later the next epoch', () => {
  const first = kept(initProducer(null))
  assert.deepEqual(ownerOf(first), { producerId: 7, producerEpoch: 0 })
  assert.deepEqual(ownerOf(kept(initProducer(first))), { producerId: 7, producerEpoch: 1 })
})

test('a producer that comes while another one has a transaction open aborts and fences it', () => {
  const open = ongoing()
  const aborting = kept(initProducer(open))
  assert.deepEqual([aborting.state, aborting.producerEpoch], ['PrepareAbort', 1])
  assert.equal(initProducer(aborting), 'CONCURRENT_TRANSACTIONS')
  assert.equal(endTxn(aborting, open, true, 3), 'PRODUCER_FENCED')
  assert.equal(kept(initProducer(completed(aborting, 3))).producerEpoch, 2)
})

test('a producer that goes on after an error says who it was: asked twice, it is given the same', () => {
  const first = kept(initProducer(null))
  const second = kept(initProducer(first, ownerOf(first)))
  assert.equal(second.producerEpoch, 1)
  assert.equal(initProducer(second, ownerOf(first)), second, 'its first answer was lost')
  const other = kept(initProducer(second))
  assert.equal(initProducer(other, ownerOf(second)), 'PRODUCER_FENCED')
})

test('after the last epoch comes another id', () => {
  const worn = { ...kept(initProducer(null)), producerEpoch: 32_766 }
  assert.ok(needsNewId(worn))
  const next = kept(initProducer(worn, ownerOf(worn), 8))
  assert.deepEqual(ownerOf(next), { producerId: 8, producerEpoch: 0 })
  assert.equal(initProducer(next, ownerOf(worn), 9), next)
})

test('a decision that comes again is answered the same, and the other one is refused', () => {
  for (const isCommitted of [true, false]) {
    const open = ongoing()
    const ending = kept(endTxn(open, open, isCommitted, 3))
    assert.equal(endTxn(ending, open, isCommitted, 4), 'CONCURRENT_TRANSACTIONS')
    assert.equal(endTxn(ending, open, !isCommitted, 4), 'INVALID_TXN_STATE')
    const over = completed(ending, 4)
    assert.equal(endTxn(over, open, isCommitted, 5), over)
    assert.equal(endTxn(over, open, !isCommitted, 5), 'INVALID_TXN_STATE')
  }
  const empty = kept(initProducer(null))
  assert.equal(endTxn(empty, empty, true, 2), 'INVALID_TXN_STATE')
})

test('a producer writes only where it has said so, and while the transaction is open', () => {
  const open = ongoing()
  assert.equal(writeFault(open, open, partitions(1)), null)
  assert.equal(writeFault(open, open, partitions(1, 2)), 'INVALID_TXN_STATE')
  assert.equal(addPartitionsToTxn(open, open, partitions(1), 3), open, 'there is nothing to keep')
  const more = kept(addPartitionsToTxn(open, open, partitions(2), 3))
  assert.equal(writeFault(more, open, partitions(1, 2)), null)
  assert.equal(more.startedAt, open.startedAt)

  const ending = kept(endTxn(more, open, true, 4))
  assert.equal(writeFault(ending, open, partitions(1)), 'CONCURRENT_TRANSACTIONS')
  const over = completed(ending, 5)
  assert.equal(writeFault(over, open, partitions(1)), 'INVALID_TXN_STATE')
  const next = kept(addPartitionsToTxn(over, open, partitions(3), 6))
  assert.equal(writeFault(next, open, partitions(1)), 'INVALID_TXN_STATE', 'that was the one before')
})

test('whoever is not known, or not any more, is refused', () => {
  const open = ongoing()
  const stranger = { producerId: 9, producerEpoch: 0 }
  assert.equal(addPartitionsToTxn(null, stranger, partitions(1), 3), 'INVALID_PRODUCER_ID_MAPPING')
  assert.equal(addPartitionsToTxn(open, stranger, partitions(1), 3), 'INVALID_PRODUCER_ID_MAPPING')
  const timedOut = abortedByUs(open, 3)
  assert.equal(addPartitionsToTxn(timedOut, open, partitions(1), 3), 'PRODUCER_FENCED')
  assert.equal(abortedByUs(timedOut, 4), timedOut)
})

test('each transaction has an epoch of its own, and what comes late is fenced', () => {
  for (const isCommitted of [true, false]) {
    const open = ongoing()
    const [first, next] = [ownerOf(open), { producerId: 7, producerEpoch: 1 }]
    const end = (known: Transaction, owner: Owner, isCommitted: boolean) =>
      endTxnWithEpoch(known, owner, { isCommitted, newId: -1 }, 3)
    const ending = kept(end(open, first, isCommitted))
    assert.deepEqual([ownerOf(ending), ending.state], [next, isCommitted ? 'PrepareCommit' : 'PrepareAbort'])
    assert.equal(addPartitionsToTxn(ending, first, partitions(2), 4), 'PRODUCER_FENCED')
    assert.equal(addPartitionsToTxn(ending, next, partitions(2), 4), 'CONCURRENT_TRANSACTIONS')
    assert.equal(end(ending, next, false), 'CONCURRENT_TRANSACTIONS')

    assert.equal(end(ending, first, isCommitted), 'CONCURRENT_TRANSACTIONS')
    assert.equal(end(ending, first, !isCommitted), 'INVALID_TXN_STATE')
    const over = completed(ending, 4)
    assert.equal(end(over, first, isCommitted), over, 'its answer was lost')
    assert.equal(end(over, first, !isCommitted), 'INVALID_TXN_STATE')

    const after = kept(addPartitionsToTxn(over, next, partitions(2), 5))
    assert.equal(end(after, first, isCommitted), 'PRODUCER_FENCED')
    assert.equal(
      end(kept(initProducer(over)), first, isCommitted),
      'PRODUCER_FENCED',
      'another producer has come',
    )
  }
})

test('a transaction in which nothing was written can be aborted, and is not committed', () => {
  const end = (known: Transaction, isCommitted: boolean) =>
    endTxnWithEpoch(known, ownerOf(known), { isCommitted, newId: -1 }, 3)
  const empty = kept(initProducer(null))
  assert.equal(end(empty, true), 'INVALID_TXN_STATE')
  const over = completed(kept(end(empty, false)), 4)
  assert.deepEqual([over.state, over.producerEpoch], ['CompleteAbort', 1])
  assert.equal(end(over, true), 'INVALID_TXN_STATE')
  assert.equal(completed(kept(end(over, false)), 4).producerEpoch, 2)
})

test('a transaction in the last epoch is ended in the one that is left for fencing, and the next one has another id', () => {
  const worn = { ...ongoing(), producerEpoch: 32_766 }
  const [last, next] = [ownerOf(worn), { producerId: 8, producerEpoch: 0 }]
  const ending = kept(endTxnWithEpoch(worn, last, { isCommitted: true, newId: 8 }, 3))
  assert.deepEqual([ending.producerId, ending.producerEpoch, ownerOf(ending)], [7, 32_767, next])
  assert.equal(addPartitionsToTxn(ending, next, partitions(1), 4), 'CONCURRENT_TRANSACTIONS')
  const over = completed(ending, 4)
  assert.deepEqual(ownerOf(over), next)
  assert.equal(endTxnWithEpoch(over, last, { isCommitted: true, newId: 9 }, 5), over, 'its answer was lost')
  assert.equal(kept(addPartitionsToTxn(over, next, partitions(1), 5)).state, 'Ongoing')
})

test('in a clone, a transactional id from before it gets a new producer id, once', () => {
  const inClone = (known: Transaction, newId: number) =>
    kept(initProducerId(known, { claim: null, timeoutMs: TIMEOUT_MS, newId, clonedAt: 100 }, 200))
  const aborted = completed(inClone(ongoing(), 8), 200)
  const first = inClone(aborted, 8)
  assert.deepEqual(ownerOf(first), { producerId: 8, producerEpoch: 0 })
  assert.deepEqual(ownerOf(inClone(first, -1)), { producerId: 8, producerEpoch: 1 })
})
