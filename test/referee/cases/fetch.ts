import { deleteRecords, fetch, listOffsets, offsetForLeaderEpoch, produce } from '../../harness/kafka/apis.ts'
import type { Topic } from '../../harness/kafka/requests.ts'
import {
  batch,
  CODECS,
  fetchRequest,
  NO_TOPIC,
  offsetRequest,
  produceRequest,
  record,
  TIME,
  TIMEOUT_MS,
} from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'
import { readAll, write } from './requests.ts'

/** Makes a topic with six records in three batches in partition 0, one in partition 1, and none in partition 2. Times do not only grow. */
async function filled(stage: Stage): Promise<Topic> {
  const topic = await stage.topic('a', {}, 3)
  const at = (...times: number[]) => times.map(time => record(`${time}`, 'k', TIME + time))
  await write(stage, topic, batch(at(10, 30, 20)))
  await write(stage, topic, batch(at(40, 60), { codec: CODECS.gzip }))
  await write(stage, topic, batch(at(50)))
  await write(stage, topic, batch(1), 1)
  return topic
}

const fetches = inVersions(fetch, [7, 9, 10, 12, 13, 16], 'requests', async (stage, version) => {
  const topic = await filled(stage)
  const ask = (what: string, wanted: object, more: object = {}, of = topic) =>
    stage.ask(what, fetch, version, fetchRequest(of, wanted, more))
  for (const fetchOffset of [0, 4, 6, 7, -1]) await ask(`from ${fetchOffset}`, { fetchOffset })
  await ask('committed only', { fetchOffset: 5 }, { isolationLevel: 1 })
  await ask('committed only, at the end', { fetchOffset: 6 }, { isolationLevel: 1 })
  await ask('an unknown isolation level', { fetchOffset: 5 }, { isolationLevel: 2 })
  for (const partition of [2, 3, -1]) await ask(`partition ${partition}`, { partition })
  await ask('unknown topic', {}, {}, NO_TOPIC)
  for (const bytes of [0, 1, 150]) {
    await ask(`${bytes} bytes of the partition`, { partitionMaxBytes: bytes })
    await ask(`${bytes} bytes in all`, {}, { maxBytes: bytes })
  }
  await ask('waits in vain', { fetchOffset: 6 }, { minBytes: 1, maxWaitMs: 20 })
  await ask('wants more than there is', { fetchOffset: 5 }, { minBytes: 100_000, maxWaitMs: 20 })
  for (const currentLeaderEpoch of [0, 1])
    await ask(`leader epoch ${currentLeaderEpoch}`, { fetchOffset: 5, currentLeaderEpoch })
  for (const [lastFetchedEpoch, fetchOffset] of [
    [0, 5],
    [0, 9],
    [1, 5],
  ])
    await ask(`offset ${fetchOffset} after epoch ${lastFetchedEpoch}`, { fetchOffset, lastFetchedEpoch })
  const both = (...partitions: number[]) => ({
    topics: [{ ...topic, partitions: partitions.map(partition => ({ partition, partitionMaxBytes: 1 })) }],
  })
  await ask('two partitions, of which the first fills the answer', {}, both(1, 0))
  await ask('a partition twice', {}, both(1, 1))
  await ask('no topics', {}, { topics: [] })
  await stage.ask(
    'asks for a session',
    fetch,
    version,
    fetchRequest(topic, { fetchOffset: 6 }, { sessionEpoch: 0 }),
    ({ sessionId, ...rest }) => ({ ...rest, hasSession: sessionId !== 0 }),
  )
  await ask('an unknown session', { fetchOffset: 6 }, { sessionId: 77, sessionEpoch: 1 })

  const zstd = await stage.topic('zstd', { 'compression.type': 'zstd' })
  await write(stage, zstd, batch(1))
  await ask('a topic with zstd', {}, {}, zstd)
})

const offsets = inVersions(listOffsets, [4, 7, 8, 9], 'requests', async (stage, version) => {
  const topic = await filled(stage)
  const ask = (what: string, ...args: Parameters<typeof offsetRequest>) =>
    stage.ask(what, listOffsets, version, offsetRequest(...args))
  for (const partitionIndex of [0, 2]) {
    for (const special of [-1, -2, -3, -4, -5, -6, -7, 0])
      await ask(`time ${special} in partition ${partitionIndex}`, topic, special, { partitionIndex })
  }
  for (const time of [10, 15, 25, 45, 55, 61]) await ask(`time +${time}`, topic, TIME + time)
  await ask('committed only', topic, -1, {}, 1)
  await ask('unknown topic', NO_TOPIC)
  await ask('unknown partition', topic, -1, { partitionIndex: 3 })
  await ask('a later leader epoch', topic, -1, { currentLeaderEpoch: 1 })
  const twice = [{ name: topic.name, partitions: [{ timestamp: -1 }, { timestamp: -2 }] }]
  await stage.ask('a partition twice', listOffsets, version, { ...offsetRequest(topic), topics: twice })
})

const epochs = inVersions(offsetForLeaderEpoch, [], 'requests', async (stage, version) => {
  const { name } = await filled(stage)
  const wanted = [
    { leaderEpoch: 0 },
    { leaderEpoch: 1 },
    { leaderEpoch: -1 },
    { partition: 2 },
    { partition: 3 },
    { currentLeaderEpoch: 1 },
  ]
  for (const one of wanted)
    await stage.ask(JSON.stringify(one), offsetForLeaderEpoch, version, {
      replicaId: -1,
      topics: [{ name, partitions: [one] }],
    })
  await stage.ask('unknown topic', offsetForLeaderEpoch, version, {
    replicaId: -1,
    topics: [{ name: NO_TOPIC.name, partitions: [{}] }],
  })
})

const deletions = inVersions(deleteRecords, [], 'requests', async (stage, version) => {
  const topic = await filled(stage)
  const ask = (what: string, { name }: Topic, offset: number, partitionIndex = 0) =>
    stage.ask(what, deleteRecords, version, {
      timeoutMs: TIMEOUT_MS,
      topics: [{ name, partitions: [{ partitionIndex, offset }] }],
    })
  for (const offset of [0, 2, 1, 7, -2]) await ask(`before ${offset}`, topic, offset)
  await readAll(stage, topic, 'before the start')
  await stage.ask(
    'from inside a batch',
    fetch,
    12,
    fetchRequest(topic, { fetchOffset: 2, partitionMaxBytes: 1 }),
  )
  for (const time of [-2, -3, TIME, TIME + 25])
    await stage.ask(`time ${time}`, listOffsets, 7, offsetRequest(topic, time))
  await ask('all', topic, -1)
  for (const time of [-2, -3, TIME])
    await stage.ask(`time ${time}, after all`, listOffsets, 7, offsetRequest(topic, time))
  await stage.ask('a write tells the start', produce, 9, produceRequest(topic, batch(1)))
  await ask('an empty partition', topic, -1, 2)
  await ask('unknown partition', topic, 0, 3)
  await ask('unknown topic', NO_TOPIC, 0)
  await ask('a compacted topic', await stage.topic('compacted', { 'cleanup.policy': 'compact' }), 0)
  await ask('an internal topic', { ...NO_TOPIC, name: '__consumer_offsets' }, 0)
})

const hints: Case = {
  name: 'a broker that does not lead names the leader',
  brokers: 2,
  async play(stage) {
    const [shared, elsewhere] = [
      await stage.topic('shared', {}, 1, [2, 1]),
      await stage.topic('elsewhere', {}, 1, [2]),
    ]
    for (const [what, topic] of Object.entries({ 'at a follower': shared, 'at a stranger': elsewhere })) {
      for (const version of [9, 10, 13])
        await stage.ask(what, produce, version, produceRequest(topic, batch(1)))
      for (const version of [10, 15, 16]) await stage.ask(what, fetch, version, fetchRequest(topic))
      await stage.ask(what, listOffsets, 7, offsetRequest(topic))
    }
  },
}

const racks: Case = {
  name: 'a consumer reads from the follower in its rack',
  brokers: 2,
  async play(stage) {
    const topic = await stage.topic('a', {}, 1, [1, 2])
    await write(stage, topic, batch(2))
    for (const version of [11, 18])
      for (const rackId of ['', 'rack-1', 'rack-2', 'rack-3'])
        await stage.ask(
          `at the leader, from rack "${rackId}"`,
          fetch,
          version,
          fetchRequest(topic, {}, { rackId }),
        )

    stage.broker = 2
    const near = { rackId: 'rack-2', minBytes: 1, maxWaitMs: TIMEOUT_MS }
    await stage.ask('at the follower', fetch, 12, fetchRequest(topic, {}, near))
    await stage.ask(
      'at the follower, in a later epoch',
      fetch,
      12,
      fetchRequest(topic, { currentLeaderEpoch: 1 }, near),
    )
    await stage.ask('at the follower, past the end', fetch, 12, fetchRequest(topic, { fetchOffset: 9 }, near))
    const waiting = await stage.begin(
      'waits at the follower',
      fetch,
      12,
      fetchRequest(topic, { fetchOffset: 2 }, near),
      'consumer',
    )
    stage.broker = 1
    await write(stage, topic, batch(1))
    await waiting()
  },
}

export const FETCH_CASES = [fetches, offsets, epochs, deletions, hints, racks].flat()
