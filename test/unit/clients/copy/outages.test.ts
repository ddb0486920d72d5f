import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Outages } from '../../../../src/clients/copy/outages.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { backUp, hastyClock, OneTopic, saved } from './scene.ts'

const FAULT = 't-0 is not copied: no leader (tried for 0 ms)'
const group = (offset: number) => [
  { groupId: 'g', hasMembers: false, offsets: [{ topic: 't', partition: 0, offset, metadata: '' }] },
]

test('an election at the source is waited for', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.looksAway = 2
  assert.deepEqual((await backUp(source, disk)).faults, [])
  assert.deepEqual((await saved(disk)).records, ['0:a'])
})

test('a partition that stays away is named, and the backup keeps its old files and its offsets', async () => {
  const [source, disk] = [new OneTopic().add(['a'.repeat(200)]).add(['b'.repeat(200)]), new MemoryDisk()]
  source.offsets = group(1)
  await backUp(source, disk)
  const before = await saved(disk)

  Object.assign(source.add(['c']), { looksAway: 1, offsets: group(3) })
  const { faults } = await backUp(source, disk, { timeoutMs: 0, keepMs: 1, now: () => 1_000 })
  assert.deepEqual(faults, [FAULT])
  assert.deepEqual(await saved(disk), before)
})

test('--finish: copies a partition that was passed over and is back for the last check', async () => {
  const [source, disk] = [new OneTopic().add(['a']), new MemoryDisk()]
  source.looksAway = 1
  await backUp(source, disk, { timeoutMs: 0, until: 5, mode: { kind: 'finish' } })
  assert.deepEqual((await saved(disk)).records, ['0:a'])
})

test('--finish: refuses while a partition stays away', async () => {
  const source = Object.assign(new OneTopic().add(['a']), { looksAway: Number.POSITIVE_INFINITY })
  await assert.rejects(backUp(source, new MemoryDisk(), { timeoutMs: 0, mode: { kind: 'finish' } }), {
    message: `no topic is opened: ${FAULT}. Fix that, and run this again`,
  })
})

test('a copy that follows takes up a partition that comes back, wherever its log begins', async () => {
  const [source, disk] = [new OneTopic().add(['deleted']).add(['a']), new MemoryDisk()]
  Object.assign(source, { looksAway: 1, start: 1 })
  const { copy, faults } = await backUp(source, disk, { timeoutMs: 0, isFollowing: true })
  assert.deepEqual(faults, [FAULT])
  await copy.plan()
  await copy.run()
  assert.deepEqual([copy.faults, (await saved(disk)).records], [[], ['1:a']])
})

test('a copy that follows never waits, and counts each outage from its own beginning', () => {
  let now = 0
  const clock = { ...hastyClock(), monotonic: () => now }
  const outages = new Outages({ clock, timeoutMs: 100, isFollowing: true, tell: () => {} })
  const subject = { key: 't', text: 't' }
  const faultsAt = (time: number, isAway: boolean) => {
    now = time
    if (isAway) assert.equal(outages.fail(subject, 'no leader'), false)
    else outages.end(subject)
    return outages.faults.length
  }
  assert.deepEqual(
    [faultsAt(0, true), faultsAt(99, false), faultsAt(150, true), faultsAt(250, true)],
    [0, 0, 0, 1],
  )
})
