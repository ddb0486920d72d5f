import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AsyncDisk } from '../../../../src/shared/io/async-disk.ts'
import { baseOffsetOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import * as messages from '../../../../src/shared/protocol/peers/messages.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { batchOf } from '../records/batches.ts'
import { contentOf } from '../records/store.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const LARGE = batchOf({ payload: 'x'.repeat(900) })

async function written(brokers: Brokers, batches: number, partition = 0): Promise<void> {
  for (let i = 0; i < batches; i++) appendTo(brokers.hosted(1, 't', partition), Buffer.from(LARGE))
}

async function copied(brokers: Brokers, partition = 0): Promise<void> {
  const [leader, follower] = [brokers.hosted(1, 't', partition), brokers.hosted(2, 't', partition)]
  await until(
    () =>
      `the follower has all: ${follower.start} to ${follower.end}, not ${leader.start} to ${leader.end}\n${brokers.faults.join('\n')}`,
    () => follower.end === leader.end && follower.start === leader.start,
  )
  assert.deepEqual(await contentOf(follower.log), await contentOf(leader.log))
}

test('a log that begins inside a batch is copied: batches are kept whole', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  for (let i = 0; i < 3; i++) appendTo(brokers.hosted(1), batchOf({ count: 10 }))
  await until(
    () => 'it is committed alone',
    () => brokers.hosted(1).durableEnd === 30,
  )
  await brokers.hosted(1).deleteBefore(5)
  await brokers.start(2)
  await copied(brokers)
  assert.equal(brokers.hosted(2).start, 5)
})

test('a follower that kept nothing but its place has nothing in common with a leader that began anew', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  await brokers.start(2)
  for (let i = 0; i < 10; i++) appendTo(brokers.hosted(1), batchOf({ count: 10 }))
  await copied(brokers)
  await brokers.hosted(1).deleteBefore(100)
  await copied(brokers)
  assert.equal(brokers.hosted(2).start, 100)

  brokers.setStatus(2, 'OFFLINE')
  // Broker 1 comes back with an empty disk, and leads since nobody else can.
  brokers.machine.setStatus(1, 'OFFLINE')
  brokers.machine.setStatus(1, 'ONLINE')
  await brokers.start(1, asyncDisk(new MemoryDisk()))
  for (let i = 0; i < 5; i++) appendTo(brokers.hosted(1), batchOf({ count: 10 }))
  brokers.setStatus(2, 'ONLINE')
  await copied(brokers)
  assert.deepEqual([brokers.hosted(2).start, brokers.hosted(2).end], [0, 50])
})

test('a follower learns what is committed, though nobody writes any more', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  await brokers.start(2)
  for (const end of [20, 40]) {
    await written(brokers, 20)
    await until(
      () => `the follower knows of ${end}, not ${brokers.hosted(2).highWatermark}`,
      () => brokers.hosted(2).highWatermark === end,
    )
  }
})

test('a leader that is left alone after a restart knows what was committed, and consumers read it', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  await brokers.start(1)
  await brokers.start(2)
  await written(brokers, 20)
  await until(
    () => 'all is committed',
    () => brokers.hosted(1).highWatermark === 20,
  )
  await brokers.stop(2)
  await brokers.start(1)
  const leader = brokers.hosted(1)
  assert.deepEqual(
    [leader.replica.isLeader, leader.replica.isCommitting, leader.highWatermark],
    [true, false, 20],
  )
})

test('one partition that the disk of its leader does not give back holds up no other', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 2)
  const disk = asyncDisk(new MemoryDisk())
  let bad = ''
  const fails = Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' })
  const open: AsyncDisk['open'] = async (path, mode) => {
    const file = await disk.open(path, mode)
    const read = file.read.bind(file)
    return Object.assign(file, {
      read: (target: Buffer, position: number) =>
        path.startsWith(bad) && bad !== '' ? Promise.reject(fails) : read(target, position),
    })
  }
  await brokers.start(1, { ...disk, open })
  for (const partition of [0, 1]) await written(brokers, 20, partition)
  await brokers.start(1)
  bad = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.`
  await brokers.start(2)
  await copied(brokers, 1)
  assert.equal(brokers.hosted(2, 't', 0).end, 0)
  assert.ok(
    brokers.faults.every(fault => fault === 'error code 56'),
    brokers.faults.join('\n'),
  )
})

test('a file is deleted while it is read for a follower: it goes on behind it, though nobody writes', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = asyncDisk(new MemoryDisk())
  let opened = (): Promise<void> => Promise.resolve()
  const open: AsyncDisk['open'] = async (path, mode) => {
    if (path.endsWith('.log') && mode === 'existing') await opened()
    return disk.open(path, mode)
  }
  await brokers.start(1, { ...disk, open })
  await written(brokers, 40)
  await brokers.start(1)
  opened = async () => {
    opened = () => Promise.resolve()
    await brokers.hosted(1).deleteBefore(30)
  }
  await brokers.start(2)
  await copied(brokers)
  assert.equal(brokers.hosted(2).start, 30)
})

test('while the files of one partition are deleted, the others are copied', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 2)
  await brokers.start(1)
  const disk = asyncDisk(new MemoryDisk())
  let removing = Promise.resolve()
  const remove = async (path: string): Promise<void> => {
    if (path.endsWith('.log')) await removing
    return disk.remove(path)
  }
  await brokers.start(2, { ...disk, remove })
  await written(brokers, 40)
  await copied(brokers)
  brokers.setStatus(2, 'OFFLINE')
  await written(brokers, 20)
  await brokers.hosted(1).deleteBefore(50)
  const { promise, resolve } = Promise.withResolvers<void>()
  removing = promise
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'it begins again',
    () => brokers.hosted(2).isTruncating,
  )
  appendTo(brokers.hosted(1, 't', 1), Buffer.from(LARGE))
  await copied(brokers, 1)
  assert.ok(brokers.hosted(2).isTruncating)
  resolve()
  await copied(brokers)
})

test('a follower that was away goes on, although its leader has written anew what it has, and what it lacks', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  await brokers.start(2)
  const write = (count: number): void => {
    for (let i = 0; i < count; i++) {
      const record = { key: Buffer.from(`${i % 3}`), value: Buffer.from(`${i}`.padStart(300, '.')) }
      appendTo(brokers.hosted(1), batchWith([record], { timestamp: 1 }))
    }
  }
  write(30)
  await copied(brokers)
  await brokers.stop(2)
  write(60)
  const { log } = brokers.hosted(1)
  await until(
    () => 'it is committed',
    () => brokers.hosted(1).highWatermark === 90,
  )
  // Only segments are compacted. A restart moves the records out of the journal.
  await brokers.start(1)
  const leader = brokers.hosted(1)
  assert.notEqual(leader.log, log)
  const rules = { before: 90, olderThan: Number.POSITIVE_INFINITY, deletedBefore: 0, dirtyRatio: 0 }
  await leader.log.compaction.run(rules, async () => {})
  assert.ok((await contentOf(leader.log)).length < 30)

  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await until(
    () => `the follower has all: it ends at ${brokers.hosted(2).end}\n${brokers.faults.join('\n')}`,
    () => brokers.hosted(2).end === 90,
  )
  const last = async (broker: number) => (await contentOf(brokers.hosted(broker).log)).at(-1)
  assert.deepEqual(await last(2), await last(1))
})

test('a follower goes back to where a batch of its leader begins, although its disk does not give back what it has there', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = new MemoryDisk()
  await brokers.start(1)
  await brokers.start(2, asyncDisk(disk))
  // Each record fills a segment. One compaction empties those from 14 on, the next joins them into one batch.
  const write = (end: number): void => {
    for (let i = brokers.hosted(1).end; i < end; i++) {
      const record = { key: Buffer.from(i >= 14 && i < 30 ? 'again' : `${i}`), value: Buffer.alloc(20_000) }
      appendTo(brokers.hosted(1), batchWith([record], { timestamp: 1 }))
    }
  }
  write(20)
  await copied(brokers)
  await brokers.stop(2)
  const folder = `/data/logs/${brokers.machine.image.topic('t')!.id}-0.1`
  for (const name of disk
    .list(folder)
    .filter(name => name.endsWith('.log'))
    .slice(14))
    disk.damage(`${folder}/${name}`, bytes => void bytes.fill(0))
  write(40)
  await brokers.start(1)
  const rules = { olderThan: Number.POSITIVE_INFINITY, deletedBefore: 0, dirtyRatio: 0 }
  for (const before of [35, 40])
    await brokers.hosted(1).log.compaction.run({ ...rules, before }, async () => {})
  assert.equal(baseOffsetOf((await brokers.hosted(1).log.read(20, 1))[0]!), 14)

  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await until(
    () => `the follower has all: it ends at ${brokers.hosted(2).end}`,
    () => brokers.hosted(2).end === 40,
  )
  const last = async (broker: number) => (await contentOf(brokers.hosted(broker).log)).at(-1)
  assert.deepEqual(await last(2), await last(1))
})

const echo = { ...messages.forwardKafkaAs, name: 'echo', request: messages.forwardKafkaAs.response }

test('storage nodes ask each other so much at a time as a session takes, and the rest in its turn', async () => {
  await using brokers = new Brokers()
  await brokers.start(1)
  await brokers.start(2)
  let [underWay, most] = [0, 0]
  brokers.broker(2).peers.serve(echo, async body => {
    underWay += 1
    most = Math.max(most, underWay)
    await new Promise(resolve => setImmediate(resolve))
    underWay -= 1
    return body
  })
  const { peerClient } = brokers.broker(1)
  const numbers = Array.from({ length: 300 }, (_, i) => `${i}`)
  const answers = await Promise.all(numbers.map(text => peerClient.ask(2, echo, [Buffer.from(text)])))
  assert.deepEqual(answers.map(String), numbers)
  assert.ok(most > 1 && most < 64, `${most} at a time`)
})

test('a broker that is stopping ends a session that begins: its records are being closed', async () => {
  await using brokers = new Brokers()
  await brokers.start(1)
  await brokers.start(2)
  brokers.broker(2).peers.serve(echo, async body => body)
  const stopped = brokers.broker(2).stop()
  assert.equal(await brokers.broker(1).peerClient.ask(2, echo, [Buffer.from('anybody?')]), null)
  await stopped
})

test('a follower outside the ISR catches up while the leader takes one full answer of a member in each round trip', async () => {
  await using brokers = new Brokers()
  brokers.limits = { fetchPartitionBytes: LARGE.length }
  brokers.createTopic('t')
  await brokers.start(1)
  brokers.setStatus(2, 'OFFLINE')
  await written(brokers, 40)
  let [rounds, lag] = [0, 40]
  brokers.answering = async () => {
    if (rounds === 30) return
    rounds += 1
    lag = Math.min(lag, brokers.hosted(1).end - brokers.hosted(2).end)
    await written(brokers, 1)
  }
  await brokers.start(2)
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'thirty answers have come',
    () => rounds === 30,
  )
  assert.ok(lag <= 2, `it has stayed ${lag} batches behind`)
})

test('a follower of many overloaded partitions catches up on one after the other, and starves none', async () => {
  await using brokers = new Brokers()
  const all = [0, 1, 2, 3, 4, 5, 6, 7]
  brokers.limits = { fetchPartitionBytes: LARGE.length, fetchBytes: all.length * LARGE.length }
  brokers.createTopic('t', all.length)
  await brokers.start(1)
  brokers.setStatus(2, 'OFFLINE')
  for (const partition of all) await written(brokers, 30, partition)
  const endsAt = (id: number) => all.map(partition => brokers.hosted(id, 't', partition).end)
  let [rounds, lag] = [0, 30]
  let copiedEnds: number[] = []
  brokers.answering = async () => {
    if (rounds === 30) return
    rounds += 1
    copiedEnds = endsAt(2)
    lag = Math.min(lag, endsAt(1)[0]! - copiedEnds[0]!)
    for (const partition of all) await written(brokers, 1, partition)
  }
  await brokers.start(2)
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'thirty answers have come',
    () => rounds === 30,
  )
  assert.ok(lag <= 2, `it has stayed ${lag} batches behind`)
  assert.ok(Math.min(...copiedEnds) >= 4, `${copiedEnds}`)
})

test('a partition that catches up with batches larger than an answer holds up none that is in sync', async () => {
  await using brokers = new Brokers()
  brokers.limits = { fetchPartitionBytes: 100, fetchBytes: LARGE.length - 1 }
  brokers.createTopic('t', 2)
  await brokers.start(1)
  brokers.setStatus(2, 'OFFLINE')
  await written(brokers, 100, 1)
  let [writtenAt, copiedAt] = [-1, -1]
  brokers.answering = async () => {
    const behindAt = brokers.hosted(2, 't', 1).end
    if (copiedAt < 0 && brokers.hosted(2).end > 0) copiedAt = behindAt
    if (writtenAt >= 0 || brokers.hosted(1).replica.partition.isr !== 0b11) return
    writtenAt = behindAt
    await written(brokers, 1)
  }
  await brokers.start(2)
  brokers.setStatus(2, 'ONLINE')
  await until(
    () => 'the record is copied',
    () => copiedAt >= 0,
  )
  assert.ok(
    copiedAt - writtenAt < 10,
    `it has waited for the batches ${writtenAt} to ${copiedAt} of the other`,
  )
})

test('a follower whose large answer has timed out asks for the usual size, and then for more again', async () => {
  await using brokers = new Brokers()
  brokers.limits = { fetchPartitionBytes: LARGE.length }
  brokers.createTopic('t')
  await brokers.start(1)
  brokers.setStatus(2, 'OFFLINE')
  await written(brokers, 40)
  const ends: number[] = []
  brokers.answering = async () => {
    if (ends.push(brokers.hosted(2).end) === 1) throw new Error('no answer in time')
  }
  await brokers.start(2)
  brokers.setStatus(2, 'ONLINE')
  await copied(brokers)
  assert.deepEqual(ends.slice(0, 4), [0, 0, 1, 3])
})
