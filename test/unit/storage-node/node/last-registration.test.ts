import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LastRegistration } from '../../../../src/storage-node/node/last-registration.ts'
import { seeded } from '../../../harness/chance.ts'
import { MemoryDisk, outages } from '../../../harness/disks/memory-disk.ts'

const PATH = '/data/records/registration.json'

function emptyDisk(): MemoryDisk {
  const disk = new MemoryDisk()
  disk.makeFolder('/data/records')
  return disk
}

const on = (disk: MemoryDisk) => new LastRegistration(disk, '/data', '/data/records')

test('the epoch under which a process served is known to the next one, however it ended', () => {
  const disk = emptyDisk()
  assert.equal(on(disk).find(), null)
  const first = on(disk)
  first.registers('a')
  first.registered(7)
  for (const left of [disk.killed(), ...outages(disk, 100, seeded(1))])
    assert.deepEqual(on(left).find(), { brokerEpoch: 7 })
})

test('a process that never heard of its registration is known with the epoch of the one before it', () => {
  const disk = emptyDisk()
  on(disk).registered(7)
  const next = on(disk)
  next.find()
  next.registers('b')
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 7, incarnationId: 'b' })
  // The process hears of one registration. Then the controller forgets it, and it registers again.
  next.registered(9)
  next.registers('b')
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 9, incarnationId: 'b' })
})

test('power fails while a registration is noted: there is the one from before, or the new one', () => {
  const disk = emptyDisk()
  on(disk).registered(7)
  const moments: MemoryDisk[] = []
  disk.changed = () => moments.push(disk.killed())
  on(disk).registered(8)
  for (const moment of moments)
    for (const left of outages(moment, 50, seeded(1)))
      assert.ok([7, 8].includes(on(left).find()?.brokerEpoch ?? 0))
})

test('the proof of a clean stop that an earlier release has left counts, until there is a newer one', () => {
  const disk = emptyDisk()
  disk.replaceFile('/data/clean-stop.json', Buffer.from('{"brokerEpoch":5}'))
  assert.deepEqual(on(disk).find(), { brokerEpoch: 5 })
  on(disk).registered(6)
  assert.deepEqual(on(disk).find(), { brokerEpoch: 6 })
  assert.equal(disk.exists('/data/clean-stop.json'), false)
})

test('where something synced is lost, the disk proves nothing, at this start and at the next', () => {
  const disk = emptyDisk()
  disk.replaceFile('/data/clean-stop.json', Buffer.from('{"brokerEpoch":5}'))
  on(disk).registered(7)
  on(disk).lost(null)
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: null })
})

test('where some partitions have lost something, the disk says which, until a controller has heard of it', () => {
  const disk = emptyDisk()
  on(disk).registered(7)
  const [a, b] = [
    { topicId: 'a', partition: 0 },
    { topicId: 'b', partition: 3 },
  ]
  const before = on(disk)
  before.find()
  before.registers('before')
  on(disk).lost([a])
  on(disk).lost([a, b])
  const damaged = [a, b]
  // The result leaves out the incarnation id of the process before. The controller might know that process, and then
  // not hear of the damage.
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 7, damaged })

  const next = on(disk)
  next.find()
  next.registers('next')
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 7, incarnationId: 'next', damaged })
  next.registered(8)
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 8 })
  next.registers('next')
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: 8, incarnationId: 'next' })

  on(disk).lost(Array.from({ length: 1_001 }, (_, partition) => ({ topicId: 'a', partition })))
  assert.deepEqual(on(disk.killed()).find(), { brokerEpoch: null })
})

test('one that is damaged is none', () => {
  for (const bytes of ['', '{"brokerEpoch":"7"}', '{}', 'null']) {
    const disk = emptyDisk()
    disk.replaceFile(PATH, Buffer.from(bytes))
    assert.equal(on(disk).find(), null, bytes)
  }
})
