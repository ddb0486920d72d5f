import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lastOffsetOf, stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { seeded } from '../../../harness/chance.ts'
import { MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { contentOf, durable, logOf, openRecords } from './store.ts'

/** Content that a log may have at one moment: at least the first `durable` of these batches, and no others. */
type Content = { readonly batches: readonly Buffer[]; readonly durable: number }
type Moment = { readonly disk: MemoryDisk; readonly allowed: readonly Content[] }

/** A follower that gets batches from one leader, is cut, and gets others from the next one. */
class Follower {
  readonly disk = new MemoryDisk()
  readonly moments: Moment[] = []
  #batches: Buffer[] = []
  #durable = 0
  /** Content before the cut that is under way; null if there is none. */
  #before: Content | null = null

  constructor() {
    this.disk.changed = () => {
      const now = { batches: [...this.#batches], durable: this.#durable }
      this.moments.push({
        disk: this.disk.killed(),
        allowed: this.#before === null ? [now] : [this.#before, now],
      })
    }
  }

  async run(steps: readonly (number | { readonly cutTo: number })[]): Promise<void> {
    const { records } = await openRecords(this.disk)
    const log = records.create('topic', 0)
    let epoch = 1

    for (const step of steps) {
      if (typeof step === 'number') await this.#take(log, step, epoch)
      else {
        this.#before = { batches: this.#batches, durable: this.#durable }
        this.#batches = this.#batches.slice(0, step.cutTo)
        this.#durable = Math.min(this.#durable, step.cutTo)
        await records.truncate(log, step.cutTo)
        this.#before = null
        assert.deepEqual(await contentOf(log), this.#batches)
        epoch += 1
      }
    }

    assert.deepEqual(await contentOf(log), this.#batches)
    await records.close()
  }

  async #take(log: PartitionLog, count: number, epoch: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const batch = batchOf({ payload: `${log.end} in ${epoch}`.padStart(400, '.') })
      batch.writeInt32BE(log.end, 4)
      batch.writeInt32BE(epoch, 12)
      log.replicate(batch)
      this.#batches.push(Buffer.from(batch))
    }
    await durable(log)
    this.#durable = log.durableEnd
  }
}

async function check({ disk, allowed }: Moment, when: string): Promise<void> {
  const { records, damage } = await openRecords(disk)
  assert.deepEqual(damage, [], when)
  const logs = [...records.logs]
  const content = logs.length === 0 ? [] : await contentOf(logs[0]!)
  const holds = allowed.some(
    ({ batches, durable }) =>
      content.length >= durable && content.every((batch, i) => batches[i]?.equals(batch) === true),
  )
  assert.ok(holds, `${when}: ${content.length} batches, of ${allowed.map(({ batches }) => batches.length)}`)
}

const HISTORIES = {
  'what is in the journal alone': [5, { cutTo: 3 }, 2],
  'what is in segments': [20, { cutTo: 9 }, 4, { cutTo: 11 }, 12],
  everything: [12, { cutTo: 0 }, 9],
  'the same place again': [8, { cutTo: 4 }, 3, { cutTo: 4 }, 8, { cutTo: 4 }, 1],
} as const

for (const [name, steps] of Object.entries(HISTORIES)) {
  test(`a log is cut, and power fails at any moment; cut is ${name}`, async t => {
    const follower = new Follower()
    await follower.run(steps)
    const random = seeded(1)
    let explored = 0
    for (const [number, moment] of follower.moments.entries()) {
      await check({ ...moment, disk: moment.disk.killed() }, `moment ${number}, killed`)
      for (const disk of outages(moment.disk, 8, random))
        await check({ ...moment, disk }, `moment ${number}, outage ${explored++}`)
    }
    t.diagnostic(`${explored} outages`)
  })
}

test('a search by time does not find what was cut off', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  for (const timestamp of [10, 20, 900, 30]) {
    log.beginEpoch(1)
    log.append(batchOf({ timestamp, payload: 'x'.repeat(700) }), 1)
  }
  await durable(log)
  await records.truncate(log, 2)
  assert.equal(await log.reader.firstSince(21), null)
  assert.equal((await log.reader.latest())!.readInt32BE(4), 1)
  assert.deepEqual([log.end, log.durableEnd, log.lastEpoch], [2, 2, 1])
})

test('epochs and sequences of what was cut off are forgotten, and those of before are not', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  const producer = { producerId: 7, producerEpoch: 0 }
  for (const epoch of [1, 2]) {
    log.beginEpoch(epoch)
    log.append(batchOf({ ...producer, baseSequence: epoch - 1 }), epoch)
  }
  await durable(log)
  await records.truncate(log, 1)
  assert.deepEqual([log.lastEpoch, log.endOfEpoch(5)], [1, { epoch: 1, end: 1 }])
  const repeated = {
    baseOffset: 0,
    bytes: 0,
    leaderEpoch: 0,
    lastOffset: 0,
    baseTimestamp: 0,
    maxTimestamp: 0,
    count: 1,
  }
  assert.equal(log.producers.judge({ ...repeated, ...producer, baseSequence: 0 }).kind, 'duplicate')
  assert.equal(log.producers.judge({ ...repeated, ...producer, baseSequence: 1 }).kind, 'next')
  assert.equal(logOf(records, 'topic'), log)
})

test('what is deleted from the front is gone, with its files, and stays so wherever power fails', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const append = (count: number): void => {
    log.beginEpoch(1)
    for (let i = 0; i < count; i++) log.append(batchOf({ payload: `${log.end}`.padStart(700, '.') }), 1)
  }
  append(20)
  await durable(log)
  await records.truncate(log, 20)
  const files = log.segments.state.length
  const moments: MemoryDisk[] = []
  disk.changed = () => moments.push(disk.killed())
  const deleting = records.deleteBefore(log, 11)
  append(5)
  await deleting
  assert.deepEqual([log.start, log.end], [11, 25])
  assert.ok(log.segments.state.length < files)
  assert.equal((await contentOf(log)).length, 14)
  await records.close()

  const again = await openRecords(disk)
  assert.deepEqual([logOf(again.records, 'topic').start, again.damage], [11, []])
  for (const moment of moments)
    for (const left of outages(moment, 4, seeded(1))) {
      const found = await openRecords(left)
      const { start, end } = logOf(found.records, 'topic')
      assert.ok((start === 0 || start === 11) && end >= 20, `${start} to ${end}`)
      assert.equal((await contentOf(logOf(found.records, 'topic'))).length, end - start)
    }
})

test('a log that has fallen behind its leader begins anew where that one does', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  for (let i = 0; i < 6; i++) log.append(batchOf({ payload: 'x'.repeat(700) }), 1)
  await durable(log)
  await records.truncate(log, 0)
  await records.deleteBefore(log, 100)
  assert.deepEqual([log.start, log.end, log.durableEnd, log.lastEpoch], [100, 100, 100, null])
  log.beginEpoch(2)
  log.append(batchOf(), 2)
  await durable(log)
  const again = await openRecords(disk.killed())
  const found = logOf(again.records, 'topic')
  assert.deepEqual([found.start, found.end, again.damage, (await contentOf(found)).length], [100, 101, [], 1])
})

test('records without a time are as old as their arrival here, and not as 1969', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  // Some clients leave out the largest timestamp, and some leave out all timestamps.
  log.append(batchOf({ timestamp: 500, maxTimestamp: -1 }), 1)
  log.append(batchOf({ timestamp: -1 }), 1)
  await records.truncate(log, 2)
  const [segment] = log.segments.state
  assert.deepEqual([segment!.first, segment!.latest], [500, 1_000_000])
})

test('what is in no segment yet grows old as well, and comes to none', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf({ timestamp: 10 }), 1)
  log.append(batchOf({ timestamp: 20 }), 1)
  await durable(log)
  assert.equal(
    log.truncator.retentionStart({ since: 20, bytesMax: Number.POSITIVE_INFINITY }),
    1,
    'batch by batch',
  )
  assert.equal(log.truncator.retentionStart({ since: 21, bytesMax: Number.POSITIVE_INFINITY }), 2)
  await records.deleteBefore(log, 2)
  log.append(batchOf({ timestamp: 30 }), 1)
  await durable(log)
  await records.truncate(log, 3)
  assert.deepEqual(
    log.segments.state.map(({ base }) => base),
    [2],
  )
  assert.deepEqual([log.start, log.end, log.flusher.unflushedBytes], [2, 3, 0])
})

test('whole segments go when they are too old, or too many', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  log.limits = { segmentBytes: 3_000, segmentMs: 25 }
  log.beginEpoch(1)
  for (let i = 0; i < 12; i++) {
    log.append(batchOf({ timestamp: 10 * i, payload: 'x'.repeat(i < 6 ? 10 : 900) }), 1)
    await durable(log)
    // This cut removes nothing, but it moves everything into segments.
    await records.truncate(log, i + 1)
  }
  const bases = log.segments.state.map(({ base }) => base)
  assert.deepEqual(bases, [0, 3, 6, 9], 'none has records over more than 25 ms')
  assert.equal(log.truncator.retentionStart({ since: 0, bytesMax: Number.POSITIVE_INFINITY }), 0)
  assert.equal(log.truncator.retentionStart({ since: 45, bytesMax: Number.POSITIVE_INFINITY }), 3)
  assert.equal(log.truncator.retentionStart({ since: 1_000, bytesMax: Number.POSITIVE_INFINITY }), 12)
  assert.equal(log.truncator.retentionStart({ since: 0, bytesMax: 2_500 }), 9, 'at least so many bytes stay')
  const [, , , last] = log.segments.state
  assert.deepEqual([log.bytesFrom(0), log.bytesFrom(9), log.bytesFrom(12)], [log.bytes, last!.bytes, 0])
  assert.equal(log.bytesFrom(10), Math.round((2 / 3) * last!.bytes), 'of a segment its share')
})

test('a log is cut while it is written, and grows again: what was written before makes nothing of it durable', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const append = (count: number, epoch: number): void => {
    log.beginEpoch(epoch)
    for (let i = 0; i < count; i++) log.append(batchOf({ payload: `${epoch}.${i}` }), epoch)
  }
  append(2, 1)
  await durable(log)
  const release = disk.hold()
  append(4, 1)
  const cutting = records.truncate(log, 2)
  release()
  await cutting
  const releaseNext = disk.hold()
  append(4, 2)
  for (let turn = 0; turn < 10; turn++) await new Promise(resolve => setImmediate(resolve))
  assert.deepEqual([log.end, log.durableEnd], [6, 2])
  releaseNext()
  await durable(log)
  const found = logOf((await openRecords(disk.killed())).records, 'topic')
  assert.deepEqual(await contentOf(found), await contentOf(log))
  assert.deepEqual([found.end, found.lastEpoch, found.endOfEpoch(1)], [6, 2, { epoch: 1, end: 2 }])
})

test('a log that begins inside a batch is emptied, and takes a longer batch from the same offset', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk)
  const log = records.create('topic', 0)
  const copy = async (count: number): Promise<void> => {
    const batch = batchOf({ count })
    stamp(batch, 0, 1)
    log.replicate(batch)
    await durable(log)
  }
  await copy(10)
  await records.deleteBefore(log, 5)
  await records.truncate(log, 5)
  await copy(20)
  await records.close()

  const again = (await openRecords(disk)).records
  await again.deleteBefore(logOf(again, 'topic'), 6)
  const batches = await logOf(again, 'topic').read(6, 1)
  assert.deepEqual(
    batches.map(batch => lastOffsetOf(batch)),
    [19],
  )
})

test('a log is cut inside a gap: the records that follow are served', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('topic', 0)
  log.beginEpoch(1)
  log.append(batchOf({ count: 10 }), 1)
  log.skipTo(20)
  log.append(batchOf(), 1)
  await durable(log)

  await records.truncate(log, 15)
  log.append(batchOf(), 1)
  assert.deepEqual(log.gaps.all, [{ from: 10, to: 15, isShared: true }])
  assert.equal(lastOffsetOf((await log.read(15, 1))[0]!), 15)
})
