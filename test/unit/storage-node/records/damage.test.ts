import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  stamp,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { readCheckpoint } from '../../../../src/storage-node/records/checkpoint/read-checkpoint.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { DamagedRecords } from '../../../../src/storage-node/records/unreadable-records.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk, systemError } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { durable, logOf, openRecords, SMALL } from './store.ts'

const BATCH_BYTES = 1_000
const SEGMENT = '/data/logs/topic-0.1/00000000000000000000.log'

/** Opens a log of nine batches in three segments, after `change` has damaged the second batch of the first segment. `count`: records in a batch. */
async function damaged(change: (segment: Buffer, at: number) => void, count = 1) {
  const disk = new MemoryDisk()
  const before = await openRecords(disk)
  const log = before.records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 9; i++) log.append(batchOf({ count, payload: Buffer.alloc(BATCH_BYTES - 61, i) }), 1)
  await before.records.close()
  disk.damage(SEGMENT, bytes => change(bytes, BATCH_BYTES))
  const opened = await openRecords(disk)
  return { disk, ...opened, log: logOf(opened.records, 'topic') }
}

async function offsetAt(log: PartitionLog, offset: number): Promise<number> {
  return baseOffsetOf((await log.read(offset, 1))[0]!)
}

const CHANGES: readonly [string, (segment: Buffer, at: number) => void][] = [
  ['its length', (segment, at) => void segment.writeInt32BE(-5, at + 8)],
  ['its length, to a tiny one', (segment, at) => void segment.writeInt32BE(8, at + 8)],
  ['its offset, to a smaller one', (segment, at) => void segment.writeUInt8(0, at + 7)],
  ['its offset, to a larger one', (segment, at) => void segment.writeUInt8(2, at + 7)],
  ['its leader epoch', (segment, at) => void segment.writeUInt8(1, at + 12)],
  ['a record', (segment, at) => void segment.writeUInt8(0x55, at + 500)],
]

for (const [what, change] of CHANGES)
  test(`a batch of which ${what} is damaged is told to its reader, and no other batch comes in its place`, async () => {
    const { disk, log } = await damaged(change)
    const opened = disk.count('close')
    await assert.rejects(offsetAt(log, 1), DamagedRecords)
    for (let i = 0; i < 5; i++) await assert.rejects(offsetAt(log, 1), DamagedRecords)
    assert.equal(disk.count('close'), opened, 'the file stays open, once')
    const others = [0, 2, 3, 8]
    assert.deepEqual(await Promise.all(others.map(offset => offsetAt(log, offset))), others)

    const { log: unread } = await damaged(change)
    await unread.damage.scrub(async () => {})
    assert.ok(unread.damage.isDamaged, 'a look at all records notices it too')
  })

test('whichever bit of a header flips, no record is given under another offset, and the batches around it are served', async () => {
  for (let bit = 0; bit < 8 * BATCH_HEADER_BYTES; bit++) {
    const { log } = await damaged((segment, at) => {
      segment[at + (bit >> 3)]! ^= 1 << (bit & 7)
    }, 10)
    for (const offset of [10, 11, 19])
      await assert.rejects(offsetAt(log, offset), DamagedRecords, `bit ${bit}`)
    const others = await Promise.all([9, 20, 29].map(offset => offsetAt(log, offset)))
    assert.deepEqual(others, [0, 20, 20], `bit ${bit}`)
  }
})

test('the batch behind a damaged one has a wrong offset: it is not given under that offset', async () => {
  for (let bit = 0; bit < 8; bit++) {
    const { log } = await damaged((segment, at) => {
      segment[at - 500]! ^= 1
      segment[at + 7]! ^= 1 << bit
    }, 10)

    for (let offset = 0; offset < 20; offset++)
      await assert.rejects(offsetAt(log, offset), DamagedRecords, `bit ${bit}, offset ${offset}`)
    for (const offset of [20, 29]) assert.equal(await offsetAt(log, offset), 20, `bit ${bit}`)
  }
})

test('whichever batches are damaged, and whichever of them has a wrong offset, no record is given under another offset', async () => {
  for (let broken = 0; broken < 8; broken++)
    for (let moved = 0; moved < 3; moved++)
      for (let bit = 0; bit < 7; bit++) {
        const { log } = await damaged(segment => {
          for (let i = 0; i < 3; i++) segment[i * BATCH_BYTES + 500]! ^= (broken >> i) & 1
          segment[moved * BATCH_BYTES + 7]! ^= 1 << bit
        }, 10)

        const what = `damaged ${broken.toString(2)}, batch ${moved}, bit ${bit}`
        for (let offset = 0; offset < 40; offset++) await assertRightOrTold(log, offset, what)
      }
})

test('a wrong offset does not pass for the place where the log goes on after deleted records', async () => {
  for (let moved = 0; moved < 3; moved++)
    for (let bit = 0; bit < 4; bit++) {
      const { log } = await damaged(segment => {
        segment[moved * BATCH_BYTES + 7]! ^= 1 << bit
      }, 10)
      const start = 10 * moved + 9
      log.truncator.startAt(start)

      for (let offset = start; offset < 40; offset++)
        await assertRightOrTold(log, offset, `batch ${moved}, bit ${bit}`)
    }
})

/** Checks a log of {@link damaged} with ten records in a batch. */
async function assertRightOrTold(log: PartitionLog, offset: number, what: string): Promise<void> {
  try {
    const [batch] = await log.read(offset, 1)
    const number = Math.floor(offset / 10)
    assert.deepEqual(
      [baseOffsetOf(batch!), batch!.at(-1)],
      [10 * number, number],
      `${what}, offset ${offset}`,
    )
  } catch (error) {
    if (!(error instanceof DamagedRecords)) throw error
  }
}

test('a sound batch between two with damaged records is served', async () => {
  const { log } = await damaged((segment, at) => {
    segment[at - 500]! ^= 1
    segment[at + 1_500]! ^= 1
  })

  assert.equal(await offsetAt(log, 1), 1)
})

test('a sector that the disk cannot read costs the batches in it, and no others', async () => {
  const disk = new MemoryDisk()
  const options = { ...SMALL, segmentBytes: 100_000 }
  const before = await openRecords(disk, options)
  const written = before.records.create('topic', 0)
  written.beginEpoch(1)
  for (let i = 0; i < 12; i++) written.append(batchOf({ payload: Buffer.alloc(BATCH_BYTES - 61, i) }), 1)
  await before.records.close()

  const log = logOf((await openRecords(disk, options)).records, 'topic')
  disk.readFault = ({ path, position = 0, bytes = 0 }) => {
    if (position < 8_192 && position + bytes > 4_096) throw systemError('EIO', path)
  }
  assert.deepEqual([await offsetAt(log, 3), await offsetAt(log, 9)], [3, 9])
  await assert.rejects(offsetAt(log, 6), /offsets 4 to 8/)
})

for (const [what, offset, damagedAt] of [
  ['the next offset', 2, 900],
  ['an offset behind the end', 5_000, 8],
] as const)
  test(`a damaged batch holds a record that looks like a batch with ${what}: it is not served`, async () => {
    const { log } = await damaged((segment, at) => {
      const inner = batchOf({ payload: 'forged' })
      stamp(inner, offset, 1)
      inner.copy(segment, at + 100)
      segment[at + damagedAt]! ^= 0x80
    })
    assert.equal((await log.read(2, 1))[0]!.length, BATCH_BYTES)
  })

test('a search by time does not pass damaged records, which may have that time', async () => {
  const { records, log } = await damaged((segment, at) => void segment.fill(0, at, at + 100))
  assert.equal(await log.reader.firstSince(2_000), null, 'the index knows that none is as new')
  await records.deleteBefore(log, 1)
  await assert.rejects(log.reader.firstSince(1_000), DamagedRecords)
})

test('a damaged segment does not keep its log, nor any other, from being written', async () => {
  const disk = new MemoryDisk()
  const options = { ...SMALL, segmentBytes: 100_000 }
  const before = await openRecords(disk, options)
  const log = before.records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 3; i++) log.append(batchOf({ payload: Buffer.alloc(BATCH_BYTES - 61, i) }), 1)
  await before.records.close()
  disk.damage(SEGMENT, bytes => void bytes.writeInt32BE(-5, BATCH_BYTES + 8))

  const { records } = await openRecords(disk, options)
  logOf(records, 'topic').append(batchOf(), 1)
  await durable(logOf(records, 'topic'))
  for (const left of [disk.killed(), disk]) {
    if (left === disk) await records.close()
    const again = await openRecords(left, options)
    assert.deepEqual([again.failures, logOf(again.records, 'topic').end], [[], 4])
  }
})

test('a segment that is shorter than the header of a batch is damaged, and keeps nobody from starting', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf(), 1)
  await records.close()
  disk.put(SEGMENT, disk.readFile(SEGMENT).subarray(0, 5))
  const again = await openRecords(disk)
  const found = logOf(again.records, 'topic')
  await assert.rejects(async () => found.read(0, 1), DamagedRecords)
  assert.equal(found.append(batchOf(), 1), 1)
  await durable(found)
  assert.deepEqual(again.failures, [])
})

test('the offset of a batch that was damaged in the last frame is not given again', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  for (const payload of ['first', 'second']) {
    log.append(batchOf({ payload, count: 3 }), 1)
    await durable(log)
  }
  const left = disk.killed()
  left.damage('/data/journal/0000000001.journal', bytes => void bytes.write('SEC', bytes.indexOf('second')))
  const again = await openRecords(left)
  const found = logOf(again.records, 'topic')
  assert.deepEqual([found.end, found.gaps.all], [6, [{ from: 3, to: 6 }]])
  assert.equal(found.append(batchOf(), 1), 6)
})

test('a damaged frame of the journal had the start of a leader epoch: the later records of that epoch are served', async () => {
  const disk = new MemoryDisk()
  const log = (await openRecords(disk)).records.create('topic', 0)
  for (const [epoch, payload] of [
    [1, 'first'],
    [2, 'second'],
    [2, 'third'],
  ] as const) {
    log.beginEpoch(epoch)
    log.append(batchOf({ payload }), epoch)
    await durable(log)
  }

  const left = disk.killed()
  left.damage('/data/journal/0000000001.journal', bytes => {
    const tablesEnd = bytes.indexOf('second') - BATCH_HEADER_BYTES
    bytes.fill(0xff, tablesEnd - 8, tablesEnd)
  })
  const found = logOf((await openRecords(left)).records, 'topic')
  assert.deepEqual([found.gaps.all, await offsetAt(found, 2), found.lastEpoch], [[{ from: 1, to: 2 }], 2, 2])
})

test('records were committed, and a disk lost them with the end of the journal: what comes in their place is not committed yet', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 20; i++) {
    log.append(batchOf({ payload: 'x'.repeat(900) }), 1)
    await durable(log)
    log.commit(log.end)
  }
  const left = disk.killed()
  for (const name of left.list('/data/journal'))
    left.damage(`/data/journal/${name}`, bytes => void bytes.fill(0, 100))
  const checkpoint = await readCheckpoint(asyncDisk(left), '/data')
  const again = await openRecords(left)
  const found = logOf(again.records, 'topic')
  const { end } = found
  assert.ok(end < checkpoint!.logs[0]!.committed!, 'the checkpoint knows of more')
  for (let i = 0; i < 20; i++) found.append(batchOf(), 1)
  await again.records.close()
  assert.equal(logOf((await openRecords(left)).records, 'topic').committed, end)
})

test('what keeps a segment from being read is told with its path', async t => {
  const { disk, log } = await damaged(() => {})
  const told: string[] = []
  log.damage.onDamaged = reason => void told.push(reason)
  const refuse = (): never => {
    throw systemError('EACCES', SEGMENT)
  }
  t.mock.method(disk, 'open', refuse)
  await assert.rejects(offsetAt(log, 1), /EACCES/)
  assert.equal(told.length, 1)
  assert.match(told[0]!, new RegExp(`^${SEGMENT}: EACCES`))
})
