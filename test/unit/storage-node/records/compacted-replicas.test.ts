import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffsetOf, headerOf, isControl } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { Transactions } from '../../../../src/storage-node/records/producers/transactions.ts'
import type { Records } from '../../../../src/storage-node/records/records.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { append, fill, RULES, recordsOf } from './compacted.ts'
import { contentOf, logOf, openRecords } from './store.ts'
import { hasAborted, inTransaction, lostMarker, marker, SEVEN, visibleKeys } from './transactional.ts'

const EXPIRED = { deletedBefore: Number.POSITIVE_INFINITY }

/** A log on a disk of its own. */
class Replica {
  readonly #disk = new MemoryDisk()
  records!: Records
  log!: PartitionLog

  static async start(): Promise<Replica> {
    const replica = new Replica()
    replica.records = (await openRecords(replica.#disk)).records
    replica.log = replica.records.create('t', 0)
    return replica
  }

  /** Brings all batches into segments. */
  async restart(): Promise<void> {
    await this.records.close()
    this.records = (await openRecords(this.#disk)).records
    this.log = logOf(this.records, 't')
    this.log.commit(this.log.end)
  }

  /** Appends these batches, and so many others that they are in a closed segment. */
  async write(...batches: Buffer[]): Promise<void> {
    await append(this.log, ...batches)
    await fill(this.log, 25)
    await this.restart()
  }

  compact(rules = {}): Promise<unknown> {
    return this.records.rewrites.compact(this.log, { ...RULES, before: this.log.end, ...rules })
  }

  async *batches(from: number, to: number): AsyncGenerator<Buffer> {
    for (const batch of await contentOf(this.log))
      if (baseOffsetOf(batch) >= from && baseOffsetOf(batch) < to) yield Buffer.from(batch)
  }

  async copy(leader: Replica, to = leader.log.end): Promise<void> {
    for await (const batch of leader.batches(this.log.end, to)) this.log.replicate(batch)
    await this.restart()
  }

  async markers(): Promise<number[]> {
    return (await contentOf(this.log)).filter(isControl).map(batch => baseOffsetOf(batch))
  }
}

async function replicas(): Promise<[Replica, Replica, Replica]> {
  return Promise.all([Replica.start(), Replica.start(), Replica.start()])
}

for (const outcome of ['commit', 'abort'] as const)
  test(`compaction: a replica that was away with an open transaction learns of its ${outcome}, whatever comes next`, async () => {
    const [leader, away] = await replicas()
    await append(leader.log, inTransaction('first', 0))
    await away.copy(leader)
    const next = outcome === 'commit' ? 'abort' : 'commit'
    await leader.write(inTransaction('1', 1), marker(outcome), inTransaction('second', 2), marker(next))
    await leader.compact({ ...EXPIRED, compactedElsewhere: 0 })
    await leader.write()
    await leader.compact({ ...EXPIRED, compactedElsewhere: 0 })

    await away.copy(leader)
    const expected = [outcome === 'commit' ? 'first' : 'second']
    assert.equal(away.log.transactions.lastStableOffset(away.log.end), away.log.end)
    assert.deepEqual(await visibleKeys(away.log), expected)
    await away.compact()
    assert.deepEqual(await visibleKeys(away.log), expected)
  })

test('compaction: markers go when every replica has compacted them, except the last of a live producer', async () => {
  const [one] = await replicas()
  const ended = (sequence: number, outcome: 'commit' | 'abort') => [
    inTransaction('k', sequence),
    marker(outcome),
  ]
  await one.write(...ended(0, 'commit'), ...ended(1, 'abort'), ...ended(2, 'commit'))
  await one.compact(EXPIRED)
  assert.deepEqual(await one.markers(), [1, 3, 5])
  assert.deepEqual(one.log.transactions.abortedLately(0, one.log.end), [], 'the aborted record is gone')

  const last = one.log.end + 1
  await one.write(...ended(3, 'commit'))
  await one.compact({ ...EXPIRED, compactedElsewhere: 2 })
  assert.deepEqual(await one.markers(), [3, 5, last])

  await one.write(...ended(4, 'commit'))
  await one.compact(EXPIRED)
  await one.write()
  await one.compact(EXPIRED)
  assert.equal((await one.markers()).length, 1)

  one.log.producers.expire(Number.POSITIVE_INFINITY)
  await one.write()
  await one.compact(EXPIRED)
  assert.deepEqual(await one.markers(), [])
})

test('compaction: a new replica knows the epochs and last five batches of a live producer, though no record is left', async () => {
  const [leader, fresh] = await replicas()
  const producer = { producerId: 9, producerEpoch: 2 }
  const records = ['0', '1'].map(key => ({ key: Buffer.from(key), value: Buffer.from('v') }))
  const numbered = (i: number) => batchWith(records, { timestamp: 1, producer, baseSequence: 2 * i })
  const fenced = marker('abort', { ...SEVEN, producerEpoch: 1 }, 4)
  await leader.write(...Array.from({ length: 8 }, (_, i) => numbered(i)), inTransaction('x', 0), fenced)
  for (let pass = 0; pass < 3; pass++) {
    await leader.compact(EXPIRED)
    await leader.write()
  }

  await fresh.copy(leader)
  assert.deepEqual([...fresh.log.producers.all], [...leader.log.producers.all])
  assert.deepEqual(fresh.log.producers.judge(headerOf(numbered(3))), { kind: 'duplicate', baseOffset: 6 })
  assert.deepEqual(fresh.log.producers.judge(headerOf(numbered(9))), { kind: 'outOfOrder', expected: 16 })
  assert.equal((await recordsOf(fresh.log)).filter(({ offset }) => offset < 18).length, 0)
})

test('repair: aborted records stay hidden when they come back from a replica that has compacted less', async () => {
  const [leader, slow, fresh] = await replicas()
  await leader.write(
    inTransaction('aborted', 0),
    marker('abort'),
    inTransaction('committed', 1),
    marker('commit'),
  )
  await slow.copy(leader)
  await leader.compact()
  await fresh.copy(leader)
  fresh.log.segments.close()

  const range = { from: 0, to: fresh.log.closedRanges.at(-1)!.to }
  assert.ok(await fresh.records.rewrites.repair(fresh.log, range, slow.batches(0, range.to)))
  assert.equal(`${(await recordsOf(fresh.log))[0]!.key}`, 'aborted')
  assert.deepEqual(await visibleKeys(fresh.log), ['committed'])
})

test('repair: the batches of a gap count for their producer', async () => {
  const [leader, copy] = await replicas()
  await leader.write(inTransaction('a', 0), inTransaction('b', 1), marker('abort'))
  await copy.copy(leader, 1)
  copy.log.skipTo(3)
  await copy.copy(leader)
  assert.deepEqual(copy.log.transactions.inDoubt, [{ producerId: 7, epoch: 0, first: 0, hole: 1 }])

  const [range] = copy.log.damage.ranges
  assert.ok(
    await copy.records.rewrites.repair(copy.log, range!, leader.batches(0, range!.to), { isSame: true }),
  )
  assert.deepEqual(copy.log.producers.of(7), leader.log.producers.of(7))
  assert.deepEqual(copy.log.transactions.state, leader.log.transactions.state)
})

test('a transaction that passes a hole which may hide its marker is in doubt: a later abort is not taken for its end', async () => {
  const [one] = await replicas()
  await append(one.log, inTransaction('account', 0))
  one.log.replicate(await lostMarker(1, 1))
  await one.write(inTransaction('other', 1), marker('abort'))

  const { transactions } = one.log
  assert.deepEqual(transactions.inDoubt, [{ producerId: 7, epoch: 0, first: 0, hole: 1 }])
  assert.equal(transactions.lastStableOffset(one.log.end), 0)
  assert.deepEqual(
    [0, 2].map(offset => hasAborted({ transactions }, 7, offset)),
    [false, true],
  )

  await one.records.truncate(one.log, 1)
  assert.deepEqual([transactions.inDoubt, [...transactions.open.keys()]], [[], [7]])
})

test('a state of an older release that took a later abort for the end of a transaction is corrected', async () => {
  const [one] = await replicas()
  await append(one.log, inTransaction('account', 0))
  one.log.replicate(await lostMarker(1, 1))
  await one.write(inTransaction('other', 1), marker('abort'))
  const wrong = { producerId: 7, epoch: 0, first: 0, marker: 3, isCommitted: false, nextFrom: 4 }
  one.log.transactions.replaceBy(new Transactions({ open: [], ended: [wrong] }))
  await one.restart()
  assert.equal(one.log.transactions.isChecked, false)

  await one.records.rewrites.checkTransactions(one.log)
  await one.restart()
  const { isChecked, inDoubt } = one.log.transactions
  assert.deepEqual([isChecked, inDoubt.length, hasAborted(one.log, 7, 0)], [true, 1, false])
})
