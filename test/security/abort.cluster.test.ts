import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import * as apis from '../harness/kafka/apis.ts'
import { batch, produceRequest, TIMEOUT_MS } from '../harness/kafka/requests.ts'
import type { User } from '../harness/kafka/sasl-client.ts'
import { SecureCluster } from '../harness/secure-cluster.ts'
import { until } from '../harness/until.ts'

test('WriteTxnMarkers: only who may alter the cluster aborts a transaction, and the audit log names that user', async t => {
  await using cluster = await SecureCluster.start(1, 1)
  await cluster.topic('orders')
  const admin = await cluster.connect(cluster.admin)
  t.after(() => admin.close())
  const transactionalId = 'hangs'
  const { producerId, producerEpoch } = await until('the producer has an id', async () => {
    await admin.ask(apis.findCoordinator, 3, { key: transactionalId, keyType: 1 } as never)
    const request = { transactionalId, transactionTimeoutMs: 15 * TIMEOUT_MS }
    const answer = await admin.ask(apis.initProducerId, 2, request as never)
    return answer.errorCode === 0 && answer
  })
  const producer = { producerId, producerEpoch }
  await admin.ask(apis.addPartitionsToTxn, 3, {
    transactionalId,
    ...producer,
    topics: [{ name: 'orders', partitions: [0] }],
  } as never)
  const records = batch(1, { producer, sequence: 0, isTransactional: true })
  await admin.ask(
    apis.produce,
    9,
    produceRequest({ name: 'orders', topicId: '' }, records, { transactionalId }) as never,
  )

  const topics = [{ name: 'orders', partitionIndexes: [0] }]
  /** Returns the answer to the user, and where the open transaction begins afterwards. */
  async function abortAs(user: User): Promise<number[]> {
    const client = await cluster.connect(user)
    const marker = { ...producer, coordinatorEpoch: 0, transactionResult: false, topics }
    const { markers } = await client
      .ask(apis.writeTxnMarkers, 1, { markers: [marker] } as never)
      .finally(() => client.close())
    const [partition] = (await admin.ask(apis.describeProducers, 0, { topics })).topics[0]!.partitions
    return [
      markers[0]!.topics[0]!.partitions[0]!.errorCode,
      partition!.activeProducers[0]!.currentTxnStartOffset,
    ]
  }

  const application = await cluster.user('shop', { produce: ['orders'], consume: ['orders'] })
  const viewer = await cluster.user('vera', {}, { roles: ['viewer'] })
  for (const user of [application, viewer])
    assert.deepEqual(await abortAs(user), [KAFKA_ERRORS.CLUSTER_AUTHORIZATION_FAILED, 0], user.username)
  const operator = await cluster.user('oscar', {}, { roles: ['operator'] })
  assert.deepEqual(await abortAs(operator), [KAFKA_ERRORS.NONE, -1])

  await until('the audit log has the abort', async () => {
    const { out } = await cluster.dmq(['audit', '--topic', 'orders', '--type', 'change'], cluster.admin)
    return /oscar.*WriteTxnMarkers|WriteTxnMarkers.*oscar/.test(out)
  })
})
