import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemError } from '../../../harness/disks/memory-disk.ts'
import { Machine, moved, raised } from '../../shared/metadata/machine.ts'
import { batchOf } from '../records/batches.ts'
import { appendTo, Brokers, until } from './brokers.ts'

const TOPIC = { topicName: 't', topicId: 'the id', assignments: [[1]], config: {} }

/** One broker with five records of a topic. */
async function withRecords(): Promise<Brokers> {
  const brokers = new Brokers(new Machine().withBrokers(1))
  await brokers.start(1)
  addTopic(brokers)
  await write(brokers, 5)
  return brokers
}

async function write(brokers: Brokers, count: number): Promise<void> {
  const hosted = brokers.hosted(1)
  for (let i = 0; i < count; i++) appendTo(hosted, batchOf({ payload: `${i}` }))
  await until(
    () => 'all is committed',
    () => hosted.highWatermark === hosted.end,
  )
}

function addTopic(brokers: Brokers): void {
  brokers.machine.accept({ type: 'CreateTopicCommand', ...TOPIC })
  brokers.changed()
}

function removeTopic(brokers: Brokers): void {
  brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 't' })
  brokers.changed()
}

function keptEnds(brokers: Brokers): number[] {
  return Array.from(brokers.broker(1).keptLogs.all, ({ end }) => end)
}

const WAYS_BACK: Record<string, (brokers: Brokers) => unknown> = {
  'a recovery': brokers => (brokers.recoveryEpoch += 1),
  'metadata that went back': brokers => (brokers.goesBack = true),
}

for (const [way, goBack] of Object.entries(WAYS_BACK))
  test(`a log that ${way} has lost stays over restarts, and is served when a recovery brings its topic back`, async () => {
    await using brokers = await withRecords()
    goBack(brokers)
    removeTopic(brokers)
    assert.equal(brokers.broker(1).hosted(TOPIC.topicId, 0), undefined)

    await brokers.start(1)
    assert.deepEqual(keptEnds(brokers), [5])

    brokers.recoveryEpoch += 1
    addTopic(brokers)
    assert.deepEqual(
      [brokers.hosted(1).replica.isLeader, brokers.hosted(1).end, keptEnds(brokers)],
      [true, 5, []],
    )
  })

test('a node that was away during the recovery keeps the log, too', async () => {
  await using brokers = await withRecords()
  await brokers.stop(1)
  brokers.recoveryEpoch += 1
  removeTopic(brokers)

  await brokers.start(1)
  brokers.setStatus(1, 'ONLINE')
  assert.deepEqual(keptEnds(brokers), [5])
})

test('topics that are deleted after a recovery really go', async () => {
  await using brokers = await withRecords()
  brokers.recoveryEpoch += 1
  brokers.changed()

  await brokers.start(1)
  removeTopic(brokers)
  assert.deepEqual(keptEnds(brokers), [])
})

test('a partition that is made anew gets nothing of its kept log, also if the list of kept logs is damaged', async () => {
  await using brokers = await withRecords()
  brokers.recoveryEpoch += 1
  removeTopic(brokers)
  addTopic(brokers)
  await write(brokers, 2)

  for (const list of [null, '{"recoveryEp']) {
    if (list !== null) brokers.keptLists.put('/1/kept.json', Buffer.from(list))
    await brokers.start(1)
    assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [2, [5]])
  }
})

for (const [way, goBack] of Object.entries(WAYS_BACK))
  test(`a disk that has no space for the list for a while costs no log that ${way} has lost`, async () => {
    await using brokers = await withRecords()
    brokers.keptLists.fault = ({ path }) => {
      throw systemError('ENOSPC', path)
    }
    goBack(brokers)
    removeTopic(brokers)
    brokers.keptLists.fault = () => {}
    brokers.changed()

    await brokers.start(1)
    assert.deepEqual(keptEnds(brokers), [5])
  })

test('of two kept logs of a partition, a recovery brings back the newer one', async () => {
  await using brokers = await withRecords()
  brokers.recoveryEpoch += 1
  removeTopic(brokers)
  addTopic(brokers)
  await write(brokers, 2)
  brokers.recoveryEpoch += 1
  removeTopic(brokers)

  brokers.recoveryEpoch += 1
  addTopic(brokers)
  assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [2, [5]])
})

test('a log is not taken for a kept one that is gone, and had the same number', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.keptLists.put(
    '/1/kept.json',
    Buffer.from(JSON.stringify({ recoveryEpoch: 0, logs: ['the id-0.1'] })),
  )
  await brokers.start(1)
  addTopic(brokers)
  await write(brokers, 5)

  await brokers.start(1)
  assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [5, []])
})

test('kept logs that an operator has deleted stay deleted', async () => {
  await using brokers = await withRecords()
  brokers.recoveryEpoch += 1
  removeTopic(brokers)
  await brokers.broker(1).keptLogs.deleteAll()

  await brokers.start(1)
  brokers.recoveryEpoch += 1
  addTopic(brokers)
  assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [0, []])
})

test('a broker vouches for its logs only once their list is saved, and tries again when it is asked', async () => {
  await using brokers = await withRecords()
  brokers.keptLists.fault = ({ path }) => {
    throw systemError('ENOSPC', path)
  }
  brokers.recoveryEpoch += 1
  removeTopic(brokers)
  assert.equal(brokers.broker(1).tracesOf([]).recoveredAt, null)
  brokers.keptLists.fault = () => {}
  assert.equal(brokers.broker(1).tracesOf([]).recoveredAt, 0)
})

/** Broker 1 has five records. It is about to get recovered metadata, in which only broker 2 has a replica of their partition. */
async function recoveredElsewhere(): Promise<Brokers> {
  const brokers = await withRecords()
  brokers.machine.withBrokers(2).accept(raised(20))
  brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 't' })
  brokers.machine.accept({ type: 'CreateTopicCommand', ...TOPIC, assignments: [[2]] })
  brokers.recoveryEpoch += 1
  return brokers
}

function move(brokers: Brokers, replicas: readonly number[] | null): void {
  brokers.machine.accept(moved('t', replicas))
  brokers.changed()
}

test('a waiting partition takes a kept log back with a move, and gives it back if that is cancelled', async () => {
  await using brokers = await recoveredElsewhere()
  brokers.machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
  brokers.changed()
  move(brokers, [1])
  assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [5, []])
  move(brokers, null)
  assert.deepEqual(keptEnds(brokers), [5])
})

test('a move of a partition that has a leader begins a new log beside the kept one', async () => {
  await using brokers = await recoveredElsewhere()
  brokers.changed()
  move(brokers, [1])
  assert.deepEqual([brokers.hosted(1).end, keptEnds(brokers)], [0, [5]])
})
