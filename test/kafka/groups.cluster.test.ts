import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { Kafka, logLevel } from 'kafkajs'
import type { GroupView } from '../../src/shared/protocol/rest/group-schemas.ts'
import { documented } from '../api/metrics-page.ts'
import { scrape } from '../harness/exposition-format.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { allRead, member, range, sorted, writeNumbers } from './group-member.ts'

const PARTITIONS = 6

describe('consumer groups', () => {
  let cluster: InnerCluster
  let brokers: string[]
  let kafka: Kafka
  let topics = 0

  before(async () => {
    cluster = await InnerCluster.start(3)
    const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
    brokers = ports.map(port => `localhost:${port}`)
    const retry = { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 }
    kafka = new Kafka({ brokers, retry, logLevel: logLevel.NOTHING })
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  /** Creates a topic with records. Their values are numbers. */
  async function newTopic(): Promise<string> {
    const topicName = `t${topics++}`
    const config = { 'min.insync.replicas': '2' }
    await createTopic(cluster, topicName, { numPartitions: PARTITIONS, replicationFactor: 3, config })
    return topicName
  }

  async function described(groupId: string): Promise<GroupView> {
    return JSON.parse(await cluster.dmq('group', 'describe', groupId, '--json'))
  }

  test('members share out the partitions, and whoever goes on begins where others have stopped', async () => {
    const topic = await newTopic()
    await writeNumbers(kafka, topic, 0, 100)
    const read: number[] = []
    const first = await member(kafka, 'sharing', topic, read)
    await allRead(read, 100)
    const second = await member(kafka, 'sharing', topic, read)
    const admin = kafka.admin()
    await admin.connect()
    await until('both have partitions', async () => {
      const { groups } = await admin.describeGroups(['sharing'])
      return groups[0]!.state === 'Stable' && groups[0]!.members.length === 2
    })
    assert.deepEqual(
      (await admin.listGroups()).groups.filter(({ groupId }) => groupId === 'sharing'),
      [{ groupId: 'sharing', protocolType: 'consumer' }],
    )
    await writeNumbers(kafka, topic, 100, 100)
    await allRead(read, 200)
    const seen = await described('sharing')
    assert.deepEqual([seen.state, seen.members.length, seen.offsets.length], ['Stable', 2, PARTITIONS])
    const owned = seen.members.flatMap(({ assignment }) => assignment.flatMap(({ partitions }) => partitions))
    assert.deepEqual(sorted(owned), range(PARTITIONS))
    await assert.rejects(
      cluster.dmq('group', 'reset-offsets', 'sharing', '--to', 'earliest', '--yes'),
      /has members/,
    )
    await first.disconnect()
    await writeNumbers(kafka, topic, 200, 50)
    await allRead(read, 250)
    await second.disconnect()
    assert.deepEqual(sorted(read), range(250), 'nothing is read twice, for each has committed what it read')

    const [{ partitions }] = (await admin.fetchOffsets({ groupId: 'sharing', topics: [topic] })) as [any]
    assert.equal(
      partitions.reduce((sum: number, { offset }: { offset: string }) => sum + Number(offset), 0),
      250,
    )
    await admin.deleteGroups(['sharing'])
    const rebalances = cluster.nodes.logs.all.filter(line => line.includes('rebalances after generation'))
    for (const cause of ['joined', 'left'])
      assert.match(rebalances.join('\n'), RegExp(`sharing.*member .*kafkajs-.* ${cause}`))
    await assert.rejects(described('sharing'), /there is no consumer group sharing/)
    const [{ partitions: gone }] = (await admin.fetchOffsets({ groupId: 'sharing', topics: [topic] })) as [
      any,
    ]
    assert.ok(gone.every(({ offset }: { offset: string }) => offset === '-1'))
    await admin.disconnect()
  })

  test('operators see how far a group lags behind, and set from where it goes on', async () => {
    const topic = await newTopic()
    await writeNumbers(kafka, topic, 0, 60)
    const read: number[] = []
    const consumer = await member(kafka, 'lagging', topic, read)
    await allRead(read, 60)
    await consumer.disconnect()
    await writeNumbers(kafka, topic, 60, 40)
    const lags = async () => {
      const { offsets } = await described('lagging')
      return offsets.reduce((sum, { lag }) => sum + lag!, 0)
    }
    assert.equal(await lags(), 40)
    assert.equal(await lagInMetrics('lagging', topic), 40)
    const output = await cluster.dmq('group', 'describe', 'lagging')
    assert.match(output, /PARTITION +COMMITTED +END +LAG +BEHIND +MEMBER/)
    const why = await cluster.dmq('explain', 'group', 'lagging')
    assert.match(
      why,
      /^group lagging has no members, and is behind by 40 records \(since .*\n {2}to do: start /,
    )
    const { offsets } = await described('lagging')
    assert.ok(
      offsets.every(({ lag, lagMs }) => lag! > 0 === lagMs! > 0),
      'behind in time where there is something to read',
    )

    const reset = (...options: string[]) => cluster.dmq('group', 'reset-offsets', 'lagging', ...options)
    assert.match(await reset('--to', 'earliest'), /BEFORE +AFTER[\s\S]*nothing was changed/)
    assert.equal(await lags(), 40)
    await reset('--to', 'earliest', '--yes')
    assert.equal(await lags(), 100)
    await reset('--shift', '2', '--yes')
    assert.equal(await lags(), 100 - 2 * PARTITIONS)
    await reset('--to', 'latest', '--shift', '-1', '--yes')
    assert.equal(await lags(), PARTITIONS)
    await reset('--to', '3', '--yes')
    assert.equal(await lags(), 100 - 3 * PARTITIONS)
    await reset('--to', '4', '--topic', `${topic}:0,2`, '--yes')
    assert.equal(await lags(), 100 - 3 * PARTITIONS - 2)
    await assert.rejects(reset('--to', '4', '--topic', `${topic}:99`), /UNKNOWN_PARTITION/)
    const future = new Date(Date.now() + 60_000).toISOString()
    await reset('--to', future, '--topic', topic, '--yes')
    assert.equal(await lags(), 0)
    await assert.rejects(reset('--yes'), /--to or --shift/)
    assert.ok((await cluster.dmq('group', 'list')).includes('lagging'))
    await cluster.dmq('group', 'delete', 'lagging')
    assert.ok(!(await cluster.dmq('group', 'list')).includes('lagging'))
  })

  /** Computes the lag as Kafka's tools do, from the metrics of the storage nodes. */
  async function lagInMetrics(group: string, topic: string): Promise<number> {
    const pages = await Promise.all(cluster.storage.map(scrape))
    const rows = documented('Consumer groups')
    assert.equal(rows.length, 3)

    for (const { name, type, help } of rows) {
      const family = pages
        .map(page => page.get(name))
        .find(one => one !== undefined && one.samples.length > 0)
      assert.deepEqual([name, family?.type, family?.help], [name, type, help])
    }

    const sum = (name: string, labels: object) =>
      pages
        .flatMap(page => page.get(name)?.samples ?? [])
        .filter(sample => Object.entries(labels).every(([key, value]) => sample.labels[key] === value))
        .reduce((all, { value }) => all + value, 0)

    return sum('dmq_partition_end_offset', { topic }) - sum('dmq_group_committed_offset', { group, topic })
  }

  test('a topic that is made anew has not been read, and nobody else writes where groups are kept', async () => {
    const topic = await newTopic()
    const admin = kafka.admin()
    await admin.connect()
    await admin.setOffsets({ groupId: 'again', topic, partitions: [{ partition: 0, offset: '5' }] })
    const offset = async () =>
      (await admin.fetchOffsets({ groupId: 'again', topics: [topic] }))[0]!.partitions[0]!.offset
    assert.equal(await offset(), '5')
    assert.equal((await cluster.write('DELETE', `/topics/${topic}`)).status, 204)
    await createTopic(cluster, topic)
    assert.equal(await offset(), '-1')
    await admin.disconnect()
    await assert.rejects(writeNumbers(kafka, '__consumer_offsets', 0, 1), /invalid topic|not/i)
  })

  test('@platformatic/kafka reads as a group', async () => {
    const topic = await newTopic()
    await writeNumbers(kafka, topic, 0, 30)
    const consumer = new Consumer({
      groupId: 'platformatic',
      clientId: 'test',
      bootstrapBrokers: brokers,
      deserializers: stringDeserializers,
    })
    const stream = await consumer.consume({
      topics: [topic],
      mode: 'earliest',
      autocommit: true,
      maxWaitTime: 200,
    })
    const read: number[] = []
    for await (const { value } of stream) if (read.push(Number(value)) === 30) break
    await consumer.close(true)
    assert.deepEqual(sorted(read), range(30))
  })
})
