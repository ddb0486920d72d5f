import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { Journal, type JournalStart } from '../../../../src/storage-node/records/journal/journal.ts'
import { encodeFrame } from '../../../../src/storage-node/records/journal/journal-frame.ts'
import { readJournal } from '../../../../src/storage-node/records/journal/journal-recovery.ts'
import { positionOf, withoutStamps } from '../../../../src/storage-node/records/journal/sectors.ts'
import { RecordsMeasures } from '../../../../src/storage-node/records/measures.ts'
import { Patience } from '../../../../src/storage-node/records/patience.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { failOnce, MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, logOf, openRecords, type SMALL } from './store.ts'

/** One test for each row of the table in `src/storage-node/records/journal/journal-recovery.ts`. */

const FIRST_PART = '/data/journal/0000000001.journal'
const HEADER_BYTES = 512
const OPTIONS: typeof SMALL = {
  folder: '/data',
  partBytesMin: 8 * 1024,
  partBytesMax: 8 * 1024,
  segmentBytes: 64 * 1024,
}

type Frame = { readonly at: number; readonly bytes: number }

/** Appends four batches of 800 bytes, to the logs a and b in turn. Then kills the process before anything is in segments. */
async function written(): Promise<{ disk: MemoryDisk; frames: Frame[] }> {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const logs = [records.create('a', 0), records.create('b', 0)]
  for (let i = 0; i < 4; i++) {
    const log = logs[i % 2]!
    log.beginEpoch(1)
    log.append(batchOf({ payload: `${i}`.repeat(800) }), 1)
    await durable(log)
  }
  const left = disk.killed()
  return { disk: left, frames: framesIn(left.readFile(FIRST_PART)) }
}

/** Returns the places of the frames in the file of the first part. */
function framesIn(file: Buffer): Frame[] {
  const content = withoutStamps(file.subarray(HEADER_BYTES), 1, 17)
  const frames: Frame[] = []
  for (let at = 0; content.bytes.readUInt32LE(at) > 0;) {
    const from = positionOf(content, at)
    at += content.bytes.readUInt32LE(at)
    frames.push({ at: HEADER_BYTES + from, bytes: positionOf(content, at) - from })
  }
  return frames
}

function journalOn(disk: MemoryDisk, folder: string, start: JournalStart): Journal {
  const parts = {
    disk: asyncDisk(disk),
    folder,
    clock: { afterPending: (callback: () => void) => void setImmediate(callback), monotonic: () => 0 },
    measures: new RecordsMeasures(),
    patience: new Patience({ clock: nodeClock, waits: () => assert.fail() }),
    partBytesMin: 1_536,
    partBytesMax: () => 1_536,
    roundBytesMax: 100_000,
    beforeRound: () => {},
    written: () => {},
    failed: (error: unknown) => assert.fail(error as Error),
  }
  return new Journal(parts, start)
}

async function found(disk: MemoryDisk) {
  const { records, damage } = await openRecords(disk, OPTIONS)
  const [a, b] = [logOf(records, 'a'), logOf(records, 'b')]
  return { a, b, damage }
}

test('zeros where a frame should begin are the end', async () => {
  const { disk, frames } = await written()
  assert.equal(frames.length, 4)
  const { a, b, damage } = await found(disk)
  assert.deepEqual([a.end, b.end, damage], [2, 2, []])
})

test('a last frame that is sound may not be synced: what a start has found outlasts a power failure', async () => {
  const disk = new MemoryDisk()
  const first = await openRecords(disk, OPTIONS)
  const log = first.records.create('a', 0)
  log.beginEpoch(1)
  log.append(batchOf(), 1)
  await durable(log)
  disk.fault = failOnce('sync')
  log.append(batchOf(), 1)
  while (first.failures.length === 0) await new Promise(resolve => setImmediate(resolve))

  const second = disk.killed()
  assert.equal(logOf((await openRecords(second, OPTIONS)).records, 'a').durableEnd, 2)
  const third = await openRecords(
    second.outage(() => 0),
    OPTIONS,
  )
  assert.equal(logOf(third.records, 'a').durableEnd, 2)
})

test('a last frame with a sector of zeros was never told as durable, and is void', async () => {
  const { frames } = await written()
  const last = frames.at(-1)!
  for (let sector = Math.floor(last.at / 512) + 1; sector * 512 < last.at + last.bytes; sector++) {
    const { disk } = await written()
    disk.damage(FIRST_PART, bytes => void bytes.fill(0, sector * 512, (sector + 1) * 512))
    const { a, b, damage } = await found(disk)
    assert.deepEqual([a.end, b.end, damage], [2, 1, []], `sector ${sector}`)
  }
})

test('frames behind one with damaged tables are taken, and its log has a gap that is told', async () => {
  const { disk, frames } = await written()
  disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, frames[0]!.at + 8, frames[0]!.at + 20))
  const { damage } = await openRecords(disk, OPTIONS)
  assert.match(damage[0]!, /0000000001.journal: \d+ bytes at 512 are damaged/)
  // The damaged frame contained the names of the logs.
  assert(
    damage.some(line => /the records of log 1 are lost/.test(line)),
    damage.join('\n'),
  )

  const other = await written()
  other.disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, frames[2]!.at, frames[2]!.at + 8))
  const { a, b } = await found(other.disk)
  assert.deepEqual([a.end, a.gaps.all, b.end], [2, [{ from: 1, to: 2 }], 2])
})

test('a damaged frame before an interrupted one is a loss that any log may have had', async () => {
  const { disk, frames } = await written()
  const [before, last] = frames.slice(-2)
  const lastSector = Math.floor((last!.at + last!.bytes - 1) / 512) * 512
  const read = async () => {
    const journal = await readJournal(asyncDisk(disk), '/data/journal', { sequence: 1, frame: 1, salt: 17 })
    return [journal.frames.length, journal.isUnfinished, journal.isUntold]
  }

  disk.damage(FIRST_PART, bytes => void bytes.fill(0, lastSector, lastSector + 512))
  assert.deepEqual(await read(), [3, true, false])
  disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, before!.at + 8, before!.at + 20))
  assert.deepEqual(await read(), [2, true, true])
})

test('whichever bit of the journal flips, no record is lost without a word', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const log = records.create('a', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 3; i++) {
    log.append(batchOf({ payload: 'small' }), 1)
    await durable(log)
  }

  const left = disk.killed()
  const read = () => readJournal(asyncDisk(left), '/data/journal', { sequence: 1, frame: 1, salt: 17 })
  const whole = await read()
  const last = framesIn(left.readFile(FIRST_PART)).at(-1)!
  assert.equal(whole.frames.length, 3)

  for (let bit = 0; bit < 8 * (last.at + last.bytes); bit++) {
    const flip = () =>
      left.damage(FIRST_PART, bytes => void bytes.writeUInt8(bytes[bit >> 3]! ^ (1 << (bit & 7)), bit >> 3))
    flip()
    const { frames, damage } = await read()
    if (damage.length === 0) assert.deepEqual(frames, whole.frames, `bit ${bit & 7} of byte ${bit >> 3}`)
    flip()
  }
})

test('of many small frames in one bad sector the next frame tells which logs they had', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const logs = ['a', 'b', 'c'].map(topic => records.create(topic, 0))
  // Logs a and b each have ten frames of less than 200 bytes. Log c has many frames before and after them.
  for (const log of [
    logs[2],
    logs[2],
    ...Array(10).fill(logs[0]),
    ...Array(10).fill(logs[1]),
    ...Array(25).fill(logs[2]),
  ]) {
    log.beginEpoch(1)
    log.append(batchOf({ payload: 'small' }), 1)
    await durable(log)
  }
  const left = disk.killed()
  const frames = framesIn(left.readFile(FIRST_PART))
  left.damage(FIRST_PART, bytes => void bytes.fill(0x55, frames[4]!.at, frames[14]!.at))
  const again = await openRecords(left, OPTIONS)
  assert.deepEqual(again.lost, ['a-0', 'b-0', 'c-0'])
  assert.deepEqual(logOf(again.records, 'a').gaps.all, [{ from: 2, to: 10 }])
})

test('a damaged batch in the middle leaves a gap, and all that is behind it', async () => {
  const { disk, frames } = await written()
  disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, frames[0]!.at + 400, frames[0]!.at + 410))
  const { a, b, damage } = await found(disk)
  assert.match(damage[0]!, /a batch in the frame at 512 is damaged/)
  assert.deepEqual([a.end, a.gaps.all], [2, [{ from: 0, to: 1 }]])
  assert.deepEqual([b.end, b.gaps.all], [2, []])
  assert.equal((await contentOf(b)).length, 2)
})

test('a last frame that is damaged without a sector of zeros was durable, and its damage is told', async () => {
  const { disk, frames } = await written()
  const last = frames.at(-1)!
  disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, last.at + 400, last.at + 410))
  const { a, b, damage } = await found(disk)
  assert.match(damage[0]!, /a batch in the frame at \d+ is damaged/)
  assert.deepEqual([a.end, b.end, b.gaps.all], [2, 2, [{ from: 1, to: 2 }]])
})

for (const fate of ['overwritten', 'removed'] as const)
  test(`the oldest part is ${fate}, and a newer one follows: the loss is told`, async () => {
    const { disk } = await written()
    // The second process adds a part. It ends before the first part is flushed.
    const start = await readJournal(asyncDisk(disk), '/data/journal', { sequence: 1, frame: 1, salt: 17 })
    const journal = journalOn(disk, '/data/journal', start.next)
    journal.add({ kind: 'create', log: 3, topicId: 'c', partition: 0 })
    await journal.idle()
    await journal.close()

    if (fate === 'removed') disk.remove(FIRST_PART)
    else disk.damage(FIRST_PART, bytes => void bytes.fill(0xff))
    const { lost, damage } = await openRecords(disk, OPTIONS)
    assert.equal(lost, null, 'any log may have lost records')
    assert.notDeepEqual(damage, [])
  })

test('the oldest part that the checkpoint needs is gone: the loss is told, once', async () => {
  const running = new MemoryDisk()
  const { records } = await openRecords(running, OPTIONS)
  const log = records.create('a', 0)
  log.beginEpoch(1)
  do {
    log.append(batchOf({ payload: 'x'.repeat(800) }), 1)
    await durable(log)
  } while (!running.list('/data/journal').includes('0000000002.journal'))
  while (running.list('/data/journal').includes('0000000001.journal')) await new Promise(setImmediate)
  const disk = running.killed()
  disk.remove('/data/journal/0000000002.journal')

  const first = await openRecords(disk, OPTIONS)
  assert.deepEqual(
    [first.damage, first.lost],
    [['/data/journal/0000000002.journal: this file is missing'], null],
  )
  const second = await openRecords(disk.killed(), OPTIONS)
  assert.deepEqual([second.damage, second.lost], [[], []])
})

test('a part that is missing, or whose header is damaged, is told, and the others are taken', async () => {
  const damaged = await written()
  damaged.disk.damage(FIRST_PART, bytes => void bytes.fill(0x55, 0, 40))
  const { a, damage } = await found(damaged.disk)
  assert.match(damage[0]!, /its header is damaged/)
  assert.equal(a.end, 2)

  const disk = new MemoryDisk()
  disk.makeFolder('/journal')
  const journal = journalOn(disk, '/journal', { sequence: 1, frame: 1, salt: 17 })
  for (let i = 0; i < 3; i++) {
    journal.add({
      kind: 'batch',
      log: 1,
      offset: i,
      leaderEpoch: 0,
      end: i + 1,
      batch: batchOf({ payload: 'x'.repeat(400) }),
    })
    await journal.idle()
  }
  disk.remove('/journal/0000000002.journal')
  const { frames, damage: told } = await readJournal(asyncDisk(disk), '/journal', {
    sequence: 1,
    frame: 1,
    salt: 17,
  })
  assert.deepEqual(
    frames.map(({ number }) => number),
    [1, 3],
  )
  assert.deepEqual(told, ['/journal: the parts between 1 and 3 are missing'])
})

test('a frame inside a record is no frame: who wrote it does not know the salt', async () => {
  const forged = encodeFrame(
    {
      number: 99,
      entries: [{ kind: 'delete', log: 1 }],
      ends: [],
      retold: 0,
    },
    0,
  )
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const log = records.create('topic', 0)
  log.beginEpoch(0)
  log.append(batchOf({ payload: 'kept' }), 0)
  await durable(log)
  // The forged frame appears at every alignment, in a batch whose first sector is lost in a power failure.
  const shifted = Array.from({ length: 8 }, (_, i) => [Buffer.alloc(600 + i, 'x'), forged])
  log.append(batchOf({ payload: Buffer.concat(shifted.flat()) }), 0)
  await durable(log)
  const left = disk.killed()
  const { at } = framesIn(left.readFile(FIRST_PART)).at(-1)!
  left.damage(FIRST_PART, bytes => void bytes.fill(0, at, Math.ceil((at + 1) / 512) * 512))
  const again = await openRecords(left, OPTIONS)
  assert.deepEqual(
    [...again.records.logs].map(({ end }) => end),
    [1],
  )
})
