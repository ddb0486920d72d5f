// What the referee cannot compare: several brokers, limits, rights that change, and what only DMQ does.
import assert from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import { OPERATIONS, PATTERN_TYPES, PERMISSIONS, RESOURCE_TYPES } from 'dmq-wire/security/acl'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { Gate } from '../../src/testing/gate.ts'
import { startCluster } from '../../src/testing/index.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import {
  alterClientQuotas,
  createAcls,
  describeShareGroupOffsets,
  findCoordinator,
  GROUP,
  incrementalAlterConfigs,
  OPERATION,
  produce,
  RESOURCE,
  shareGroupDescribe,
} from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, HOUR_MS, produceRequest, record, type Topic } from '../harness/kafka/requests.ts'
import { logIn } from '../harness/kafka/sasl-client.ts'
import { type Place, ShareConsumer, sharedRecords } from '../harness/kafka/share-consumer.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const LONG = { maxWaitMs: 60_000 }
const FROM_THE_START = {
  'share.auto.offset.reset': 'earliest',
  'share.record.lock.duration.ms': `${HOUR_MS}`,
}

async function connect(t: TestContext, port: number): Promise<RawClient> {
  const client = await RawClient.connect(port)
  t.after(() => client.close())
  return client
}

function configure(client: RawClient, groupId: string, config: Readonly<Record<string, string>>) {
  const configs = Object.entries(config).map(([name, value]) => ({
    name,
    value,
    configOperation: OPERATION.set,
  }))
  return client
    .ask(incrementalAlterConfigs, 1, {
      resources: [{ resourceType: RESOURCE.group, resourceName: groupId, configs }],
    })
    .then(({ responses }) => responses[0]!)
}

/** Resolves with the connection to the coordinator, when the member has joined there. */
function join(
  consumer: ShareConsumer,
  topic: string,
  to: (port: number) => Promise<RawClient>,
  any: RawClient,
) {
  return until('the member has joined', async () => {
    const { errorCode, port } = await any.ask(findCoordinator, 3, { key: consumer.groupId, keyType: GROUP })
    if (errorCode !== KAFKA_ERRORS.NONE) return null
    const coordinator = await to(port)
    await consumer.heartbeat(coordinator, [topic])
    return consumer.assigned.length > 0 && coordinator
  })
}

/** Fetches until there are records. Returns their offsets with their delivery counts. */
function take(consumer: ShareConsumer, leader: RawClient, place: Place, maxRecords = 500): Promise<string[]> {
  return until('records', async () => {
    const all = await sharedRecords(await consumer.fetch(leader, [place], [], { maxRecords }))
    return all.length > 0 && all.map(({ offset, deliveryCount }) => `${offset}:${deliveryCount}`)
  })
}

function write(leader: RawClient, topic: Topic, records: Buffer): Promise<unknown> {
  return until('the records are written', async () => {
    const { topics } = await leader.ask(produce, 9, produceRequest(topic, records))
    return topics[0]!.partitions[0]!.errorCode === KAFKA_ERRORS.NONE
  })
}

describe('share groups at two brokers', () => {
  const gate = new Gate()
  let cluster: InnerCluster
  before(async () => {
    cluster = await InnerCluster.start(2, {}, { gate })
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  async function set(body: object): Promise<void> {
    const { status, body: answer } = await cluster.write('PATCH', '/configs', body)
    assert.equal(status, 200, JSON.stringify(answer))
    await cluster.caughtUp()
  }

  /** A topic at broker 1, and a member of a group with the same name. */
  async function scene(t: TestContext, name: string, config: object = {}) {
    const topic = { name, topicId: await createTopic(cluster, name, { assignments: [[1]] }) }
    await set({ group: name, config: { ...FROM_THE_START, ...config } })
    const [leader, other] = [
      await connect(t, cluster.kafkaPorts[0]!),
      await connect(t, cluster.kafkaPorts[1]!),
    ]
    const consumer = new ShareConsumer(name)
    const coordinator = await join(consumer, name, port => connect(t, port), leader)
    return { topic, place: consumer.assigned[0]!, leader, other, coordinator, consumer }
  }

  test('ShareFetch and ShareAcknowledge: another broker names the leader and its address', async t => {
    const { place, other, consumer } = await scene(t, 'hints')
    const fetched = await consumer.fetch(other, [place], [], LONG)
    const acknowledged = await consumer.acknowledge(other, [{ ...place, offset: 0, type: 'accept' }])
    for (const { responses, nodeEndpoints } of [fetched, acknowledged]) {
      const { errorCode, currentLeader } = responses[0]!.partitions[0]!
      assert.deepEqual([errorCode, currentLeader.leaderId], [KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, 1])
      assert.deepEqual(
        nodeEndpoints.map(({ port }) => port),
        [cluster.kafkaPorts[0]],
      )
    }
  })

  for (const [name, config] of Object.entries({
    running: { 'dmq.share.max.running': '2' },
    rate: { 'dmq.share.rate': '1/1d', 'dmq.share.rate.burst': '2' },
  }))
    test(`ShareFetch: the limit "${name}" of a group holds, also within one batch`, async t => {
      const { topic, place, leader, consumer } = await scene(t, name, config)
      await write(leader, topic, batch(['a', 'b', 'c'].map(value => record(value))))
      assert.deepEqual(await take(consumer, leader, place), ['0:1', '1:1'])
      assert.deepEqual(await sharedRecords(await consumer.fetch(leader, [place], [], { maxWaitMs: 0 })), [])
      await consumer.acknowledge(leader, [{ ...place, offset: 0, type: 'accept' }])
      if (name === 'rate') await set({ group: name, config: { 'dmq.share.rate': '' } })
      assert.deepEqual(await take(consumer, leader, place), ['2:1'])
    })

  test('ShareFetch: one unfinished record does not stop those behind it, and the lag counts only that one', async t => {
    const { topic, place, leader, coordinator, consumer } = await scene(t, 'stuck', {
      'share.partition.max.record.locks': 3,
    })
    await write(leader, topic, batch(9))
    assert.deepEqual(await take(consumer, leader, place, 1), ['0:1'])
    for (let offset = 1; offset < 9; offset += 2) {
      assert.deepEqual(await take(consumer, leader, place), [`${offset}:1`, `${offset + 1}:1`])
      await consumer.acknowledge(
        leader,
        [offset, offset + 1].map(one => ({ ...place, offset: one, type: 'accept' })),
      )
    }
    await until('the lag is 1', async () => {
      const { groups } = await coordinator.ask(describeShareGroupOffsets, 1, {
        groups: [{ groupId: 'stuck', topics: null }],
      })
      const { startOffset, lag } = groups[0]!.topics[0]!.partitions[0]!
      return startOffset === 0 && lag === 1
    })
  })

  test('ShareFetch: with order by key, a record waits for the one before it', async t => {
    const { topic, place, leader, consumer } = await scene(t, 'ordered', { 'dmq.share.order': 'key' })
    await write(leader, topic, batch([record('1', 'ada'), record('2', 'ada'), record('3', 'bob')]))
    assert.deepEqual(await take(consumer, leader, place), ['0:1', '2:1'])
    await consumer.acknowledge(leader, [{ ...place, offset: 0, type: 'accept' }])
    assert.deepEqual(await take(consumer, leader, place), ['1:1'])
  })

  test('ShareFetch: a client that hangs up while it waits gets no lock, and uses no attempt', async t => {
    const { topic, place, leader, consumer } = await scene(t, 'hangs-up')
    const gone = await connect(t, cluster.kafkaPorts[0]!)
    const first = new ShareConsumer('hangs-up')
    const seen = gate.seen('ShareFetch').length
    first.fetch(gone, [place], [], LONG).catch(() => {})
    await until('the fetch has arrived', async () => gate.seen('ShareFetch').length > seen)
    gone.close()
    await until('the broker has noticed', async () => !gate.hasMember(first.memberId))

    await write(leader, topic, batch(1))
    assert.deepEqual(await take(consumer, leader, place), ['0:1'])
  })

  test('ShareFetch: records whose locks would end before they are committed are not handed out, and use no attempt', async t => {
    const { topic, place, leader, consumer } = await scene(t, 'slow', {
      'share.record.lock.duration.ms': 1_000,
    })
    const key = { group: 'slow', ...place }
    const { shares: delivery } = cluster.nodes.running.find(
      ({ broker }) => broker.clusterView.brokerId === 1,
    )!.jobs
    const share = await until('the share is loaded', async () => {
      await delivery.share(key, true)
      return delivery.loaded(key)
    })
    await write(leader, topic, batch(1))
    const slow = t.mock.method(share, 'commit', () =>
      until('the lock is over', async () => share.partition.state.jobs.get(0)?.state === 'available'),
    )
    assert.deepEqual(await sharedRecords(await consumer.fetch(leader, [place], [], LONG)), [])
    slow.mock.restore()
    assert.deepEqual(await take(consumer, leader, place), ['0:1'])
  })

  test('ShareFetch: a full broker refuses a further session, until one closes', async t => {
    const { place, other, consumer } = await scene(t, 'full')
    await set({ config: { 'group.share.max.share.sessions': 1 } })
    t.after(() => set({ config: { 'group.share.max.share.sessions': null } }))
    const open = async (who: ShareConsumer) =>
      (await who.fetch(other, [place], [], { maxWaitMs: 0 })).errorCode
    await until(
      'the sessions of other tests have ended',
      async () => (await open(consumer)) === KAFKA_ERRORS.NONE,
    )

    const second = new ShareConsumer('full')
    assert.equal(await open(second), KAFKA_ERRORS.SHARE_SESSION_LIMIT_REACHED)
    await consumer.acknowledge(other, [], true)
    assert.equal(await open(second), KAFKA_ERRORS.NONE)
  })

  test('dead letters: their topic is created if the cluster allows it, and its name has the prefix', async t => {
    const { topic, place, leader, consumer } = await scene(t, 'dies', {
      'errors.deadletterqueue.topic.name': 'failed.dies',
    })
    await write(leader, topic, batch(1))
    await take(consumer, leader, place)
    await consumer.acknowledge(leader, [{ ...place, offset: 0, type: 'reject' }])
    const described = async () => (await cluster.read('/consumer-groups/dies')).body.share.partitions[0]
    const faultIs = (pattern: RegExp) =>
      until(`the fault ${pattern}`, async () => pattern.test(JSON.stringify((await described()).letterFault)))

    await set({ config: { 'errors.deadletterqueue.auto.create.topics.enable': true } })
    await faultIs(/begins with \\"dlq\.\\"/)
    await set({
      config: {
        'errors.deadletterqueue.auto.create.topics.enable': false,
        'errors.deadletterqueue.topic.name.prefix': 'failed.',
      },
    })
    await faultIs(/does not exist/)
    assert.equal((await cluster.read('/topics/failed.dies')).status, 404)

    await set({ config: { 'errors.deadletterqueue.auto.create.topics.enable': true } })
    await until('the letter is written', async () => (await described()).lag === 0)
    assert.match(await cluster.dmq('consume', 'failed.dies', '--json'), /__dlq\.errors\.group/)
  })

  // The last one: its quota holds up every client of these tests.
  test('ShareFetch: counts against consumer_byte_rate', async t => {
    const { topic, leader, consumer } = await scene(t, 'throttled')
    await write(leader, topic, batch([record('x'.repeat(500_000))]))
    const entity = [{ entityType: 'client-id', entityName: 'test' }]
    const ops = [{ key: 'consumer_byte_rate', value: 10_000, remove: false }]
    await leader.ask(alterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
    const { throttleTimeMs } = await until('the record', async () => {
      const answer = await consumer.fetch(leader)
      return (await sharedRecords(answer)).length > 0 && answer
    })
    assert.ok(throttleTimeMs > 0)
  })
})

describe('share groups with rights', () => {
  const acls = [{ operation: 'ALTER_CONFIGS', group: '*' }]
  const users = { worker: { consume: ['*'], groups: ['*'], produce: ['dlq.own'], acls } }
  let cluster: Awaited<ReturnType<typeof startCluster>>
  before(async () => {
    cluster = await startCluster({ topics: { TOPIC: 1, GROUP: 1 }, security: { users } })
  })
  after(() => cluster?.stop())

  async function as(t: TestContext, user: string): Promise<RawClient> {
    const client = await connect(t, Number(cluster.brokers[0]!.split(':')[1]))
    await logIn(client, cluster.sasl(user))
    return client
  }

  for (const name of ['TOPIC', 'GROUP'] as const)
    test(`ShareFetch: a right on the ${name.toLowerCase()} that goes during the wait shows no record, and uses no attempt`, async t => {
      const [admin, client] = [await as(t, 'admin'), await as(t, 'worker')]
      await configure(admin, name, FROM_THE_START)
      const [worker, other] = [new ShareConsumer(name), new ShareConsumer(name)]
      await join(worker, name, async () => client, client)
      const place = worker.assigned[0]!

      const seen = (await cluster.requests('ShareFetch')).length
      const waiting = worker.fetch(client, [place], [], LONG)
      await until('the fetch has arrived', async () => (await cluster.requests('ShareFetch')).length > seen)
      const resource = {
        resourceType: RESOURCE_TYPES[name],
        resourceName: name,
        patternType: PATTERN_TYPES.LITERAL,
      }
      const denial = {
        ...resource,
        principal: 'User:worker',
        host: '*',
        operation: OPERATIONS.READ,
        permissionType: PERMISSIONS.DENY,
      }
      await admin.ask(createAcls, 3, { creations: [denial] })
      await cluster.produce(name, { value: 'secret' })

      const answer = await waiting
      assert.equal(
        answer.errorCode || answer.responses[0]!.partitions[0]!.errorCode,
        KAFKA_ERRORS[`${name}_AUTHORIZATION_FAILED`],
      )
      assert.ok(
        answer.responses.every(({ partitions }) => Buffer.concat(partitions[0]!.records).length === 0),
      )
      assert.deepEqual(await take(other, admin, place), ['0:1'])
    })

  test('advance: a member that is connected stays. One that has hung up is removed, and its locks have ended', async t => {
    await cluster.createTopic('leaps')
    await cluster.produce('leaps', { value: 'job' })
    const [client, gone] = [await as(t, 'admin'), await as(t, 'worker')]
    await configure(client, 'leaps', FROM_THE_START)
    const [stays, leaves] = [new ShareConsumer('leaps'), new ShareConsumer('leaps')]
    await join(leaves, 'leaps', async () => gone, gone)
    await take(leaves, gone, leaves.assigned[0]!)
    gone.close()
    assert.deepEqual(await take(stays, client, leaves.assigned[0]!), ['0:2'])

    await join(stays, 'leaps', async () => client, client)
    await cluster.advance(HOUR_MS)
    const { groups } = await client.ask(shareGroupDescribe, 1, {
      groupIds: ['leaps'],
      includeAuthorizedOperations: false,
    })
    assert.deepEqual(
      groups[0]!.members.map(({ memberId }) => memberId),
      [stays.memberId],
    )
  })

  test('dead letters: to name their topic needs WRITE on it, over both protocols', async t => {
    const client = await as(t, 'worker')
    const { username, password } = cluster.sasl('worker')
    const overRest = async (config: object): Promise<number> => {
      const headers = {
        'content-type': 'application/json',
        authorization: `Basic ${btoa(`${username}:${password}`)}`,
      }
      const body = JSON.stringify({ group: 'g', config })
      return (await fetch(`${cluster.restUrl}/api/v1/metadata/configs`, { method: 'PATCH', headers, body }))
        .status
    }
    for (const [topic, errorCode, status] of [
      ['dlq.other', KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED, 403],
      [' dlq.other ', KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED, 403],
      ['dlq.own', KAFKA_ERRORS.NONE, 200],
      ['', KAFKA_ERRORS.NONE, 200],
    ] as const) {
      const config = { 'errors.deadletterqueue.topic.name': topic }
      assert.deepEqual(
        [(await configure(client, 'g', config)).errorCode, await overRest(config)],
        [errorCode, status],
        topic,
      )
    }
  })
})
