// FUZZ_SEED=7 FUZZ_ROUNDS=200 npm test -- test/kafka/hostile.cluster.test.ts
// A seed gives the same requests, but for the ids that the nodes give out. Their order across connections differs from run to run.
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, test } from 'node:test'
import { GROUP, TRANSACTION } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { LISTED_APIS, SERVED_APIS } from '../../src/storage-node/kafka-api/kafka-api.ts'
import { Chance } from '../harness/chance.ts'
import type { Cluster } from '../harness/cluster.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { accepted, codesIn, exchange, SILENT, sent } from './hostile/exchange.ts'
import { Fuzzer } from './hostile/fuzzer.ts'
import { BAIT, GREEDY } from './hostile/greedy.ts'

const SEED = Number(process.env.FUZZ_SEED ?? 1)
/** In a round each of six fuzzers sends one request in every version of every API. */
const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 6)

const MIB = 1024 * 1024
const RESIDENT_BYTES_MAX = 768 * MIB
/** The topic that no hostile request names. */
const SPARED = 'spared'
const SPREAD = { numPartitions: 3, replicationFactor: 3 }
/** A process that loads this module logs the most memory that it has had. */
const PEAK_MEMORY = import.meta.resolve('./hostile/peak-memory.ts')
const ALL_VERSIONS = LISTED_APIS.flatMap(api => {
  const { min, max } = api.versions
  return Array.from({ length: max - min + 1 }, (_, i) => ({ api, version: min + i }))
})

describe(`hostile clients, FUZZ_SEED=${SEED}`, () => {
  let cluster: Cluster
  let ports: number[]
  let writer: NumberWriter

  before(async () => {
    cluster = await startKafkaCluster(3, [], 1, { metadata: [], storage: [PEAK_MEMORY] })
    ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
    for (const keyType of [GROUP, TRANSACTION])
      await accepted(ports, sent('FindCoordinator', 1, { key: 'any', keyType }))

    // The fuzzers may change the policy of topics that have none of their own.
    await createTopic(cluster, SPARED, {
      assignments: [[101, 102, 103]],
      config: { 'cleanup.policy': 'delete' },
    })
    await createTopic(cluster, BAIT, {
      assignments: Array(3).fill([101, 102, 103]),
      config: { 'dmq.validate.compressed.batches': 'false' },
    })
    writer = new NumberWriter(await patientClient(cluster), { topic: SPARED, pauseMs: 20 })
    await writer.start()
  })
  afterEach(assertUnharmed)
  after(() => cluster?.[Symbol.asyncDispose]())

  function assertUnharmed(): void {
    for (const node of cluster.all) {
      assert.ok(node.running, `${node.kind} ${node.entry.id} has ended\n${node.output}`)
      assert.deepEqual(node.output.match(/^\{"level":[56]0.*/gm) ?? [], [])
    }

    for (const node of cluster.storage) {
      const { bytes } = node.logged('memory.peak').at(-1)
      assert.ok(bytes < RESIDENT_BYTES_MAX, `storage ${node.entry.id} has had ${bytes / MIB} MiB`)
    }
  }

  async function announce(length: number): Promise<RawClient> {
    const client = await RawClient.connect(ports[0]!)
    client.socket.write(length.toString(16).padStart(8, '0'), 'hex')
    return client
  }

  test('a length that is not possible closes the connection', async () => {
    for (const length of [0, 100 * MIB + 1, 0x7fff_ffff, 0xffff_ffff]) await (await announce(length)).closed()
  })

  test('records are written and read while connections announce requests and send nothing, or half', async () => {
    const node = cluster.storage[0]!
    const silent = await Promise.all(Array.from({ length: 200 }, () => announce(100 * MIB)))
    try {
      await writer.more(5)
      assert.ok((await takenBytes(node)) < MIB)
      silent[0]!.socket.write(Buffer.alloc(99 * MIB))
      await until('all memory is taken', async () => (await takenBytes(node)) >= 96 * MIB)
      await writer.more(5)
      const topics = [{ name: SPARED, partitions: [{ partitionMaxBytes: 1_000 }] }]
      const answer = await exchange(ports[0]!, sent('Fetch', 11, { maxBytes: 1_000, topics }))
      assert.ok(answer.topics[0].partitions[0].records[0].length > 0)
      assert.ok((await takenBytes(node)) <= 196 * MIB)
    } finally {
      for (const client of silent) client.close()
    }

    await until('the memory is given back', async () => (await takenBytes(node)) < MIB)
  })

  for (const [name, attack] of Object.entries(GREEDY))
    test(`one request asks for much: ${name}`, async () => {
      const answer = await attack(ports)
      assert.notEqual(answer, SILENT)
      assert.ok(!codesIn(answer).includes(KAFKA_ERRORS.UNKNOWN_SERVER_ERROR))
    })

  test('fuzzed requests in every version of every API get known errors, or a closed connection', async t => {
    const topicIds = [
      await createTopic(cluster, 'prey', SPREAD),
      await createTopic(cluster, 'compacted', { ...SPREAD, config: { 'cleanup.policy': 'compact' } }),
    ]
    const fuzzers = [...ports, ...ports].map(port => new Fuzzer(port, topicIds))
    const chance = new Chance(SEED)

    for (let round = 0; round < ROUNDS; round++) {
      await Promise.all(fuzzers.map(fuzzer => fuzzAll(fuzzer, chance.fork()))).finally(assertUnharmed)
      assert.deepEqual(
        fuzzers.flatMap(({ faults }) => faults),
        [],
      )
      await writer.more(1)
    }

    // A fuzzer whose requests all fail at the first check would prove nothing.
    const refusing = SERVED_APIS.map(({ name }) => name).filter(
      name => !fuzzers.some(({ served }) => served.has(name)),
    )
    t.diagnostic(`never served without an error: ${refusing.join(', ')}`)
    assert.ok(refusing.length < SERVED_APIS.length / 3)
  })

  test('all replicas are in sync in the end, and every acknowledged record is there', async () => {
    await writer.stop()
    // The fuzzers may have limited their moves to a byte per second.
    await cluster.write('PATCH', '/reassignments/throttle', { moveBytesPerSecond: null })
    await assertWhole()
  })

  test('the nodes start again with all that hostile clients have stored', async () => {
    await Promise.all(cluster.storage.map(node => node.end('SIGKILL')))
    for (const node of cluster.storage) node.start()
    await cluster.ready()

    await assertWhole()
    for (const port of ports)
      for (const name of ['ListGroups', 'ListTransactions']) await accepted([port], sent(name, 0, {}))
  })

  async function assertWhole(): Promise<void> {
    let behind: object[] = []
    const what = (): string => `all replicas are in sync: ${JSON.stringify(behind)}`
    await until(what, async () => {
      const { topics } = await exchange(ports[0]!, sent('Metadata', 1, { topics: null }))
      behind = topics.filter(({ partitions }: any) =>
        partitions.some((one: any) => one.isrNodes.length < one.replicaNodes.length),
      )
      return behind.length === 0
    })

    const end = sent('ListOffsets', 5, { topics: [{ name: SPARED, partitions: [{ timestamp: -1 }] }] })
    const { port } = await accepted(ports, end)
    assert.deepEqual(await readAll(port, SPARED), writer.acknowledged)
  }
})

async function fuzzAll(fuzzer: Fuzzer, chance: Chance): Promise<void> {
  await fuzzer.enrol(chance.fork())
  for (const { api, version } of chance.shuffled(ALL_VERSIONS)) await fuzzer.send(chance.fork(), api, version)
}

/** Returns the memory that requests and answers take, by the node's own count. */
async function takenBytes({ url }: NodeProcess): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text()
  return Number(/^dmq_kafka_memory_bytes\S* (\S+)/m.exec(metrics)![1])
}
