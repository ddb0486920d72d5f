import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createSecureContext } from 'node:tls'
import { connectionsMax } from '../../src/shared/io/descriptors.ts'
import { fetch, plainFetch } from '../../src/shared/protocol/kafka/apis/fetch.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { batchBytes, isSound } from '../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { logIn } from '../harness/kafka/sasl-client.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'

const CLIENTS = 5_000
/** One client in so many has TLS. The others get their records by sendfile. */
const TLS_EVERY = 8
const OLD_BATCHES = 100
const OLD_BATCH_BYTES = 100_000
/** The storage node is stopped while requests are sent. It must not be fenced for that. */
const PATIENT = ['--session-timeout-ms', '600000']
const { NONE } = KAFKA_ERRORS

async function write(client: RawClient, index: number, value: Buffer): Promise<number> {
  const partitions = [{ index, records: batchWith([{ key: null, value }], { timestamp: Date.now() }) }]
  const request = { transactionalId: null, acks: -1, timeoutMs: 600_000, topics: [{ name: 't', partitions }] }
  const { errorCode, baseOffset } = (await client.ask(produce, 9, request)).topics[0]!.partitions[0]!
  assert.equal(errorCode, NONE)
  return baseOffset
}

async function readOldBatch(client: RawClient, fetchOffset: number): Promise<void> {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 2.5 * OLD_BATCH_BYTES }]
  const request = {
    ...plainFetch,
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 2 ** 30,
    topics: [{ name: 't', partitions }],
  }
  const { errorCode, records } = (await client.ask(fetch, 12, request as never)).topics[0]!.partitions[0]!
  assert.equal(errorCode, NONE)
  assert.ok(isSound(records[0]!.subarray(0, batchBytes(records[0]!))))
}

test('5,000 clients connect, log in, produce and fetch at the same moment, and none is refused or cut off', {
  skip: connectionsMax() < CLIENTS && `needs ulimit -Hn ${4 * CLIENTS}`,
}, async () => {
  await using cluster = await SecureCluster.prepare(1, 1)
  for (const one of cluster.nodes.all) one.ownArgs = [...cluster.argsOf(one), ...PATIENT]
  await cluster.nodes.startAll()
  const node = cluster.nodes.storage[0]!
  const made = await cluster.dmq([
    'user',
    'create',
    'app',
    '--json',
    '--tls-dir',
    cluster.tlsDirOf(cluster.nodes.metadata[0]!),
  ])
  assert.equal(made.code, 0, made.err)
  cluster.admin = { mechanism: 'PLAIN', username: 'app', password: JSON.parse(made.out).secret }
  await cluster.topic('t', 2)
  const writer = await cluster.connect(cluster.admin)
  for (let i = 0; i < OLD_BATCHES; i++) await write(writer, 0, Buffer.alloc(OLD_BATCH_BYTES))
  writer.socket.end()
  await writer.closed()

  /** Takes a step for every client. The node finds all of them at once, however slowly this process begins them. */
  const together = <T>(step: (i: number) => Promise<T>): Promise<T[]> => {
    node.pause()
    const steps = Array.from({ length: CLIENTS }, (_, i) => step(i))
    node.wake()
    return Promise.all(steps)
  }

  const tls = { secureContext: createSecureContext({ ca: cluster.ca }) }
  const clients = await together(async i => {
    const client = await (i % TLS_EVERY === 0
      ? RawClient.connect(cluster.port('SASL_SSL'), tls)
      : RawClient.connect(cluster.port('SASL_PLAINTEXT')))
    assert.equal((await logIn(client, cluster.admin)).errorCode, NONE)
    return client
  })
  const anonymous = { transactionalId: null, transactionTimeoutMs: 0, producerId: -1, producerEpoch: -1 }
  const ids = await together(i => clients[i]!.ask(initProducerId, 4, anonymous as never))
  assert.equal(new Set(ids.map(({ producerId }) => producerId)).size, CLIENTS)
  const offsets = await together(i => write(clients[i]!, 1, Buffer.alloc(1_000)))
  assert.equal(new Set(offsets).size, CLIENTS)
  await together(i => readOldBatch(clients[i]!, i % 10))

  assert.deepEqual(
    node.logged('connection.closed').filter(({ reason }) => reason !== 'idle'),
    [],
  )
  for (const client of clients) client.close()
})
