import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DeletedLogs } from '../../../../src/storage-node/broker/restores/deleted-logs.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'

const note = (partition: number, end: number, topicId = 't') => ({
  topicId,
  partition,
  start: 0,
  end,
  epoch: 0,
  epochStart: 0,
  inSyncFrom: {},
  recoveredAt: 0,
})

function opened() {
  const disk = new MemoryDisk()
  disk.makeFolder('/records')
  const endAfterRestart = (partition: number, topicId = 't') =>
    new DeletedLogs(
      disk.outage(() => 0),
      '/records',
    ).of({ topicId, partition })?.end
  return { disk, notes: new DeletedLogs(disk, '/records'), endAfterRestart }
}

test('deleted logs: a note outlasts a loss of power, a torn line, and the deletion of a shorter log', async () => {
  const { disk, notes, endAfterRestart } = opened()
  await notes.add(note(0, 10))
  disk.replaceFile(
    '/records/deleted.jsonl',
    Buffer.from(`${disk.readFile('/records/deleted.jsonl')}\n{"topi`),
  )
  await Promise.all([notes.add(note(1, 7)), notes.add(note(0, 3))])
  assert.deepEqual([endAfterRestart(0), endAfterRestart(1)], [10, 7])
})

test('deleted logs: only the newest notes stay, and the file does not grow beyond twice their size', async () => {
  const { disk, notes, endAfterRestart } = opened()
  for (let round = 0; round < 5; round++)
    await Promise.all(Array.from({ length: 5_000 }, (_, i) => notes.add(note(5_000 * round + i, 1))))
  assert.deepEqual([endAfterRestart(14_999), endAfterRestart(15_000)], [undefined, 1])
  assert.ok(disk.readFile('/records/deleted.jsonl').toString().split('\n').length <= 20_001)
})

test('deleted logs: a full disk holds up no deletion', async () => {
  const { disk, notes } = opened()
  disk.fault = () => {
    throw Object.assign(new Error('no space'), { code: 'ENOSPC', errno: -28, syscall: 'write' })
  }
  await notes.add(note(0, 10))
  assert.equal(notes.of({ topicId: 't', partition: 0 })?.end, 10)
})

test('deleted logs: a note from before a recovery goes once its partition has a leader, and not before', async () => {
  const machine = new Machine().withBrokers(1).withTopic('t', [[1]])
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 19 } })
  const topicId = machine.image.topic('t')!.id
  const { notes, endAfterRestart } = opened()
  await notes.add(note(0, 10, topicId))
  const endAfterSettling = async () => {
    notes.settle(machine.image)
    await notes.add(note(1, 1))
    return endAfterRestart(0, topicId)
  }
  assert.equal(await endAfterSettling(), 10)
  machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
  assert.equal(await endAfterSettling(), 10)
  machine.accept({
    type: 'ElectLeadersCommand',
    electionType: 'UNCLEAN',
    partitions: [{ topic: 't', partition: 0 }],
  })
  assert.equal(await endAfterSettling(), undefined)
})
