import assert from 'node:assert/strict'
import { test } from 'node:test'
import { baseOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import type { SegmentState } from '../../../../src/storage-node/records/segments/segment.ts'
import { DamagedRange } from '../../../../src/storage-node/records/segments/segment-file.ts'
import { TRUSTED_MS, TrustedBytes } from '../../../../src/storage-node/records/segments/trusted-bytes.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from './batches.ts'
import { append, fill, RULES, said } from './compacted.ts'
import { filesIn, logOf, openRecords, SMALL } from './store.ts'
import { inTransaction, marker } from './transactional.ts'

const OPTIONS = {
  ...SMALL,
  segmentBytes: 100_000,
  indexIntervalBytes: 500,
  unstoredBytesMax: 2_000,
  abortedRowsMin: 2,
  abortedRowsMax: 10,
}
const MIB = 2 ** 20

function countReads(disk: MemoryDisk): () => number {
  let read = 0
  disk.readFault = ({ bytes }) => {
    read += bytes!
  }
  return () => read
}

for (const end of ['stop', 'kill'] as const)
  for (const placedBytesMin of [1, 2 ** 30])
    test(`after a ${end}, with batches ${placedBytesMin === 1 ? 'past' : 'through'} the journal, a read and a search cost little`, async () => {
      const options = { folder: '/data', placedBytesMin, partBytesMin: MIB, partBytesMax: MIB }
      const running = new MemoryDisk()
      const before = await openRecords(running, options)
      const written = before.records.create('t', 0)
      for (let timestamp = 0; timestamp < 120; timestamp++)
        await append(written, batchOf({ timestamp, payload: Buffer.alloc(50_000) }))
      if (end === 'stop') await before.records.close()

      const disk = running.killed()
      const log = logOf((await openRecords(disk, options)).records, 't')
      const read = countReads(disk)
      assert.equal(baseOffsetOf((await log.reader.firstSince(70))!), 70)
      assert.equal(baseOffsetOf((await log.read(50, 1))[0]!), 50)
      assert.equal(await log.reader.countBefore(120), 120)
      assert.ok(read() < MIB, `${read()} bytes of 6 MB`)
    })

/** Writes transactions of two records, of which every other one is aborted, and stops. */
async function withAborts() {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, OPTIONS)
  const log = records.create('t', 0)
  for (let i = 0; i < 80; i++) {
    await append(
      log,
      inTransaction('a', 2 * i),
      inTransaction('b', 2 * i + 1),
      marker(i % 2 === 0 ? 'abort' : 'commit'),
    )
    log.commit(log.end)
  }
  await records.close()
  return disk
}

const firstsOf = async (log: PartitionLog, from: number, to: number) =>
  (await log.aborted.between(from, to)).map(({ first }) => first)
const EVERY_SIXTH = Array.from({ length: 40 }, (_, i) => 6 * i)

test('aborted transactions lie in files, and not in the checkpoint', async () => {
  const log = logOf((await openRecords(await withAborts(), OPTIONS)).records, 't')
  assert.ok(log.state.transactions!.ended.length < 2)
  assert.deepEqual(await firstsOf(log, 0, 240), EVERY_SIXTH)
  assert.deepEqual(await firstsOf(log, 61, 73), [60, 66, 72])
})

for (const harm of ['missing', 'damaged', 'cut short'] as const)
  test(`indexes that are ${harm} are made again from the records, once`, async () => {
    const disk = await withAborts()
    const paths = filesIn(disk).filter(path => /\.(index|aborted)$/.test(path))
    assert.equal(paths.length, 5)
    for (const path of paths) {
      if (harm === 'missing') disk.remove(path)
      else if (harm === 'damaged') disk.damage(path, bytes => void bytes.fill(7, 9, 10))
      else disk.put(path, disk.readFile(path).subarray(0, -8))
    }
    for (const expected of [paths, []]) {
      const { records, rebuilt, failures } = await openRecords(disk, OPTIONS)
      const log = logOf(records, 't')
      assert.equal(baseOffsetOf((await log.read(100, 1))[0]!), 100)
      assert.deepEqual(await firstsOf(log, 0, 240), EVERY_SIXTH)
      await records.close()
      assert.deepEqual([rebuilt.sort(), failures, log.damage.isDamaged], [expected, [], false])
    }
  })

test('a cut inside a transaction whose abort is in a file opens it again, also after a crash', async () => {
  const disk = await withAborts()
  const { records } = await openRecords(disk, OPTIONS)
  await records.truncate(logOf(records, 't'), 68)
  for (const log of [logOf(records, 't'), logOf((await openRecords(disk.killed(), OPTIONS)).records, 't')]) {
    assert.equal(log.transactions.lastStableOffset(68), 66)
    assert.deepEqual(await firstsOf(log, 0, 68), EVERY_SIXTH.slice(0, 11))
  }
})

test('aborted transactions go with their records, and their files too', async () => {
  for (const how of ['deleted', 'compacted']) {
    const disk = await withAborts()
    const { records } = await openRecords(disk, OPTIONS)
    const log = logOf(records, 't')
    await records.rewrites.roll(log)
    await (how === 'deleted'
      ? records.deleteBefore(log, 240)
      : records.rewrites.compact(log, { ...RULES, before: 240 }))
    await records.close()
    assert.deepEqual(
      [log.state.transactions, filesIn(disk).filter(path => path.endsWith('.aborted'))],
      [undefined, []],
      how,
    )
  }
})

test('the count of records leaves out markers, aborted, deleted and compacted ones', async () => {
  const { records } = await openRecords(await withAborts(), OPTIONS)
  const log = logOf(records, 't')
  assert.deepEqual([await log.reader.countBefore(240), await log.reader.countBefore(12)], [80, 4])
  await records.deleteBefore(log, 64)
  assert.equal(await log.reader.countBefore(240), 59)
  await append(log, inTransaction('a', 160), marker('abort'), said([{ key: 'c', value: '1' }]))
  assert.equal(await log.reader.countBefore(243), 60)
  await records.rewrites.roll(log)
  await records.rewrites.compact(log, { ...RULES, before: 243 })
  assert.equal(await log.reader.countBefore(243), 3)
})

test('marks of damage, and the time of the last check, outlast a restart', async () => {
  const disk = new MemoryDisk()
  const first = await openRecords(disk)
  const written = first.records.create('t', 0)
  await fill(written, 15)
  await first.records.rewrites.roll(written)
  const [{ base }] = written.state.segments.slice(1) as [SegmentState]
  disk.damage(filesIn(disk, '/data/logs')[1]!, bytes => void bytes.fill(0, 70, 80))
  await written.damage.scrub(async () => {})
  await first.records.close()

  const log = logOf((await openRecords(disk)).records, 't')
  assert.deepEqual([log.segments.damaged, log.damage.uncheckedSince(999_999)], [[base], [base]])
  assert.equal(log.damage.uncheckedSince(1_000_001).length, log.state.segments.length)
})

test('a segment that somebody has removed is damage with a known end, and writing goes on', async () => {
  const disk = new MemoryDisk()
  const first = await openRecords(disk)
  await append(first.records.create('t', 0), batchOf(), batchOf())
  await first.records.close()
  disk.remove(filesIn(disk, '/data/logs')[0]!)

  const { records, failures } = await openRecords(disk)
  const log = logOf(records, 't')
  await append(log, batchOf())
  await records.rewrites.roll(log)
  await assert.rejects(async () => log.read(0, 1), DamagedRange)
  assert.deepEqual(
    [log.damage.ranges, (await log.read(2, 1)).length, failures],
    [[{ from: 0, to: 2 }], 1, []],
  )
})

test('bytes are trusted for five minutes after they were written or checked', () => {
  const trusted = new TrustedBytes()
  trusted.add(0, 100, 0)
  trusted.add(100, 200, 100_000)
  trusted.add(300, 400, 100_000)
  assert.deepEqual([trusted.endFrom(50, 100_000), trusted.endFrom(200, 100_000)], [200, 200])
  assert.deepEqual([trusted.endFrom(50, TRUSTED_MS), trusted.endFrom(100, TRUSTED_MS)], [50, 200])
  assert.equal(trusted.endFrom(100, 99_999), 100, 'the clock was set back')
})

test('a search reads about as much of a long index as of a short one, and believes no row of another place or file', async () => {
  const disk = new MemoryDisk()
  const { records } = await openRecords(disk, {
    ...OPTIONS,
    segmentBytes: 2 ** 30,
    indexIntervalBytes: 1,
    abortedRowsMax: 8_192,
  })
  const counts = { short: 200, long: 2_000 }
  for (const [topic, count] of Object.entries(counts)) {
    const log = records.create(topic, 0)
    await append(
      log,
      ...Array.from({ length: count }, (_, i) => [inTransaction('a', i), marker('abort')]).flat(),
    )
    log.commit(log.end)
  }
  await records.close()

  const look = async (topic: keyof typeof counts) => {
    const opened = await openRecords(disk, OPTIONS)
    const [log, middle] = [logOf(opened.records, topic), counts[topic]]
    let read = 0
    disk.readFault = ({ path, bytes }) => {
      if (/\.(index|aborted)$/.test(path)) read += bytes!
    }
    assert.equal(baseOffsetOf((await log.read(middle, 1))[0]!), middle)
    assert.deepEqual(await firstsOf(log, middle, middle + 4), [middle, middle + 2])
    await opened.records.close()
    return { read, rebuilt: opened.rebuilt.length }
  }
  const [short, long] = [await look('short'), await look('long')]
  assert.ok(short.read > 0 && long.read < 1.5 * short.read, `${short.read} and ${long.read} bytes`)
  assert.equal(short.rebuilt + long.rebuilt, 0)

  // Both files begin with the same numbers.
  const pathOf = (topic: string) =>
    filesIn(disk).find(path => path.includes(topic) && path.endsWith('.index'))!
  disk.put(pathOf('short'), disk.readFile(pathOf('long')))
  disk.put(pathOf('long'), Buffer.concat([Buffer.alloc(40), disk.readFile(pathOf('long'))]))
  assert.deepEqual([(await look('short')).rebuilt, (await look('long')).rebuilt], [1, 1])
})
