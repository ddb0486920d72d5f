import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { CompactionRules } from '../../../../src/storage-node/records/compaction/compaction-rules.ts'
import { KeyTable } from '../../../../src/storage-node/records/compaction/key-table.ts'
import { KEY_BYTES } from '../../../../src/storage-node/records/compaction/rewriter.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { append, newest, RULES, recordsOf, said } from './compacted.ts'
import { filesIn, openRecords, SMALL } from './store.ts'

const OPTIONS = { ...SMALL, segmentBytes: 20_000 }
const keyed = (from: number, count: number, value: string | null = 'v'.repeat(1_000)) =>
  Array.from({ length: count }, (_, i) => said([{ key: `${from + i}`, value }]))

async function opened() {
  const disk = new MemoryDisk()
  const all = await openRecords(disk, OPTIONS)
  const log = all.records.create('t', 0)
  /** Writes the batches into a segment of their own. */
  const segment = async (batches: readonly Buffer[]): Promise<void> => {
    await append(log, ...batches)
    await all.records.rewrites.roll(log)
  }
  const compact = (rules: Partial<CompactionRules> = {}) =>
    all.records.rewrites.compact(log, { ...RULES, before: log.end, ...rules })
  const rewritten = () => log.state.segments.map(({ round }) => round !== undefined)
  return { ...all, disk, log, segment, compact, rewritten }
}

test('a segment from which nothing goes is not rewritten', async () => {
  const { segment, compact, rewritten, log } = await opened()
  for (const from of [0, 15, 30, 16]) await segment(keyed(from, 14))
  await compact()
  assert.deepEqual([rewritten(), log.compaction.end], [[false, true, false, false], 56])
})

test('small neighbours are joined, and a large one is not copied for a small one', async () => {
  const { segment, compact, rewritten } = await opened()
  for (const [from, count] of [
    [0, 12],
    [20, 1],
    [21, 1],
    [22, 1],
  ] as const)
    await segment(keyed(from, count))
  await compact()
  assert.deepEqual(rewritten(), [false, true])
})

test('it needs the room of one segment, and says so if even that is missing', async () => {
  const { disk, segment, compact, log } = await opened()
  for (let i = 0; i < 6; i++) await segment([...keyed(100, 1), ...keyed(14 * i, 14)])
  const { bytes } = log
  const error = await compact({ space: () => 10_000 })
  assert.match(
    `${error}`,
    /NoRoom: its next segment needs 14\.\d KB while it is rewritten, and the disk has room for 10/i,
  )

  let most = 0
  disk.changed = () => {
    most = Math.max(
      most,
      filesIn(disk, '/data/logs').reduce((sum, path) => sum + disk.readFile(path).length, 0),
    )
  }
  assert.equal(await compact({ space: () => 15_000 }), null)
  assert.ok(most > bytes && most < bytes + 15_000, `${most} bytes for ${bytes}`)
})

test('with little memory for keys it takes several passes, and each leaves the newest value of every key', async () => {
  const { segment, compact, log } = await opened()
  for (const value of ['a', 'b']) for (const from of [0, 20, 40]) await segment(keyed(from, 20, value))
  const expected = newest(await recordsOf(log))
  let passes = 0
  for (; log.compaction.end < log.end; passes++) {
    await compact({ keyBytes: 20 * 28 })
    assert.deepEqual(newest(await recordsOf(log)), expected)
  }
  assert.deepEqual([passes, (await recordsOf(log)).length], [5, 60])
})

test('the memory for keys holds five million, and tells them apart', () => {
  assert.ok(new KeyTable(10_000_000, KEY_BYTES, 0).hasSpace(5_000_000, 10_000_000))
  const table = new KeyTable(5_000, 20 * 5_556, 2 ** 40)
  for (let i = 0; i < 5_000; i++) table.set(Buffer.from(`${i}`), 2 ** 40 + i)
  for (let i = 0; i < 10_000; i++) assert.equal(table.get(Buffer.from(`${i}`)), i < 5_000 ? 2 ** 40 + i : -1)
  assert.equal(table.hasSpace(1, 2 ** 40), false)
})

test('without further writes: overdue records are compacted, and each tombstone goes at its own time', async () => {
  const { segment, compact, log, time } = await opened()
  const keys = async () =>
    (await recordsOf(log)).map(({ key, value }) => `${key}${value === null ? ' deleted' : ''}`)
  await segment(keyed(0, 2))
  await segment(keyed(0, 1, null))
  await compact()
  time.now = 2_000_000
  await segment(keyed(1, 1, null))
  await compact({ dirtyRatio: 0.9, overdueBefore: 1 })
  assert.deepEqual(await keys(), ['1', '0 deleted', '1 deleted'])
  await compact({ dirtyRatio: 0.9, overdueBefore: 2 })
  assert.deepEqual(await keys(), ['0 deleted', '1 deleted'])

  await compact({ deletedBefore: 1_500_000 })
  assert.deepEqual(await keys(), ['1 deleted'])
  await compact({ deletedBefore: 2_500_000 })
  assert.deepEqual(
    [await keys(), log.compaction.due({ ...RULES, before: log.end, deletedBefore: 2_500_000 })],
    [[], null],
  )
})

test('a repair gets its turn after the compaction under way, and before the next', async () => {
  const { segment, compact, log, records } = await opened()
  for (let i = 0; i < 2; i++) await segment(keyed(0, 14))
  const first = compact({ before: 14 })
  await records.rewrites.beforeCompactions(async () => {
    assert.equal(log.compaction.end, 14)
    await compact()
    assert.equal(log.compaction.end, 14)
  })
  await first
  await compact()
  assert.equal(log.compaction.end, 28)
})
