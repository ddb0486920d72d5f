import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { findCoordinator } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { Cluster } from '../harness/cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic } from '../harness/kafka-cluster.ts'
import { freePorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'

const ALL_TOPICS = { topics: null, allowAutoTopicCreation: false, includeClusterAuthorizedOperations: false }

test('a client hears the addresses of the listener that it asks', async () => {
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 2 })
  const [inside, outside, only] = await freePorts(3)
  const [one, two] = cluster.storage
  one!.ownArgs = [
    ...['--listeners', `INSIDE://localhost:${inside},OUTSIDE://localhost:${outside}`],
    ...['--advertised-listeners', 'OUTSIDE://kafka.example.org:443'],
  ]
  two!.ownArgs = ['--listeners', `INSIDE://localhost:${only}`]
  await cluster.startAll()
  await createTopic(cluster, 'orders', { assignments: [[101], [102]] })

  const client = await RawClient.connect(inside!)
  const { brokers, topics } = await client.ask(metadata, 12, ALL_TOPICS as never)
  assert.deepEqual(
    brokers.map(({ nodeId, host, port }) => [nodeId, host, port]),
    [
      [101, 'localhost', inside],
      [102, 'localhost', only],
    ],
  )
  assert.deepEqual(
    topics[0]!.partitions.map(({ errorCode, leaderId }) => [errorCode, leaderId]),
    [
      [0, 101],
      [0, 102],
    ],
  )
  const away = await RawClient.connect(outside!)
  const seen = await away.ask(metadata, 12, ALL_TOPICS as never)
  assert.deepEqual(
    seen.brokers.map(({ nodeId, host, port }) => [nodeId, host, port]),
    [[101, 'kafka.example.org', 443]],
  )
  // Clients of this listener cannot reach broker 102: 72 is LISTENER_NOT_FOUND.
  assert.deepEqual(
    seen.topics[0]!.partitions.map(({ errorCode, leaderId }) => [errorCode, leaderId]),
    [
      [0, 101],
      [72, -1],
    ],
  )
  const request = { key: 'billing', keyType: 0, coordinatorKeys: ['billing'] }
  const found = await until('the group has a coordinator', async () => {
    const { coordinators } = await client.ask(findCoordinator, 4, request)
    return coordinators[0]!.errorCode === 0 && coordinators[0]
  })
  assert.ok([inside, only].includes(found.port))
  client.socket.destroy()
  away.socket.destroy()
})

const PRODUCE_AND_READ = `
const { Kafka, logLevel } = require('kafkajs')
const kafka = new Kafka({ brokers: [process.argv[1]], logLevel: logLevel.ERROR })
const [producer, admin] = [kafka.producer(), kafka.admin()]
const work = async () => {
  await Promise.all([producer.connect(), admin.connect()])
  await producer.send({ topic: 'orders', messages: [{ value: 'from afar' }] })
  console.log((await admin.fetchTopicOffsets('orders'))[0].high)
  await Promise.all([producer.disconnect(), admin.disconnect()])
}
work()`

const NAME = `dmq${process.pid}`
const HERE = '10.231.0.1'
const ip = (...args: string[]): boolean => spawnSync('ip', args).status === 0

/** Makes a network of its own, with a cable to this one. Returns false if the system does not allow it. */
function makeNetwork(): boolean {
  const [end, far] = [`${NAME}a`, `${NAME}b`]
  const inside = ['netns', 'exec', NAME, 'ip']
  return (
    ip('netns', 'add', NAME) &&
    ip('link', 'add', end, 'type', 'veth', 'peer', 'name', far) &&
    ip('link', 'set', far, 'netns', NAME) &&
    ip('addr', 'add', `${HERE}/30`, 'dev', end) &&
    ip('link', 'set', end, 'up') &&
    ip(...inside, 'addr', 'add', '10.231.0.2/30', 'dev', far) &&
    ip(...inside, 'link', 'set', far, 'up')
  )
}

test('a client in another network writes and reads', async t => {
  t.after(() => ip('netns', 'del', NAME))
  if (!makeNetwork()) return t.skip('this system lets nobody make networks')
  await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  const [port] = await freePorts(1)
  const [node] = cluster.storage
  node!.ownArgs = [
    ...['--listeners', `KAFKA://0.0.0.0:${port}`, '--advertised-listeners', `KAFKA://${HERE}:${port}`],
    '--insecure',
  ]
  await cluster.startAll()
  await createTopic(cluster, 'orders')
  const script = ['-e', PRODUCE_AND_READ, `${HERE}:${port}`]
  const { stdout } = await promisify(execFile)('ip', ['netns', 'exec', NAME, process.execPath, ...script])
  assert.equal(stdout.trim(), '1')
  assert.match(node!.output, /anybody who reaches listener KAFKA at 0\.0\.0\.0/)
})
