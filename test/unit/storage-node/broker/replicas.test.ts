import assert from 'node:assert/strict'
import { test } from 'node:test'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { batchOf } from '../records/batches.ts'
import { appendTo, Brokers, until } from './brokers.ts'

function write(brokers: Brokers, leader: number, count: number): void {
  for (let i = 0; i < count; i++) appendTo(brokers.hosted(leader), batchOf())
}

async function inSync(brokers: Brokers, ids: readonly number[], end: number): Promise<void> {
  await until(
    () => `${ids} are in sync at ${end}: ${JSON.stringify(brokers.machine.partition('t'))}`,
    () => {
      const { isr } = brokers.machine.partition('t')
      return isr.join() === ids.join() && ids.every(id => brokers.hosted(id).highWatermark === end)
    },
  )
}

test('a topic is made again while a broker is away: the broker keeps nothing of the old one', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = new MemoryDisk()
  await brokers.start(1)
  await brokers.start(2, asyncDisk(disk))
  write(brokers, 1, 5)
  await inSync(brokers, [1, 2], 5)
  await brokers.stop(2)
  const { id } = brokers.machine.image.topic('t')!
  brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 't' })
  brokers.createTopic('t')
  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  assert.equal(brokers.hosted(2).end, 0)
  write(brokers, 1, 2)
  await inSync(brokers, [1, 2], 2)
  await until(
    () => 'the old files are gone',
    () => !disk.list('/data/logs').some(name => name.startsWith(id)),
  )
})

test('metadata in which this process is not registered deletes nothing', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = new MemoryDisk()
  await brokers.start(1, asyncDisk(disk))
  write(brokers, 1, 5)
  await brokers.stop(1)
  brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 't' })
  await brokers.start(1)
  assert.equal(disk.list('/data/logs').length, 1)
  brokers.setStatus(1, 'ONLINE')
  await until(
    () => 'its files are gone',
    () => disk.list('/data/logs').length === 0,
  )
})

test('a move is cancelled: the broker that was added deletes its copy, and holds up nothing', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1, 2, 3, 4))
  brokers.createTopic('t')
  const disk = new MemoryDisk()
  for (const id of [1, 2]) await brokers.start(id)
  await brokers.start(3, asyncDisk(disk))
  const alter = (replicas: number[] | null): void => {
    const changes = [{ topic: 't', partition: 0, replicas }]
    brokers.machine.accept({ type: 'AlterReplicasCommand', cause: 'MANUAL', changes })
    brokers.changed()
  }
  // Broker 4 does not run, and so the move does not end.
  alter([1, 3, 4])
  write(brokers, 1, 5)
  await inSync(brokers, [1, 2, 3], 5)
  alter(null)
  assert.equal(brokers.broker(3).hosted(brokers.machine.image.topic('t')!.id, 0), undefined)
  write(brokers, 1, 1)
  await inSync(brokers, [1, 2], 6)
  await until(
    () => 'its files are gone',
    () => disk.list('/data/logs').length === 0,
  )
})

test('a batch that a lost member of the ISR holds up is committed when the member has left, though nobody writes any more', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  for (const id of [1, 2]) await brokers.start(id)
  await inSync(brokers, [1, 2], 0)
  brokers.broker(2).mayCopy(false)
  write(brokers, 1, 1)
  const hosted = brokers.hosted(1)
  const committed = new Promise(resolve => hosted.whenCommitted(1, resolve))
  await new Promise(resolve => hosted.whenSynced(1, resolve))
  assert.equal(hosted.highWatermark, 0)
  brokers.setStatus(2, 'OFFLINE')
  assert.equal(await committed, true)
})

test('a follower takes nothing of an epoch that is newer than the one in which it asked', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  write(brokers, 1, 1)
  const { log } = brokers.hosted(1)
  log.beginEpoch(9)
  log.append(batchOf(), 9)
  await brokers.start(2)
  await until(
    () => 'it says so',
    () => brokers.faults.includes('epoch 9 came in epoch 0'),
  )
  assert.equal(brokers.hosted(2).end, 1)
})

test('an answer from an earlier leadership of the same broker comes late, and is dropped', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  for (const id of [1, 2]) await brokers.start(id)
  write(brokers, 1, 3)
  await inSync(brokers, [1, 2], 3)
  const late = Promise.withResolvers<void>()
  const answered = new Promise<void>(resolve => {
    brokers.answering = async to => {
      if (to !== 2) return
      brokers.answering = async () => {}
      resolve()
      await late.promise
    }
  })
  write(brokers, 1, 1)
  await answered

  for (const [next, last] of [
    [2, 1],
    [1, 2],
  ] as const) {
    brokers.setStatus(last, 'OFFLINE')
    assert.ok(brokers.hosted(next).replica.isLeader)
    brokers.setStatus(last, 'ONLINE')
    await inSync(brokers, [1, 2], 3)
  }
  late.resolve()
  await new Promise(resolve => setImmediate(resolve))
  assert.equal(brokers.hosted(2).end, 3)
})

test('an answer to a position from before a cut comes late, and is not taken for a gap of the leader', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  for (const id of [1, 2]) await brokers.start(id)
  write(brokers, 1, 3)
  await inSync(brokers, [1, 2], 3)

  const heldBack: (() => void)[] = []
  brokers.answering = () => new Promise(resolve => heldBack.push(resolve))
  write(brokers, 1, 1)
  await until(
    () => 'the new record is on its way',
    () => heldBack.length === 1,
  )

  const follower = brokers.hosted(2)
  await follower.beginAt(0)
  follower.fetcher!.synced(follower)
  await until(
    () => 'all records are on their way',
    () => heldBack.length === 2,
  )
  brokers.answering = async () => {}
  for (const deliver of heldBack) deliver()

  await inSync(brokers, [1, 2], 4)
  assert.deepEqual(follower.log.gaps.all, [])
})
