import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, OneTopic, saved } from './scene.ts'

const KEEP = { keepMs: 100, now: () => 1_000, fileBytes: 1, groups: null }

/** Three old records in three files. The source has deleted the first. */
async function oldBackup() {
  const [source, disk] = [new OneTopic().add(['a']).add(['b']).add(['c']), new MemoryDisk()]
  await backUp(source, disk, { fileBytes: 1 })
  source.start = 1
  return { source, disk }
}

test('--delete-while-at-source: reports what it deletes, and warns of the offsets that the source still keeps', async () => {
  const { source, disk } = await oldBackup()
  assert.match(
    (await backUp(source, disk, { ...KEEP, deletesWhileAtSource: true })).notes.join(),
    /^t-0: --keep deletes the offsets 0 to 1 from the backup \(2 files, .*still keeps the offsets 1 to 1/,
  )
  assert.equal((await saved(disk)).start, 2)
})

test('--keep: deletes only what the source has deleted', async () => {
  const { source, disk } = await oldBackup()
  assert.match(
    (await backUp(source, disk, KEEP)).notes.join(),
    /^t-0: --keep deletes the offsets 0 to 0 from the backup \(1 file, \d+ \w+\)$/,
  )
  assert.deepEqual((await saved(disk)).records, ['1:b', '2:c'])
})

test('--keep --dry-run: shows the deletions, also those of a first backup, and makes none', async () => {
  const { source, disk } = await oldBackup()
  const dryRun = { ...KEEP, deletesWhileAtSource: true, mode: { kind: 'dryRun' } } as const
  assert.match((await backUp(source, disk, dryRun)).notes.join(), /would delete the offsets 0 to 1/)
  assert.equal((await saved(disk)).start, 0)

  const old = Object.assign(source, { facts: async () => ({ config: {}, oldest: 1, bytes: 0 }) })
  assert.match((await backUp(old, new MemoryDisk(), dryRun)).notes.join(), /longer ago than --keep allows/)
})
