import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../../src/shared/protocol/kafka/fields.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../broker/brokers.ts'
import { batchOf, producedBatch } from '../records/batches.ts'
import { Client } from './client.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER, OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC_ID } = KAFKA_ERRORS

/** Starts one broker that leads partitions 0 and 1 of `t` alone. */
async function alone(): Promise<Brokers> {
  const brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', 2, {}, [1])
  await brokers.start(1)
  return brokers
}

async function append(brokers: Brokers, ...batches: readonly Buffer[]): Promise<void> {
  const hosted = brokers.hosted(1)
  for (const batch of batches) appendTo(hosted, Buffer.from(batch))
  await until(
    () => 'the records are committed',
    () => hosted.highWatermark === hosted.end,
  )
}

test('a client that has read records which the log has lost is told where the two part', async () => {
  await using brokers = await alone()
  await append(brokers, batchOf(), batchOf())
  const before = brokers.hosted(1).replica.epoch
  brokers.setStatus(1, 'OFFLINE')
  brokers.setStatus(1, 'ONLINE')
  await append(brokers, batchOf())
  const client = new Client(brokers.broker(1))
  // The client has read more in that epoch than the log has. One position is at the end of the log, the other beyond it.
  for (const fetchOffset of [3, 9]) {
    const { topics } = await client.fetch([{ fetchOffset, lastFetchedEpoch: before }])
    const { errorCode, divergingEpoch, records } = topics[0]!.partitions[0]!
    assert.deepEqual([errorCode, divergingEpoch, records], [NONE, { epoch: before, endOffset: 2 }, []])
  }
  const { topics } = await client.fetch([{ fetchOffset: 9 }])
  assert.equal(topics[0]!.partitions[0]!.errorCode, OFFSET_OUT_OF_RANGE)
})

test('a fetch that waits in vain is answered with all partitions, without records or errors', async () => {
  await using brokers = await alone()
  const client = new Client(brokers.broker(1), 1)
  // There is no memory for a session. So a client that asks for one gets none, and a full answer each time.
  for (const sessionEpoch of [0, 0, -1]) {
    const answer = await client.fetch([{ partition: 0 }, { partition: 1 }], { maxWaitMs: 10, sessionEpoch })
    assert.deepEqual([answer.errorCode, answer.sessionId], [NONE, 0])
    assert.deepEqual(
      answer.topics[0]!.partitions.map(each => [each.partitionIndex, each.errorCode, each.records]),
      [
        [0, NONE, []],
        [1, NONE, []],
      ],
    )
  }
})

test('a fetch that waits is answered at once when another broker leads', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  const waiting = new Client(brokers.broker(1)).fetch([{}], { maxWaitMs: 60_000 })
  brokers.setStatus(1, 'OFFLINE')
  assert.equal((await waiting).topics[0]!.partitions[0]!.errorCode, NOT_LEADER_OR_FOLLOWER)
})

test('a fetch that waits for a topic by its id is answered at once when the topic is deleted', async () => {
  await using brokers = await alone()
  const topicId = brokers.machine.image.topic('t')!.id
  const wanted = { partition: 0, currentLeaderEpoch: -1, fetchOffset: 0, lastFetchedEpoch: -1 }
  const partitions = [{ ...wanted, logStartOffset: -1, partitionMaxBytes: 1_000_000 }]
  const topics = [{ name: '', topicId, partitions }]
  const waiting = new Client(brokers.broker(1)).fetch([], { maxWaitMs: 60_000, topics })
  brokers.machine.accept({ type: 'DeleteTopicCommand', topicName: 't' })
  brokers.changed()
  assert.equal((await waiting).topics[0]!.partitions[0]!.errorCode, UNKNOWN_TOPIC_ID)
})

type Answer = Awaited<ReturnType<Client['fetch']>>
const toldIn = ({ topics }: Answer) =>
  topics.flatMap(({ partitions }) =>
    partitions.map(one => [one.partitionIndex, one.errorCode, one.records.length]),
  )

async function inSession() {
  const brokers = await alone()
  const client = new Client(brokers.broker(1))
  const first = await client.fetch([{ partition: 0 }, { partition: 1 }], { sessionEpoch: 0 })
  let sessionEpoch = 0
  const next = (positions: Parameters<Client['fetch']>[0] = [], more = {}) =>
    client.fetch(positions, { sessionId: first.sessionId, sessionEpoch: ++sessionEpoch, ...more })
  return { brokers, client, first, next, [Symbol.asyncDispose]: () => brokers[Symbol.asyncDispose]() }
}

test('in a session only partitions with news are answered, and records come until the client moves on', async () => {
  await using session = await inSession()
  const { brokers, first, next } = session
  assert.deepEqual(
    [first.sessionId > 0, toldIn(first)],
    [
      true,
      [
        [0, NONE, 0],
        [1, NONE, 0],
      ],
    ],
  )
  assert.deepEqual(toldIn(await next()), [])

  const waiting = next([], { maxWaitMs: 60_000 })
  await append(brokers, batchOf())
  assert.deepEqual(toldIn(await waiting), [[0, NONE, 1]])
  assert.deepEqual(toldIn(await next()), [[0, NONE, 1]])
  assert.deepEqual(toldIn(await next([{ fetchOffset: 1 }])), [])

  await append(brokers, batchOf())
  assert.deepEqual(
    toldIn(await next([], { forgottenTopics: [{ name: 't', topicId: NO_UUID, partitions: [0] }] })),
    [],
  )
})

test('a fetch in a session reads no partition that has no news', async t => {
  await using session = await inSession()
  const led = t.mock.method(session.brokers.broker(1), 'led')
  await session.next([{ partition: 1 }])
  assert.deepEqual(
    led.mock.calls.map(call => call.arguments[1]),
    [1],
  )
})

test('partitions of a session take turns when answers are full', async () => {
  await using session = await inSession()
  await session.client.produce([producedBatch(), producedBatch()])
  const withRecords = async () =>
    toldIn(await session.next([], { maxBytes: 1 }))
      .filter(told => told[2]! > 0)
      .map(told => told[0])
  assert.deepEqual([await withRecords(), await withRecords(), await withRecords()], [[0], [1], [0]])
})

test('a session hears of deleted records, and of another leader', async () => {
  await using session = await inSession()
  const { brokers, next } = session
  await append(brokers, batchOf())
  await next([{ fetchOffset: 1 }])
  await brokers.hosted(1).deleteBefore(1)
  assert.equal((await next()).topics[0]!.partitions[0]!.logStartOffset, 1)
  const waiting = next([], { maxWaitMs: 60_000 })
  brokers.setStatus(1, 'OFFLINE')
  assert.deepEqual(toldIn(await waiting).sort(), [
    [0, NOT_LEADER_OR_FOLLOWER, 0],
    [1, NOT_LEADER_OR_FOLLOWER, 0],
  ])
})

test('a wrong epoch is refused, and a session that was closed is not found', async () => {
  await using session = await inSession()
  const {
    client,
    next,
    first: { sessionId },
  } = session
  assert.equal(
    (await client.fetch([], { sessionId, sessionEpoch: 2 })).errorCode,
    KAFKA_ERRORS.INVALID_FETCH_SESSION_EPOCH,
  )
  assert.equal((await next()).errorCode, NONE)
  assert.equal((await client.fetch([{}], { sessionId, sessionEpoch: -1 })).sessionId, 0)
  assert.equal((await next()).errorCode, KAFKA_ERRORS.FETCH_SESSION_ID_NOT_FOUND)
})
