import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupRecord } from '../../../../../src/shared/protocol/kafka/group-records.ts'
import { PendingOffsets } from '../../../../../src/storage-node/coordinators/groups/pending-offsets.ts'
import {
  offsetRecord,
  readGroups,
  recordsOf,
} from '../../../../../src/storage-node/coordinators/groups/stored-groups.ts'
import type { Entry } from '../../../../../src/storage-node/coordinators/runtime/coordinator-log.ts'
import fc from '../../../../harness/fast-check.ts'
import { Coordinator, committed, NOBODY } from './coordinator.ts'

const producer = (producerId: number) => ({ producerId, producerEpoch: 0 })
const marker = (producerId: number, isCommitted = true) => ({
  ...producer(producerId),
  isCommitted,
  coordinatorEpoch: 0,
})

async function rewrite(one: Coordinator): Promise<void> {
  const { start } = one.hosted
  one.clock.aheadMs += 2 * 24 * 3_600_000
  while (one.hosted.start === start) await one.commit('other', 0)
}

const BREAKS: Record<string, (one: Coordinator) => Promise<void>> = {
  'at one coordinator': async () => {},
  'at the next coordinator': one => one.next(),
  'after a rewrite of the log': one => rewrite(one).then(() => one.next()),
}

for (const [name, pause] of Object.entries(BREAKS)) {
  test(`of two transactions, the offset that was written later wins, ${name}`, async () => {
    for (const [first, second] of [
      [1, 2],
      [2, 1],
    ] as const) {
      const one = await Coordinator.start()
      await one.shard.commitInTransaction('g', NOBODY, producer(2), [committed(3)])
      await one.shard.commitInTransaction('g', NOBODY, producer(1), [committed(9)])
      await one.shard.commitInTransaction('g', NOBODY, producer(2), [committed(5)])
      await pause(one)
      await one.shard.endTransaction(marker(first))
      await pause(one)
      assert.deepEqual([one.offsets.g, one.isPending('g')], [first === 1 ? 9 : 5, true])
      await one.shard.endTransaction(marker(second))
      await pause(one)
      assert.deepEqual([one.offsets.g, one.isPending('g')], [5, false])
    }
  })

  test(`a transaction that has lost does not bring back a deleted offset, ${name}`, async () => {
    const one = await Coordinator.start()
    await one.shard.commitInTransaction('g', NOBODY, producer(1), [committed(9)])
    await one.commit('g', 5)
    await pause(one)
    await one.shard.delete('g')
    await pause(one)
    await one.shard.endTransaction(marker(1))
    assert.deepEqual([one.offsets.g, one.isPending('g')], [undefined, false])
  })

  for (const deleted of ['offset', 'group'])
    test(`deleting the ${deleted} deletes the offsets of open transactions too, but no later one, ${name}`, async () => {
      for (const known of [undefined, 4]) {
        const one = await Coordinator.start()
        if (known !== undefined) await one.commit('g', known)
        for (const id of [1, 2])
          await one.shard.commitInTransaction('g', NOBODY, producer(id), [committed(id)])
        await pause(one)
        assert.ok(one.shard.group('g'))
        await (deleted === 'group' ? one.shard.delete('g') : one.shard.forget('g', [committed(0)]))
        await pause(one)
        assert.deepEqual([one.shard.group('g'), one.isPending('g')], [undefined, false])
        await one.shard.commitInTransaction('g', NOBODY, producer(2), [committed(8)])
        await one.shard.endTransaction(marker(1))
        assert.equal(one.offsets.g, undefined)
        await one.shard.endTransaction(marker(2))
        await pause(one)
        assert.equal(one.offsets.g, 8)
      }
    })
}

test('retention leaves the offsets of an open transaction, and their group', async () => {
  for (const partition of [0, 1]) {
    const one = await Coordinator.start()
    await one.commit('g', 4, partition)
    await one.shard.commitInTransaction('g', NOBODY, producer(1), [committed(9)])
    one.shard.sweep(one.clock.epoch())
    await one.shard.endTransaction(marker(1))
    assert.deepEqual(
      Array.from(one.shard.group('g')!.committed.offsets, ({ offset }) => offset),
      [9],
    )
  }
})

test('a group that only a transaction has named ends with its abort', async () => {
  const one = await Coordinator.start()
  await one.shard.commitInTransaction('g', NOBODY, producer(1), [committed(9)])
  await one.shard.endTransaction(marker(1, false))
  assert.equal(one.shard.size, 0)
})

test('a group that is deleted before the marker of its transaction is committed stays deleted', async () => {
  const one = await Coordinator.start()
  await one.shard.commitInTransaction('g', NOBODY, producer(1), [committed(9)])
  await Promise.all([one.shard.endTransaction(marker(1)), one.shard.delete('g')])
  assert.deepEqual(one.offsets, {})
})

async function read(log: readonly Entry<GroupRecord>[]) {
  async function* entries() {
    yield* log
  }
  const pending = new PendingOffsets()
  return { group: (await readGroups(entries(), pending)).get('g'), pending }
}

test('the last offset that was written and not aborted counts, wherever a rewrite of the log breaks off', async () => {
  const [producerId, partition] = [fc.nat(2), fc.nat(1)]
  const move = fc.oneof(
    { weight: 4, arbitrary: fc.record({ producerId: fc.option(producerId), partition }) },
    fc.record({ producerId, isCommitted: fc.boolean() }),
    fc.record({ batches: fc.option(fc.nat(4), { freq: 2 }) }),
  )
  const property = fc.property(fc.array(move, { maxLength: 30, size: 'max' }), async moves => {
    let log: Entry<GroupRecord>[] = []
    let writes: { openIn: number | null; partition: number; offset: number }[] = []
    for (const [offset, one] of moves.entries()) {
      if ('batches' in one) {
        const { group, pending } = await read(log)
        const anew = [{ records: group ? recordsOf('g', group) : [], transaction: null }, ...pending.open]
        log = one.batches === null ? anew : [...log, ...anew.slice(0, one.batches)]
      } else if ('partition' in one) {
        const value = committed(offset, one.partition)
        const transaction = one.producerId === null ? null : producer(one.producerId)
        log.push({ records: [offsetRecord('g', value, value)], transaction })
        writes.push({ openIn: one.producerId, partition: one.partition, offset })
      } else {
        log.push(marker(one.producerId, one.isCommitted))
        if (!one.isCommitted) writes = writes.filter(({ openIn }) => openIn !== one.producerId)
        for (const write of writes) if (write.openIn === one.producerId) write.openIn = null
      }

      const { group, pending } = await read(log)
      for (const where of [committed(0, 0), committed(0, 1)]) {
        const there = writes.filter(({ partition }) => partition === where.partition)
        assert.equal(
          group?.offsets.get(where)?.offset,
          there.findLast(({ openIn }) => openIn === null)?.offset,
        )
        assert.equal(
          pending.has('g', where),
          there.some(({ openIn }) => openIn !== null),
        )
      }
    }
  })
  await fc.assert(property, { numRuns: 300 })
})
