import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FolderSource } from '../../../../src/clients/copy/folder/folder-source.ts'
import { FolderTarget } from '../../../../src/clients/copy/folder/folder-target.ts'
import { Later } from '../../../../src/clients/copy/patience.ts'
import { baseOffsetOf, checksumOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { failOnce, MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, copied, FOLDER, OneTopic, type Scene, saved, storeOn, verified } from './scene.ts'

const FILE = `${FOLDER}/t-0/${'0'.repeat(20)}.log`
const ONE_FILE = { fileBytes: 2 ** 20, groups: null }
const ALL = ['0:a', '1:b', '2:c', '3:d']

async function backupOfThreeBatches() {
  const [source, disk] = [new OneTopic().add(['a']).add(['b', 'c']).add(['d']), new MemoryDisk()]
  await backUp(source, disk, ONE_FILE)
  const second = source.batches[0]!.length
  return { source, disk, second, third: second + source.batches[1]!.length }
}

function flip(disk: MemoryDisk, path: string, at: number): MemoryDisk {
  disk.damage(path, bytes => void bytes.writeUInt8(bytes[at]! ^ (1 << (at % 8)), at))
  return disk
}

async function restored(disk: MemoryDisk, scene: Scene = {}) {
  const target = new MemoryDisk()
  const result = await backUp(await FolderSource.open(storeOn(disk)), target, { groups: null, ...scene })
  return { ...result, records: (await saved(target)).records }
}

test('--skip-damaged: a flipped bit anywhere in a file costs one batch, whose offsets are named', async () => {
  const { disk, second, third } = await backupOfThreeBatches()
  for (let at = 0; at < disk.readFile(FILE).length; at++) {
    const [from, to] = at < second ? [0, 0] : at < third ? [1, 2] : [3, 3]
    const { records, notes, faults } = await restored(flip(disk.killed(), FILE, at), { skipsDamaged: true })
    assert.deepEqual([records, faults], [ALL.toSpliced(from, to - from + 1), []], `byte ${at}`)
    assert.match(
      notes.join(),
      new RegExp(`^t-0: the offsets ${from} to ${to} are lost: .*0\\.log is damaged`),
    )
  }
})

test('restore: stops at damage, and names the offsets and the flag', async () => {
  const { disk, third } = await backupOfThreeBatches()
  const { records, faults } = await restored(flip(disk, FILE, third - 1))
  assert.deepEqual(records, ['0:a'])
  assert.match(faults.join(), /t-0: the offsets 1 to 2 are lost: .*--skip-damaged/)
})

test('--skip-damaged: restores by the spare manifest, and the next backup writes the manifest again', async () => {
  const { source, disk } = await backupOfThreeBatches()
  flip(disk, `${FOLDER}/copy.json`, 50)
  await assert.rejects(restored(disk), /copy.json is damaged.*--skip-damaged/)
  assert.deepEqual((await restored(disk, { skipsDamaged: true })).records, ALL)
  await backUp(source, disk)
  assert.deepEqual((await verified(disk)).faults, [])
})

test('backup: mends a flipped bit, a file that is cut off, and one that is missing', async () => {
  const harms = [
    (disk: MemoryDisk) => flip(disk, FILE, 100),
    (disk: MemoryDisk) => disk.put(FILE, disk.readFile(FILE).subarray(0, 100)),
    (disk: MemoryDisk) => disk.remove(FILE),
  ]
  for (const harm of harms) {
    const { source, disk } = await backupOfThreeBatches()
    harm(disk)
    const { faults, notes } = await backUp(source.add(['e']), disk, ONE_FILE)
    assert.match(notes.join(), /are written again/)
    assert.deepEqual(
      [faults, (await verified(disk)).faults, (await saved(disk)).records],
      [[], [], [...ALL, '4:e']],
    )
  }
})

test('backup: mends a file that --verify has reported, or a last one that is cut off, though neither is due to be read back', async () => {
  const [source, disk] = [new OneTopic(), new MemoryDisk()]
  for (let i = 0; i <= 1_000; i++) source.add(['a'])
  await backUp(source, disk, { fileBytes: 1 })
  const last = `${FOLDER}/t-0/${'1000'.padStart(20, '0')}.log`
  const cutOff = disk.killed()
  cutOff.put(last, Buffer.alloc(1))
  assert.match((await backUp(source, cutOff)).notes.join(), /offsets 1000 to 1000 are written again/)

  flip(disk, last, 62)
  assert.match((await verified(disk)).faults.join(), /offsets 1000 to 1000 of t-0 are lost/)
  await backUp(source, disk)
  assert.deepEqual([(await verified(disk)).faults, disk.exists(`${FOLDER}/damaged.txt`)], [[], false])
})

test('backup: fails while it has damage that the source cannot replace, until --skip-damaged gives that up', async () => {
  const { source, disk, third } = await backupOfThreeBatches()
  flip(disk, FILE, third - 1)
  source.start = 2
  const { faults } = await backUp(source.add(['e']), disk)
  assert.match(faults.join(), /is not fixed: the source no longer has the offsets 1 to 1. --skip-damaged/)
  assert.deepEqual((await backUp(source, disk, { skipsDamaged: true })).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a', '2:c', '3:d', '4:e'])
})

test('backup: loses no sound record wherever power fails while it mends a file to another length', async () => {
  const { source, disk, third } = await backupOfThreeBatches()
  flip(disk, FILE, third - 1)
  source.batches = source.batches.filter(batch => baseOffsetOf(batch) !== 1)
  const left: MemoryDisk[] = []
  disk.changed = () =>
    left.push(
      disk.killed(),
      disk.outage(() => 0),
    )
  await backUp(source, disk, ONE_FILE)
  assert.ok(left.length > 10)
  for (const one of left) {
    assert.deepEqual((await restored(one, { skipsDamaged: true })).records, ['0:a', '3:d'])
    await backUp(source, one, ONE_FILE)
    assert.deepEqual([(await verified(one)).faults, (await saved(one)).records], [[], ['0:a', '3:d']])
  }
})

test('backup: appends again what a store has lost in a failed append or sync', async () => {
  for (const method of ['append', 'sync'] as const) {
    const [source, disk] = [new OneTopic().add(['a']).add(['b', 'c']).add(['d']), new MemoryDisk()]
    const store = storeOn(disk)
    const work = store[method].bind(store) as (...args: unknown[]) => Promise<void>
    let calls = 0
    store[method] = async (...args: unknown[]) => {
      if (++calls !== 2) return work(...args)
      disk.put(FILE, Buffer.alloc(0))
      throw new Later('the upload is gone')
    }
    const { faults } = await copied(source, await FolderTarget.open(store, { now: () => 0, tell: () => {} }))
    assert.deepEqual([faults, (await saved(disk)).records], [[], ALL], method)
  }
})

test('backup: a failed sync ends a single run, and the manifest does not count its bytes', async () => {
  const { source, disk } = await backupOfThreeBatches()
  disk.fault = failOnce('sync')
  await assert.rejects(backUp(source.add(['e']), disk, ONE_FILE), /EIO/)
  assert.deepEqual((await saved(disk)).records, ALL)
})

test('a batch with a right checksum and unreadable records is copied as it is, and named by the copy and by --verify', async () => {
  const [source, disk] = [new OneTopic().add(['a', 'b']).add(['c']), new MemoryDisk()]
  const broken = source.batches[0]!.fill(0xff, 61)
  broken.writeUInt32BE(checksumOf(broken), 17)
  // Not even a log that begins inside it stops the copy.
  source.start = 1
  const { faults, notes } = await backUp(source, disk, ONE_FILE)
  const verdict = await verified(disk)
  assert.deepEqual([faults, verdict.faults, verdict.records], [[], [], 3])
  for (const told of [notes, verdict.notes])
    assert.match(told.join(), /^t-0: the records at offsets 0 to 1 cannot be read/)
  assert.deepEqual(disk.readFile(FILE).subarray(16, broken.length), broken.subarray(16))
})
