import assert from 'node:assert/strict'
import { cpSync, renameSync } from 'node:fs'
import { after, before, test } from 'node:test'
import type { Kafka } from 'kafkajs'
import {
  GROUPS_TOPIC,
  INTERNAL_PARTITIONS,
  partitionOfId,
} from '../../src/shared/metadata/internal-topics.ts'
import type { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { allRead, member, range, sorted, writeNumbers } from './group-member.ts'

/** One cluster for all tests: each leaves it with all its nodes at work. */
let cluster: Cluster
let kafka: Kafka

before(async () => {
  cluster = await startKafkaCluster(3)
  kafka = await patientClient(cluster)
})
after(() => cluster?.[Symbol.asyncDispose]())

/** Creates a topic with a copy of each partition on all storage nodes. It takes records while at least `minInSync` copies are in sync. */
async function createTopic(topicName: string, numPartitions = 3, minInSync = 2): Promise<void> {
  const config = { 'min.insync.replicas': `${minInSync}` }
  const body = { topicName, numPartitions, replicationFactor: 3, config }
  const answer = await cluster.write('POST', '/topics', body)
  assert.equal(answer.status, 201, JSON.stringify(answer.body))
}

async function writerTo(topic: string): Promise<NumberWriter> {
  const writer = new NumberWriter(kafka, { topic, pauseMs: 5 })
  await writer.start()
  return writer
}

async function partitions(topic: string): Promise<any[]> {
  return (await cluster.read(`/topics/${topic}`)).body.partitions
}

function allInSync(topic: string): Promise<unknown> {
  return until('all replicas are in sync', async () =>
    (await partitions(topic)).every(({ isr }) => isr.length === 3),
  )
}

/** Returns the end of a partition's log on each node, as the node reports it. */
async function ends(topic: string, partition: number): Promise<number[]> {
  const path = `/api/v1/storage/partitions/${topic}/${partition}`
  return Promise.all(cluster.storage.map(async ({ url }) => (await ask('GET', `${url}${path}`)).body.leo))
}

/** Returns every record, by partition, as the leader of each has it. */
async function stored(topic: string): Promise<number[]> {
  const found: number[] = []
  for (const { id, leader } of await partitions(topic)) {
    const node = cluster.storage.find(({ entry }) => entry.id === leader)!
    found.push(...(await readAll(await kafkaPort(cluster, node), topic, id)))
  }
  return sorted(found)
}

test('storage nodes are killed in turn: every acknowledged record is there once, on all of them', async () => {
  await createTopic('in-turn')
  const writer = await writerTo('in-turn')
  for (const node of cluster.storage) {
    await writer.more(50)
    await node.end('SIGKILL')
    await writer.more(50)
    node.start()
    await allInSync('in-turn')
  }
  await writer.stop()
  assert.deepEqual(await stored('in-turn'), writer.acknowledged)
  for (const { id } of await partitions('in-turn'))
    await until(
      `all have the same of partition ${id}`,
      async () => new Set(await ends('in-turn', id)).size === 1,
    )
})

test('all storage nodes are killed at once, and one loses its disk: nothing acknowledged is missing', async () => {
  await createTopic('at-once')
  const writer = await writerTo('at-once')
  await writer.more(100)
  const ended = cluster.storage.map(node => node.end('SIGKILL'))
  await Promise.all(ended)
  const [lost, ...others] = cluster.storage as [NodeProcess, NodeProcess, NodeProcess]
  lost.wipe()
  lost.start()
  for (const node of others) node.start()
  await allInSync('at-once')
  await writer.more(20)
  await writer.stop()
  assert.deepEqual(await stored('at-once'), writer.acknowledged)
})

test('a disk that is put back from a copy proves nothing, though the copy was made while its node ran', async () => {
  await createTopic('put-back')
  const writer = await writerTo('put-back')
  await writer.more(50)
  const node = cluster.storage[0]!
  const copy = `${node.folder}-copy`
  node.pause()
  cpSync(node.folder, copy, { recursive: true })
  node.wake()
  // Returns the number of the next frame in the node's journal. The node reports it only to the controller.
  const frames = async (): Promise<number> => {
    const { url } = await cluster.controller()
    const { body } = await ask('GET', `${url}/api/v1/metadata/brokers/${node.entry.id}`)
    return body.resources.journalFrames
  }
  await writer.more(50)
  // The next heartbeat may have been made before the copy. The one after it was not.
  for (let heartbeat = 0; heartbeat < 2; heartbeat++) {
    const then = await frames()
    await until('the controller hears of more', async () => (await frames()) > then)
  }

  await node.end('SIGKILL')
  node.wipe()
  renameSync(copy, node.folder)
  node.start()
  await until('that is told', () =>
    Promise.resolve(cluster.metadata.some(each => each.logged('broker.lacks-records').length > 0)),
  )
  await allInSync('put-back')
  await writer.stop()
  assert.deepEqual(await stored('put-back'), writer.acknowledged)
})

test('the disk with the newest records is lost: an operator decides, and the replica that has most leads', async () => {
  const [lost, other] = cluster.storage as [NodeProcess, NodeProcess]
  const assignments = [[lost.entry.id, other.entry.id]]
  await cluster.write('POST', '/topics', { topicName: 'newest', assignments })
  const one = async () => (await partitions('newest'))[0]
  await writeNumbers(kafka, 'newest', 0, 20)
  await other.end('SIGKILL')
  await until('one is left in the ISR', async () => (await one()).isr.length === 1)
  await writeNumbers(kafka, 'newest', 20, 5)
  await lost.end('SIGKILL')
  lost.wipe()
  for (const node of [lost, other]) node.start()
  await cluster.ready()
  assert.equal((await one()).leader, null)

  const answer = await cluster.write('POST', '/elections', { type: 'UNCLEAN' })
  assert.equal(answer.body.results[0].leader, other.entry.id)
  await until('both are in sync', async () => (await one()).isr.length === 2)
  assert.deepEqual((await ends('newest', 0)).slice(0, 2), [20, 20])
})

test('with fewer in sync than min.insync.replicas nothing is acknowledged, until they are back', async () => {
  await createTopic('too-few', 1, 3)
  await createTopic('enough')
  const writer = await writerTo('too-few')
  await writer.more(10)
  const [{ leader }] = (await partitions('too-few')) as [{ leader: number }]
  const follower = cluster.storage.find(({ entry }) => entry.id !== leader)!
  await follower.end('SIGKILL')
  await until('it left the ISR', async () => (await partitions('too-few'))[0].isr.length === 2)
  const { length } = writer.acknowledged
  const other = await writerTo('enough')
  await other.more(10)
  await other.stop()
  assert.equal(writer.acknowledged.length, length, 'meanwhile others are acknowledged')
  follower.start()
  await writer.more(10)
  await writer.stop()
  await allInSync('too-few')
  assert.deepEqual(await stored('too-few'), writer.acknowledged)
})

test('the coordinator is killed: the next one knows the group, and what it has committed', async () => {
  await createTopic('read')
  await writeNumbers(kafka, 'read', 0, 50)
  const read: number[] = []
  const consumer = await member(kafka, 'orphaned', 'read', read)
  await allRead(read, 50)
  await consumer.disconnect()
  const next = await member(kafka, 'orphaned', 'read', read)
  const admin = kafka.admin()
  await admin.connect()
  await until(
    'it is in',
    async () => (await admin.describeGroups(['orphaned'])).groups[0]!.state === 'Stable',
  )
  await admin.disconnect()
  const coordinator = await coordinatorOf('orphaned')
  await coordinator.end('SIGKILL')
  await writeNumbers(kafka, 'read', 50, 50)
  await allRead(read, 100)
  coordinator.start()
  await cluster.ready()
  await next.disconnect()
  assert.deepEqual(sorted([...new Set(read)]), range(100))
  const committed = read.filter(value => value < 50)
  assert.equal(committed.length, 50, 'what was committed is read once')
})

async function coordinatorOf(groupId: string): Promise<NodeProcess> {
  const partition = partitionOfId(groupId, INTERNAL_PARTITIONS)
  const { body } = await cluster.read(`/topics/${GROUPS_TOPIC}/partitions/${partition}`)
  return cluster.storage.find(({ entry }) => entry.id === body.leader)!
}
