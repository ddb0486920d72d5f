import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import { consumerGroupDescribe } from '../../src/shared/protocol/kafka/apis/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { describeProducers } from '../../src/shared/protocol/kafka/apis/describe-producers.ts'
import { startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

const SOURCE = new URL('../../src/testing/index.ts', import.meta.url)
const CALLS = new URL('../../src/testing/calls.ts', import.meta.url)

const GROWN_MIB_MAX = 20

/** Runs code in a process of its own, and returns what it prints. */
async function inProcess(name: string, code: string, ...flags: string[]): Promise<string> {
  const file = join(tmpdir(), `dmq-long-${process.pid}-${name}.mjs`)
  writeFileSync(file, `import { startCluster } from '${SOURCE}'\n${code}`)
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, file])
  return stdout.trim()
}

test('a hundred clusters of eight processes start at once, and no port is taken twice', async () => {
  const code = `
    const starting = Array.from({ length: 13 }, () => startCluster({ topics: { orders: 1 } }))
    const clusters = await Promise.all(starting)
    for (const [i, cluster] of clusters.entries()) await cluster.produce('orders', { value: String(i) })
    const values = await Promise.all(clusters.map(async cluster => (await cluster.records('orders'))[0].value))
    console.log(values.join() === clusters.map((_, i) => i).join(), new Set(clusters.flatMap(one => one.brokers)).size)
    await Promise.all(clusters.map(cluster => cluster.stop()))`
  const all = await Promise.all(Array.from({ length: 8 }, (_, i) => inProcess(`many-${i}`, code)))
  assert.deepEqual(all, Array(8).fill('true 13'))
})

test('a hundred clusters, one after the other, leave no memory behind', async () => {
  const code = `
    import { Calls } from '${CALLS}'
    const usedMiB = () => {
      gc()
      const { heapUsed, arrayBuffers } = process.memoryUsage()
      return (heapUsed + arrayBuffers) / 2 ** 20
    }
    let first = 0
    for (let i = 0; i < 100; i++) {
      const cluster = await Calls.start({ topics: { orders: 1 } })
      await cluster.produce('orders', [{ value: 'x' }])
      await cluster.stop()
      if (i === 0) first = usedMiB()
    }
    // Closed sockets let go of the last clusters a moment later.
    const end = Date.now() + 60_000
    while (usedMiB() - first >= ${GROWN_MIB_MAX} && Date.now() < end) await new Promise(resolve => setTimeout(resolve, 100))
    console.log(usedMiB() - first)
    process.exit()`
  const grownMiB = Number(await inProcess('memory', code, '--expose-gc'))
  assert.ok(grownMiB < GROWN_MIB_MAX, `${grownMiB} MiB`)
})

test('time leaps a hundred times: all that is too old goes at once, and who is there stays', async () => {
  const DAY_MS = 86_400_000
  await using cluster = await startCluster()
  const port = Number(cluster.brokers[0]!.split(':')[1])
  const client = await RawClient.connect(port)
  const admin = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const member = (memberId: string) => ({
    groupId: 'billing',
    memberId,
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: ['orders'],
    subscribedTopicRegex: null,
    serverAssignor: null,
    topicPartitions: [],
  })
  const state = async () => {
    const wanted = { groupIds: ['billing'], includeAuthorizedOperations: false }
    const { groups } = await client.ask(consumerGroupDescribe, 0, wanted)
    const topics = [{ name: 'orders', partitionIndexes: [0] }]
    const producers = (await client.ask(describeProducers, 0, { topics })).topics[0]!.partitions[0]!
    return {
      members: groups[0]!.members.map(({ memberId }) => memberId).sort(),
      producers: producers.activeProducers.length,
      records: (await cluster.records('orders')).length,
    }
  }
  for (let round = 0; round < 100; round++) {
    await cluster.reset()
    await cluster.createTopic('orders', { config: { 'retention.ms': String(DAY_MS) } })
    await writeOnce(cluster.brokers)
    // It resolves when the group has a coordinator.
    await admin.fetchOffsets({ groupId: 'billing' })
    const joined = await client.ask(consumerGroupHeartbeat, 1, member('stays'))
    assert.equal(joined.errorCode, 0)
    await cluster.fail('ConsumerGroupHeartbeat', { drop: 'after' })
    const killed = await RawClient.connect(port)
    killed.send(consumerGroupHeartbeat, 1, member('goes'))
    await killed.closed()

    assert.deepEqual(await state(), { members: ['goes', 'stays'], producers: 1, records: 1 })
    await cluster.advance(3 * DAY_MS)
    assert.deepEqual(await state(), { members: ['stays'], producers: 0, records: 0 }, `round ${round}`)
  }
  client.close()
  await admin.disconnect()
})

async function writeOnce(brokers: string[]): Promise<void> {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  await producer.send({ topic: 'orders', messages: [{ value: 'old' }] })
  await producer.disconnect()
}
