import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Source } from '../../../../src/clients/copy/ends.ts'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { baseOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, FOLDER, groupAt, hastyClock, OneTopic, saved, storeOn, verified } from './scene.ts'

const FINISH = { mode: { kind: 'finish' } } as const
const DAY_MS = 86_400_000

function compacted(): OneTopic {
  return Object.assign(new OneTopic(), { config: { 'cleanup.policy': 'compact' } })
}

/** Writes a newer value for the key of the record at this offset, and compacts. */
function supersede(source: OneTopic, offset: number, value: string): void {
  source.add([value])
  source.batches = source.batches.filter(batch => baseOffsetOf(batch) !== offset)
}

test('--finish: copies records that were written during the run', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.onRead = () => void (source.end === 1 && source.add(['late']))
  assert.deepEqual((await backUp(source, disk, FINISH)).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a', '1:late'])
})

test('--finish: refuses a source whose producer only pauses', async () => {
  const source = new OneTopic().add(['a'])
  source.onRead = () => void (source.end === 1 && source.add(['late']))
  const clock = hastyClock(undefined, now => void (now >= 1_000 && source.add(['later'])))
  await assert.rejects(
    backUp(source, new MemoryDisk(), { ...FINISH, clock }),
    /no topic is opened: t-0 ends at offset 3 at the source, and at 2 in the copy/,
  )
})

test('--finish: names all obstacles at once', async () => {
  const source = new OneTopic().add(['a']).add(['b'])
  source.offsets = [groupAt(2)]
  source.onRead = () => {
    if (source.end > 2) return
    source.add(['late']).add(['open'], { producerId: 1 }).stable = 3
    source.offsets = [{ ...groupAt(1), hasMembers: true, isInTransaction: true }]
  }
  await assert.rejects(backUp(source, new MemoryDisk(), FINISH), {
    message: `no topic is opened: ${[
      't-0 has an open transaction at the source',
      'group g has members at the source',
      'group g has offsets in an open transaction at the source',
      't-0 ends at offset 3 at the source, and at 2 in the copy',
      'group g is at 1 in t-0 at the source, and at 2 at the target',
    ].join('; ')}. Fix that, and run this again`,
  })
})

test('backup: drops the offsets that a group has deleted, and keeps a group that the source no longer has', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.offsets = [groupAt(1), groupAt(1, 'expired')]
  await backUp(source, disk)
  source.offsets = [{ ...groupAt(1), offsets: [] }]
  await backUp(source, disk)
  assert.deepEqual((await saved(disk)).groups, [groupAt(1, 'expired')])
})

test('backup: a topic that is written during the run is whole as of its beginning', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  let now = 7
  const read = source.read.bind(source)
  // Each read brings more than the last look has shown.
  source.read = async wanted => {
    now += 1
    const batches = source.add(['more']).batches.slice(wanted[0]!.offset)
    return (await read(wanted)).map(one => ({ ...one, batches: batches.map(batch => Buffer.from(batch)) }))
  }
  const topics = source.topics.bind(source)
  source.topics = () => topics().finally(() => source.add(['more']))
  assert.deepEqual((await backUp(source, disk, { now: () => now })).faults, [])
  assert.partialDeepStrictEqual(await verified(disk), { wholeAt: 7 })
})

test('backup: has the newer value of a key whose record is compacted away during the run', async () => {
  const [source, disk] = [compacted().add(['a=1']).add(['b=1']).add(['c=1']), new MemoryDisk()]
  source.onRead = offset => {
    if (offset === 0) supersede(source, 1, 'b=2')
    if (offset === 3 && source.end === 4) supersede(source.add(['d=1']), 3, 'b=3')
  }
  assert.deepEqual((await backUp(source, disk)).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a=1', '2:c=1', '4:d=1', '5:b=3'])
})

test('backup: fails, and is not whole, if compaction stays ahead of it', async () => {
  const [source, disk] = [compacted().add(['k']), new MemoryDisk()]
  source.onRead = offset => supersede(source.add(['other']), offset, 'k')
  assert.match((await backUp(source, disk)).faults.join(), /t-0 is not copied: the source compacts it faster/)
  assert.equal((await verified(disk)).wholeAt, null)
})

test('backup: warns of deleted keys if one run lasts longer than tombstones do', async () => {
  const source = compacted().add(['a']).add(['b']).add(['c'])
  let now = 0
  source.onRead = offset => {
    if (offset === 0) supersede(source, 1, 'b')
    now = 2 * DAY_MS
  }
  const { notes } = await backUp(source, new MemoryDisk(), { now: () => now, groups: null })
  assert.match(notes.join(), /keys that were deleted since may live on/)
})

test('backup: a partition without records has an empty file at its offset, and goes on in it', async () => {
  const [source, disk] = [Object.assign(new OneTopic(), { start: 70, end: 70 }), new MemoryDisk()]
  const name = `${'70'.padStart(20, '0')}.log`
  await backUp(source, disk)
  assert.deepEqual([disk.list(`${FOLDER}/t-0`), disk.readFile(`${FOLDER}/t-0/${name}`).length], [[name], 0])
  assert.partialDeepStrictEqual(await verified(disk), { wholeAt: 0 })
  await backUp(source.add(['a']), disk)
  assert.deepEqual([disk.list(`${FOLDER}/t-0`), (await saved(disk)).records], [[name], ['70:a']])
})

test('backup: the copy of a partial backup is partial too', async () => {
  const [partial, second] = [new MemoryDisk(), new MemoryDisk()]
  const read: Source['read'] = async () => [{ kind: 'failed', why: 'no right' }]
  await backUp(Object.assign(new OneTopic().add(['a']), { read }), partial)
  await backUp(await FolderSource.open(storeOn(partial)), second)
  assert.match((await verified(second)).faults.join(), /no run of the backup has got to its end/)
})

test('--skip-lost: names the offsets that it goes on without', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  await backUp(source, disk)
  source.add(['b']).add(['c']).start = 2
  assert.match(
    (await backUp(source, disk, { skipsLost: true })).notes.join(),
    /offsets 1 to 1 .* goes on without/,
  )
})

test('restore: says that partitions may end at different moments, unless the source stood still', async () => {
  const one = new OneTopic().add(['a'])
  const source = Object.assign(new OneTopic(), {
    read: one.read.bind(one),
    async topics() {
      const [topic] = (await one.topics()).topics
      return { topics: [topic!, { ...topic!, name: 'u' }], refused: [] }
    },
  })
  const disk = new MemoryDisk()
  const restored = async () =>
    (await backUp(await FolderSource.open(storeOn(disk)), new MemoryDisk())).notes.join()
  one.onRead = () => void one.add(['more'])
  await backUp(source, disk)
  assert.match(await restored(), /may end at different moments.*--finish/)
  one.onRead = () => {}
  await backUp(source, disk, FINISH)
  assert.doesNotMatch(await restored(), /different moments/)
})
