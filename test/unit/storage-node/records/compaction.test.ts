import assert from 'node:assert/strict'
import { test } from 'node:test'
import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import {
  BATCH_HEADER_BYTES,
  hasAppendTime,
  headerOf,
  isControl,
  stampAppendTime,
  TRANSACTIONAL,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn, sealedBatch } from '../../../../src/shared/protocol/kafka/records.ts'
import type { CompactionRules } from '../../../../src/storage-node/records/compaction/compaction-rules.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { seeded } from '../../../harness/chance.ts'
import { MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'
import fc from '../../../harness/fast-check.ts'
import { append, compressedBy, fill, newest, RULES, recordsOf, type Said, said } from './compacted.ts'
import { contentOf, logOf, openRecords } from './store.ts'

test('whatever was written, readers learn the same from less, and each record keeps its offset', async () => {
  const one = fc.record({
    key: fc.constantFrom('a', 'b', 'c', 'd'),
    value: fc.option(fc.constantFrom('x'.repeat(400), 'y'.repeat(700), 'z'), { freq: 4 }),
  })
  const batch = fc.record({
    codec: fc.constantFrom(0, 1, 4),
    records: fc.array(one, { minLength: 1, maxLength: 4 }),
  })
  const rounds = fc.array(fc.array(batch, { minLength: 1, maxLength: 20 }), { minLength: 1, maxLength: 3 })
  await fc.assert(
    fc.property(rounds, async rounds => {
      const disk = new MemoryDisk()
      const { records, failures } = await openRecords(disk)
      const log = records.create('t', 0)
      log.limits = { segmentBytes: 3_000, segmentMs: Number.POSITIVE_INFINITY }
      const all: Said[] = []
      for (const batches of rounds) {
        await append(log, ...batches.map(({ codec, records }) => compressedBy(codec, said(records))))
        all.push(...batches.flatMap(({ records }) => records))
        await records.rewrites.compact(log, { ...RULES, before: log.end })
        const left = await recordsOf(log)
        assert.deepEqual(newest(left), newest(all))
        for (const { offset, key, value } of left)
          assert.deepEqual([`${key}`, value && `${value}`], [all[offset]!.key, all[offset]!.value])
      }
      await records.close()
      assert.deepEqual(failures, [])
      const again = await openRecords(disk)
      assert.deepEqual([newest(await recordsOf(logOf(again.records, 't'))), again.damage], [newest(all), []])
      await again.records.close()
    }),
    { seed: 7, numRuns: 60 },
  )
})

/** Opens the records again, which moves everything into segments and closes all but the last. Then compacts the log. */
async function compacted(disk: MemoryDisk, rules: Partial<CompactionRules> = {}): Promise<PartitionLog> {
  const { records } = await openRecords(disk)
  const log = logOf(records, 't')
  await records.rewrites.compact(log, { ...RULES, before: log.end, ...rules })
  return log
}

async function written(disk: MemoryDisk, write: (log: PartitionLog) => Promise<void>): Promise<void> {
  const { records } = await openRecords(disk)
  const known = [...records.logs][0] ?? records.create('t', 0)
  known.limits = { segmentBytes: 2_000, segmentMs: Number.POSITIVE_INFINITY }
  await write(known)
  await records.close()
}

test('records that say that a key is gone go later, when everybody has read them', async () => {
  const disk = new MemoryDisk()
  await written(disk, log =>
    append(log, said([{ key: 'gone', value: 'x' }], 5), said([{ key: 'gone', value: null }], 10)),
  )
  // The first pass, at 1,000,000, removes the older records of the key. From then on, consumers have time to read the tombstone.
  for (const [deletedBefore, expected] of [
    [1_000_001, 1],
    [1_000_000, 1],
    [1_000_001, 0],
  ] as const) {
    await written(disk, log => fill(log, 30))
    const left = await recordsOf(await compacted(disk, { deletedBefore }))
    assert.equal(left.filter(({ key }) => `${key}` === 'gone').length, expected, `before ${deletedBefore}`)
  }
})

test('compaction keeps records without a key', async () => {
  const disk = new MemoryDisk()
  await written(disk, async log => {
    for (const value of ['one', 'two'])
      await append(log, batchWith([{ key: null, value: Buffer.from(value) }], { timestamp: 1 }))
    await fill(log, 30)
  })
  const left = await recordsOf(await compacted(disk))
  assert.ok(left.length < 32)
  assert.deepEqual(
    left.filter(({ key }) => key === null).map(({ value }) => `${value}`),
    ['one', 'two'],
  )
})

test('compaction: removes aborted records, and keeps committed records and both markers', async () => {
  const write = (producerId: number, key: string) =>
    batchWith([{ key: Buffer.from(key), value: Buffer.from('x') }], {
      timestamp: 1,
      producer: { producerId, producerEpoch: 0 },
      attributes: TRANSACTIONAL,
    })
  const end = (producerId: number, isCommitted: boolean) =>
    markerBatch({ producerId, producerEpoch: 0, isCommitted, coordinatorEpoch: 0 }, 1)
  const disk = new MemoryDisk()
  await written(disk, async log => {
    await append(log, write(1, 'aborted'), write(2, 'committed'), end(1, false), end(2, true))
    await fill(log, 30)
  })
  const log = await compacted(disk)
  const [committed] = await recordsOf(log)
  assert.deepEqual([`${committed!.key}`, committed!.offset], ['committed', 1])
  const markers = (await contentOf(log)).filter(isControl)
  assert.deepEqual(
    markers.map(batch => headerOf(batch).producerId),
    [1, 2],
  )
})

test('a transaction that was aborted after part of it was compacted never counts', async () => {
  const write = (key: string) =>
    batchWith([{ key: Buffer.from(key), value: Buffer.alloc(700, 'x') }], {
      timestamp: 1,
      producer: { producerId: 1, producerEpoch: 0 },
      attributes: TRANSACTIONAL,
    })
  const abort = markerBatch({ producerId: 1, producerEpoch: 0, isCommitted: false, coordinatorEpoch: 0 }, 1)
  const disk = new MemoryDisk()
  await written(disk, log =>
    append(log, said([{ key: 'a', value: 'kept' }]), ...Array.from('abcdefgh', write)),
  )
  const open = await compacted(disk, { before: 1 })
  assert.equal(open.transactions.lastStableOffset(open.end), 1)
  await written(disk, async log => {
    await append(log, abort)
    await fill(log, 30)
  })
  for (let pass = 0; pass < 3; pass++) {
    const log = await compacted(disk)
    const left = await recordsOf(log)
    assert.deepEqual(
      left.filter(({ key }) => /[a-h]/.test(`${key}`)).map(({ value }) => `${value}`),
      ['kept'],
    )
    assert.deepEqual(log.transactions.abortedLately(0, log.end), [], 'no record of it is left to hide')
    await written(disk, log => fill(log, 9))
  }
})

test('batches that cover more offsets than fit into one stay apart', async () => {
  const disk = new MemoryDisk()
  const lastDelta = 2 ** 31 - 1
  const wide = (key: string) => {
    const one = said([{ key, value: 'x' }])
    return sealedBatch(one.subarray(BATCH_HEADER_BYTES), {
      first: 1,
      latest: 1,
      lastDelta,
      count: 1,
      attributes: 0,
    })
  }
  await written(disk, async log => {
    await append(log, wide('a'), wide('b'), wide('c'))
    await fill(log, 30)
  })
  const log = await compacted(disk)
  assert.ok(log.compaction.end > 0)
  const left = await recordsOf(log)
  assert.deepEqual(
    left.slice(0, 3).map(({ key, offset }) => [`${key}`, offset]),
    [
      ['a', 0],
      ['b', 2 ** 31],
      ['c', 2 ** 32],
    ],
  )
})

test('a log is cut, or its oldest records go, while a segment is written anew: all stays as that leaves it', async () => {
  for (const change of ['truncate', 'deleteBefore'] as const) {
    const { records, failures } = await openRecords(new MemoryDisk())
    const log = records.create('t', 0)
    await fill(log, 40)
    await records.truncate(log, 40)
    const before = await contentOf(log)
    const segment = log.closedRanges[2]!
    const copied = async function* () {
      await records[change](log, 20)
      yield* before.slice(segment.from, segment.to)
    }
    assert.equal(await records.rewrites.repair(log, segment, copied()), false)
    const expected = change === 'truncate' ? before.slice(0, 20) : before.slice(20)
    assert.deepEqual([failures, await contentOf(log)], [[], expected], change)
  }
})

test('the newest records are cut off while keys are looked through: the ones before them stay', async () => {
  const disk = new MemoryDisk()
  await written(disk, log => fill(log, 40))
  const { records, failures } = await openRecords(disk)
  const log = logOf(records, 't')
  const before = await recordsOf(log)
  const [lastClosed] = log.closedRanges.slice(-1)
  const end = lastClosed!.to - 4
  let looked = 0
  const pause = async (): Promise<void> => {
    if (++looked === 1) await records.truncate(log, end)
  }
  await records.rewrites.compact(log, { ...RULES, before: log.end, pause })
  assert.equal(log.end, end)
  assert.deepEqual([failures, newest(await recordsOf(log))], [[], newest(before.slice(0, end))])
})

test('a log is deleted while its keys are looked through: nobody waits until that is done', async () => {
  const { records } = await openRecords(new MemoryDisk())
  const log = records.create('t', 0)
  await fill(log, 40)
  await records.truncate(log, 40)
  let looked = 0
  let deleting: Promise<void> | null = null
  const pause = async (): Promise<void> => {
    looked += 1
    deleting ??= records.delete(log)
    await new Promise(resolve => setImmediate(resolve))
  }
  await records.rewrites.compact(log, { ...RULES, before: log.end, pause })
  await deleting
  assert.equal(looked, 1)
})

test('a log that was compacted is cut to its beginning: what comes there next is in no file that is about to go', async () => {
  const disk = new MemoryDisk()
  await written(disk, log => fill(log, 30))
  const { records } = await openRecords(disk)
  const log = logOf(records, 't')
  assert.ok(await log.compaction.run({ ...RULES, before: log.end }, async () => {}))
  await records.truncate(log, 0)
  await append(log, said([{ key: 'a', value: 'new' }]))
  // This cut removes nothing, but it brings the record into a segment.
  await records.truncate(log, 1)
  const expected = await contentOf(log)
  await records.close()
  assert.deepEqual(await contentOf(logOf((await openRecords(disk)).records, 't')), expected)
})

test('what nobody can read stays as it is', async () => {
  const odd = sealedBatch(Buffer.from('no gzip'), {
    first: 1,
    latest: 1,
    lastDelta: 2,
    count: 3,
    attributes: 1,
  })
  const disk = new MemoryDisk()
  await written(disk, async log => {
    await append(log, odd)
    await fill(log, 30)
  })
  const [first] = await contentOf(await compacted(disk))
  assert.deepEqual(first!.subarray(BATCH_HEADER_BYTES).toString(), 'no gzip')
})

test('what is new, or not written enough anew, or may be taken back, stays as it is', async () => {
  const disk = new MemoryDisk()
  await written(disk, log => fill(log, 40))
  const { length } = await contentOf(await compacted(disk, { before: 0 }))
  assert.equal(length, 40)
  for (const rules of [{ olderThan: 1 }, { dirtyRatio: 1.1 }])
    assert.equal((await contentOf(await compacted(disk, rules))).length, length)
  assert.ok((await contentOf(await compacted(disk))).length < length / 2)
})

test('a log that is read, deleted or closed while it is compacted is none the worse', async () => {
  const disk = new MemoryDisk()
  let { records, failures } = await openRecords(disk)
  const [log, other] = [records.create('t', 0), records.create('gone', 0)]
  for (const one of [log, other]) await fill(one, 40)
  const expected = newest(await recordsOf(log))
  await records.rewrites.roll(log)
  const rules = { ...RULES, before: 40 }
  const reading = recordsOf(log)
  await records.rewrites.compact(log, rules)
  assert.deepEqual(newest(await reading), expected)
  await Promise.all([records.rewrites.compact(other, rules), records.delete(other)])
  await fill(log, 40, 40)
  await Promise.all([records.rewrites.compact(log, { ...rules, before: 80 }), records.close()])
  assert.deepEqual(failures, [])
  ;({ records, failures } = await openRecords(disk))
  assert.equal((await recordsOf(logOf(records, 't'))).at(-1)!.offset, 79)
  await records.close()
  const files = disk.list('/data/logs').flatMap(name => disk.list(`/data/logs/${name}`))
  assert.equal(files.length, logOf(records, 't').state.segments.length, `${files}`)
})

test('power fails or the process is killed at any moment of a compaction: nothing durable is missing', async t => {
  const disk = new MemoryDisk()
  const moments: {
    readonly disk: MemoryDisk
    readonly known: Record<string, string>
    readonly end: number
  }[] = []
  let known: Record<string, string> = {}
  const { records } = await openRecords(disk)
  const log = records.create('t', 0)
  for (const from of [0, 24]) {
    disk.changed = () => {}
    await fill(log, 24, from)
    known = newest(await recordsOf(log))
    disk.changed = () => moments.push({ disk: disk.killed(), known, end: log.end })
    await records.rewrites.compact(log, { ...RULES, before: log.end })
  }
  await records.close()

  let explored = 0
  for (const { disk, known, end } of moments)
    for (const left of [disk.killed(), ...outages(disk, 8, seeded(1))]) {
      const { records, damage } = await openRecords(left)
      const found = logOf(records, 't')
      assert.deepEqual([newest(await recordsOf(found)), found.end, damage], [known, end, []], `${explored++}`)
      await records.close()
    }
  t.diagnostic(`${explored} outages`)
  assert.ok(explored > 100)
})

test('compaction: a batch with LogAppendTime keeps that type, and its own time', async () => {
  const stamped = (key: string, time: number): Buffer => {
    const batch = said([
      { key, value: 'v' },
      { key: '0', value: 'replaced' },
    ])
    stampAppendTime(batch, time)
    return batch
  }
  const disk = new MemoryDisk()
  await written(disk, async log => {
    await append(log, stamped('a', 500), stamped('b', 600))
    await fill(log, 30)
  })
  const batches = (await contentOf(await compacted(disk))).slice(0, 2)
  assert.deepEqual(batches.map(hasAppendTime), [true, true])
  assert.deepEqual(
    batches.flatMap(recordsIn).map(({ key, timestamp }) => `${key} ${timestamp}`),
    ['a 500', 'b 600'],
  )
})
