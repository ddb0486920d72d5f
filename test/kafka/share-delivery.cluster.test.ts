// What a share group does with its records, as its consumers see it. No queue takes part.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import type { NewRecord } from '../../src/shared/protocol/kafka/records.ts'
import type { GroupShard } from '../../src/storage-node/coordinators/groups/group-shard.ts'
import { UNFINISHED_MAX } from '../../src/storage-node/shares/share-partition.ts'
import { alterShareGroupOffsets, deleteGroups } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, CODECS, HOUR_MS, record } from '../harness/kafka/requests.ts'
import type { SharedRecord } from '../harness/kafka/share-consumer.ts'
import { until } from '../harness/until.ts'
import { headersOf, sharedScene, valuesOf as storedValuesOf } from '../queues/delivery-scene.ts'
import { RawTransactions } from './raw-transactions.ts'
import { createTopic, Member, TAKES_LETTERS, valuesOf } from './share-group.ts'

const DAY_MS = 24 * HOUR_MS
const ATTEMPTS = 'share.delivery.count.limit'

const backoffOf = (ms: number) => ({
  'share.release.backoff.mode': 'fixed',
  'share.release.backoff.ms': `${ms}`,
})
const deliveriesOf = (all: readonly SharedRecord[]) =>
  all.map(({ offset, deliveryCount }) => `${offset}:${deliveryCount}`)

describe('share consumers and the log', () => {
  const shared = sharedScene(1)

  test('with read_committed only committed records come, and the lag reaches 0', async t => {
    const { scene } = shared
    const config = { 'share.isolation.level': 'read_committed' }
    const member = await Member.ofNewGroup(t, scene, 'ledger', { config })
    const client = await RawClient.connect(scene.cluster.kafkaPorts[0]!)
    t.after(() => client.close())
    const raw = new RawTransactions(client, 2)
    let owner = await raw.begin()
    const write = async (value: string) => {
      const form = { producer: owner, isTransactional: true }
      await until('the transaction takes a record', async () => (await raw.add(owner, 'ledger')) === 0)
      assert.equal((await scene.produce('ledger', batch([record(value)], form), 'raw')).errorCode, 0)
    }
    for (const value of ['one', 'aborted', 'two']) {
      await write(value)
      owner = await raw.end(owner, value !== 'aborted')
    }
    await write('open')
    await scene.send('ledger', ['behind'])
    assert.deepEqual([await member.run(2), await member.fetch()], [['one', 'two'], []])

    await raw.end(owner, false)
    assert.deepEqual([await member.run(1), await member.fetch()], [['behind'], []])
    await member.reachesLag(0)
  })

  test('records that are deleted or compacted while they wait hold up nothing', async t => {
    const { scene } = shared
    const topicConfig = {
      'cleanup.policy': 'compact,delete',
      'segment.ms': '1000',
      'min.cleanable.dirty.ratio': '0',
    }
    const member = await Member.ofNewGroup(t, scene, 'thin', { topicConfig })
    await scene.send(
      'thin',
      ['a', 'b', 'c', 'b', 'd'].map((key, i) => ({ key, value: `${key}${i}` })),
    )
    await member.acknowledge('release', await member.take(2))
    await scene.atStorage('DELETE', '/records/thin?before=1')
    await until('the log is compacted', async () => {
      await scene.advance(20_000)
      return (await scene.records('thin')).length === 3
    })
    // The leader may still have the batch that it has read.
    await scene.bounce(1, ['thin'])
    const values: unknown[] = []
    // Kafka's protocol may hand out the offset of a compacted record as a gap.
    while (values.length < 3) values.push(...(await member.run(1)).filter(value => value !== undefined))
    assert.deepEqual(values, ['c2', 'b3', 'd4'])
    await member.reachesLag(0)
  })

  test('records that are deleted unfinished are counted, before a fetch finds that out and after', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'lost')
    await scene.send('lost', ['a', 'b', 'c'])
    await member.acknowledge('release', await member.take(1))
    await scene.atStorage('DELETE', '/records/lost?before=latest')
    for (const _ of ['before', 'after']) {
      assert.partialDeepStrictEqual(await member.partition(), { lag: 0, deleted: 3 })
      assert.deepEqual(await member.fetch(), [])
    }
  })

  test('a partition whose write waits behind a stuck one hands out nothing either', async t => {
    const { scene } = shared
    const first = await Member.ofNewGroup(t, scene, 'lined')
    await createTopic(scene, 'behind')
    const members = { lined: first, behind: await Member.join(t, scene, 'lined', 'behind') }
    const taken = new Map<Member, SharedRecord[]>()
    for (const [topic, member] of Object.entries(members)) {
      await scene.send(topic, ['v'])
      taken.set(member, await member.take(1))
    }
    const { image, running } = scene.cluster.nodes
    const { coordinators, jobs } = running[0]!
    const { shares } = (await coordinators.groups.shardOf('lined')) as GroupShard
    const stuck = t.mock.method(shares, 'write', (_: unknown, done: any) => done('COORDINATOR_NOT_AVAILABLE'))
    const acceptances = []
    for (const [topic, member] of Object.entries(members)) {
      acceptances.push(member.tryTo('accept', taken.get(member)!))
      const share = jobs.shares.loaded({ group: 'lined', topicId: image.topic(topic)!.id, partition: 0 })!
      await until(`${topic} is stalled`, async () => !share.isDelivering)
    }
    stuck.mock.restore()
    await Promise.all(acceptances)
    for (const member of taken.keys()) await member.reachesLag(0)
  })

  test('retention can wait for unfinished records, however long the consumers are away, until the group is deleted', async t => {
    const { scene } = shared
    const topicConfig = {
      'retention.ms': `${HOUR_MS}`,
      'segment.bytes': '14',
      'dmq.retention.wait.for': 'kept',
    }
    const member = await Member.ofNewGroup(t, scene, 'kept', { topicConfig })
    for (const value of ['done', 'waits', 'done too', 'new']) await scene.send('kept', [value])
    const [done, waits, doneToo] = await member.take(3)
    await member.acknowledge('accept', [done!, doneToo!])
    await member.acknowledge('release', [waits!])
    const leapUntil = (count: number) =>
      until(`${count} records are left`, async () => {
        await scene.advance(30 * DAY_MS)
        return (await scene.records('kept')).length <= count
      })
    await leapUntil(3)
    await scene.advance(30 * DAY_MS)
    assert.deepEqual(valuesOf(await member.take(2)), ['waits', 'new'])
    await member.leave()
    const { results } = await (await member.coordinator()).ask(deleteGroups, 2, { groupsNames: ['kept'] })
    assert.equal(results[0]!.errorCode, KAFKA_ERRORS.NONE)
    await leapUntil(0)
  })

  test('retention of a copy waits for a group that has not come yet', async () => {
    const { scene } = shared
    for (const name of ['copied', 'not-copied']) {
      await createTopic(scene, name, { 'retention.ms': `${HOUR_MS}`, 'dmq.retention.wait.for': 'coming' })
      await scene.send(name, ['record'])
    }
    await scene.known(scene.write('PATCH', '/topics/copied', { config: { 'dmq.copy.of': 'elsewhere' } }))
    await until('retention has run', async () => {
      await scene.advance(30 * DAY_MS)
      return (await scene.records('not-copied')).length === 0
    })
    await scene.advance(30 * DAY_MS)
    assert.deepEqual(storedValuesOf(await scene.records('copied')), ['record'])
  })

  test('a topic that is deleted and created again has new records at the old offsets', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'again')
    await scene.send('again', ['old', 'older'])
    const [done, held] = await member.take(2)
    await member.acknowledge('accept', [done!])
    await scene.write('DELETE', '/topics/again')
    await createTopic(scene, 'again')
    await scene.send('again', ['new', 'newer'])
    assert.equal(await member.tryTo('accept', [held!]), KAFKA_ERRORS.UNKNOWN_TOPIC_ID)
    assert.deepEqual(await (await Member.join(t, scene, 'again')).run(2), ['new', 'newer'])
  })

  test('a leader that misses a reset hears of it later, though it has nothing to write', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'missed')
    await scene.send('missed', ['twice'])
    await member.run(1)
    await member.leave()
    const { shareStore } = scene.cluster.nodes.running[0]!.coordinators.groups
    const lost = t.mock.method(shareStore, 'replaced', async () => {})
    const topics = [{ topicName: 'missed', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
    const reset = await (await member.coordinator()).ask(alterShareGroupOffsets, 0, {
      groupId: 'missed',
      topics,
    })
    assert.deepEqual([reset.errorCode, lost.mock.callCount() > 0], [KAFKA_ERRORS.NONE, true])
    lost.mock.restore()
    assert.deepEqual(await member.run(1), ['twice'])
  })
})

describe('the configs of a share group', () => {
  const shared = sharedScene(1)

  test('under order by key, a record in a backoff holds up its own key only', async t => {
    const { scene } = shared
    const config = { 'dmq.share.order': 'key', ...backoffOf(HOUR_MS / 2) }
    const member = await Member.ofNewGroup(t, scene, 'ordered', { config })
    await scene.send(
      'ordered',
      ['ada', 'ada', 'bob', 'bob'].map((key, i) => ({ key, value: `${key}${i}` })),
    )
    const [ada, bob] = await member.take(2)
    await member.acknowledge('release', [ada!])
    await member.acknowledge('accept', [bob!])
    assert.deepEqual([await member.run(1), await member.fetch()], [['bob3'], []])
    await scene.advance(HOUR_MS)
    const again = await member.take(1)
    assert.deepEqual([valuesOf(again), await member.fetch()], [['ada0'], []])
    await member.acknowledge('accept', again)
    assert.deepEqual(await member.run(1), ['ada1'])
  })

  test('records are counted by state, before any fetch and after', async t => {
    const { scene } = shared
    const config = { 'dmq.share.order': 'key', ...backoffOf(HOUR_MS) }
    const member = await Member.ofNewGroup(t, scene, 'states', { config })
    await scene.send(
      'states',
      [...'aabcd'].map(key => ({ key, value: key })),
    )
    assert.partialDeepStrictEqual(await member.partition(), { available: 5, running: 0, blocked: 0, lag: 5 })

    const [, second, third] = await member.take(3)
    await member.acknowledge('release', [second!])
    await member.acknowledge('accept', [third!])
    assert.partialDeepStrictEqual(await member.partition(), {
      available: 1,
      running: 1,
      waiting: 1,
      blocked: 1,
      lag: 4,
    })
  })

  test('the configs of all brokers are the defaults', async t => {
    const { scene } = shared
    const setDefault = (limit: number | null) =>
      scene.known(scene.write('PATCH', '/configs', { config: { [`group.${ATTEMPTS}`]: limit } }))
    await setDefault(2)
    t.after(() => setDefault(null))
    for (const [name, config, attempts] of [
      ['usual', {}, '2'],
      ['own', { [ATTEMPTS]: '3' }, '3'],
    ] as const) {
      const member = await Member.ofNewGroup(t, scene, name, { config })
      await scene.send(name, ['v'])
      for (let i = 0; i < Number(attempts); i++) await member.acknowledge('release', await member.take(1))
      const [letter] = await scene.arrived(`dlq.${name}`, 1)
      assert.equal(headersOf(letter!)['__dlq.errors.delivery.count'], attempts)
    }
  })

  test('a paused group takes acknowledgements, and hands out nothing until it is resumed', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'paused')
    await scene.send('paused', ['a', 'b'])
    const running = await member.take(1)
    await scene.configure('paused', { 'dmq.share.paused': 'true' })
    assert.deepEqual(await member.fetch(), [])
    await member.acknowledge('accept', running)
    await scene.configure('paused', { 'dmq.share.paused': 'false' })
    assert.deepEqual(await member.run(1), ['b'])
  })

  test('a dead letter has its record, its origin and the time of the death', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'fails', { config: { [ATTEMPTS]: '2' } })
    await scene.send('fails', [{ key: 'k', value: 'v', headers: [{ name: 'trace', value: 't' }] }])
    const first = await member.take(1)
    await member.acknowledge('release', first)
    await scene.advance(6 * DAY_MS)
    await member.acknowledge('release', await member.take(1))

    const [letter] = await scene.arrived('dlq.fails', 1)
    const headers = headersOf(letter!)
    assert.deepEqual([letter!.key, letter!.value, headers.trace], ['k', 'v', 't'])
    assert.deepEqual(
      ['topic', 'partition', 'offset', 'group', 'delivery.count'].map(
        name => headers[`__dlq.errors.${name}`],
      ),
      ['fails', '0', '0', 'fails', '2'],
    )
    assert(letter!.timestamp >= first[0]!.record!.timestamp + 6 * DAY_MS)
    await member.reachesLag(0)
  })

  test('without its topic for dead letters a record stays dead and others flow; then the dead letter arrives', async t => {
    const { scene } = shared
    const config = { 'errors.deadletterqueue.topic.name': 'dlq.later' }
    const member = await Member.ofNewGroup(t, scene, 'homeless', { config })
    await scene.send('homeless', ['bad', 'good'])
    await member.acknowledge('reject', await member.take(1))
    await scene.advance(HOUR_MS)
    assert.deepEqual([await member.run(1), await member.fetch()], [['good'], []])
    await member.reachesLag(1)

    await createTopic(scene, 'dlq.later', TAKES_LETTERS)
    assert.deepEqual(storedValuesOf(await scene.arrived('dlq.later', 1)), ['bad'])
    await member.reachesLag(0)
  })

  test('the largest record gets a dead letter without its value, which says so', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'huge')
    await scene.send('huge', [{ key: 'large', value: 'x'.repeat(1_048_400) }])
    await member.acknowledge('reject', await member.take(1))
    const [letter] = await scene.arrived('dlq.huge', 1)
    assert.deepEqual([letter!.key, letter!.value], ['large', null])
    assert.match(`${headersOf(letter!)['dmq-dlq-omitted']}`, /value of 1048400 bytes/)
  })

  test('so does a record that unpacks beyond all limits', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'packed')
    const packed = batch([{ key: null, value: Buffer.alloc(40 * 2 ** 20) }], { codec: CODECS.zstd })
    assert.equal((await scene.produce('packed', packed)).errorCode, 0)
    await member.acknowledge('reject', [await member.takeUnopened()])
    const [letter] = await scene.arrived('dlq.packed', 1)
    assert.equal(letter!.value, null)
    assert.match(`${headersOf(letter!)['dmq-dlq-omitted']}`, /cannot be decompressed within 32 MiB/)
  })

  test('the records of the topic for dead letters get none themselves', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'loop')
    await scene.send('loop', ['once'])
    await member.acknowledge('reject', await member.take(1))
    const reader = await Member.join(t, scene, 'loop', 'dlq.loop')
    await reader.acknowledge('reject', await reader.take(1))
    await reader.reachesLag(0)
    assert.equal((await scene.records('dlq.loop')).length, 1)
  })
})

describe('share groups at their limits', () => {
  const shared = sharedScene(1)
  const BATCH = 10_000

  async function fill(topic: string, count: number, one: NewRecord): Promise<void> {
    for (let first = 0; first < count; first += BATCH)
      assert.equal((await shared.scene.produce(topic, batch(Array(BATCH).fill(one)))).errorCode, 0)
  }

  /** Resolves with the first and the last offset. */
  async function finish(member: Member, type: 'accept' | 'release', count: number): Promise<number[]> {
    let [lowest, highest] = [Number.POSITIVE_INFINITY, -1]
    for (let left = count; left > 0; left -= 1_500) {
      const records = await member.take(Math.min(left, 1_500))
      await member.acknowledge(type, records)
      lowest = Math.min(lowest, records[0]!.offset)
      highest = Math.max(highest, records.at(-1)!.offset)
    }
    return [lowest, highest]
  }

  test('200,000 records pass 50,000 in a backoff, and none of them returns after a restart', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'busy', { config: backoffOf(2 * HOUR_MS) })
    await fill('busy', 250_000, { key: null, value: Buffer.from('v') })
    assert.deepEqual(await finish(member, 'release', 50_000), [0, 49_999])
    assert.deepEqual(await finish(member, 'accept', 200_000), [50_000, 249_999])

    await scene.bounce(1, ['busy'])
    assert.deepEqual(await member.fetch(), [])
    await scene.advance(3 * HOUR_MS)
    assert.deepEqual(await finish(member, 'accept', 50_000), [0, 49_999])
    await member.reachesLag(0)
  })

  test('a key with more records than may be unfinished fills its partition, and everything goes on once it moves', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'hot', { config: { 'dmq.share.order': 'key' } })
    const count = UNFINISHED_MAX + BATCH
    await fill('hot', count, { key: Buffer.from('whale'), value: Buffer.from('v') })
    await scene.send('hot', [{ key: 'minnow', value: 'last' }])
    const head = await member.take(1)
    await until('the partition is full', async () => {
      assert.deepEqual(await member.fetch(), [])
      return (await member.partition()).unfinished === UNFINISHED_MAX
    })
    assert.equal((await member.partition()).blocked, UNFINISHED_MAX - 1)

    await member.acknowledge('accept', head)
    assert.deepEqual(await finish(member, 'accept', 1), [1, 1])
    await scene.configure('hot', { 'dmq.share.order': 'none' })
    assert.deepEqual(await finish(member, 'accept', count - 2), [2, count - 1])
    assert.deepEqual(await member.run(1), ['last'])
  })
})

describe('share groups while nodes fail', () => {
  const shared = sharedScene(3)

  test('backoffs and holes outlive a rolling restart, and nothing that was accepted comes again', async t => {
    const { scene } = shared
    const member = await Member.ofNewGroup(t, scene, 'long', { config: backoffOf(HOUR_MS) })
    await scene.produce('long', batch(6))
    const taken = await member.take(5)
    await member.acknowledge(
      'accept',
      [0, 2, 4].map(offset => taken[offset]!),
    )
    await member.acknowledge('release', [taken[3]!])

    for (const id of [1, 2, 3]) await scene.bounce(id, ['long'])
    assert.deepEqual([await member.run(2), await member.fetch()], [['v1', 'v5'], []])
    await scene.advance(2 * HOUR_MS)
    assert.deepEqual(deliveriesOf(await member.take(1)), ['3:2'])
  })

  test('a new leader writes the dead letters that are due though no consumer asks', async t => {
    const { scene } = shared
    const config = { 'errors.deadletterqueue.topic.name': 'dlq.later' }
    const member = await Member.ofNewGroup(t, scene, 'alone', { config })
    await scene.send('alone', ['forgotten'])
    await member.acknowledge('reject', await member.take(1))
    await scene.bounce(await scene.leaderOf('alone'), ['alone'])
    await createTopic(scene, 'dlq.later', TAKES_LETTERS)
    assert.deepEqual(storedValuesOf(await scene.arrived('dlq.later', 1)), ['forgotten'])
  })

  test('after an unclean election the new records at old offsets are delivered', async t => {
    const { scene } = shared
    const { nodes } = scene.cluster
    const topicConfig = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    const member = await Member.ofNewGroup(t, scene, 'lossy', { topicConfig, assignment: [2, 3] })
    await scene.send('lossy', ['kept'])
    await scene.cluster.kill(3)
    await until(
      'the follower is out',
      async () => nodes.image.partition(nodes.image.topic('lossy')!.rows[0]!).isr === 1,
    )
    await scene.send('lossy', ['lost', 'lost too'])
    await member.acknowledge('accept', (await member.take(3)).slice(0, 2))

    await scene.cluster.kill(2)
    await nodes.start(3)
    await until('the short log leads', async () => nodes.leaderOf('lossy', 0)?.brokerId === 3)
    await nodes.start(2)
    await scene.produce('lossy', batch([record('new'), record('newer')]))
    assert.deepEqual(await member.run(2), ['new', 'newer'])
  })
})
