import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { type Owner, RawTransactions } from './raw-transactions.ts'

const { NONE, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE } = KAFKA_ERRORS

describe('transactions of clients that know `transaction.version` 2', () => {
  let cluster: Cluster
  let client: RawClient
  let raw: RawTransactions
  before(async () => {
    cluster = await startCluster()
    client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    raw = new RawTransactions(client, 2)
  })
  after(async () => {
    client?.close()
    await cluster?.stop()
  })
  beforeEach(() => cluster.reset())

  async function begin(...topics: string[]): Promise<Owner> {
    for (const topic of topics) await cluster.createTopic(topic)
    return raw.begin()
  }

  /** Ends the transaction. Returns the producer id and epoch for the next one. */
  async function end(owner: Owner, isCommitted: boolean): Promise<Owner> {
    const { errorCode, ...next } = await raw.end(owner, isCommitted)
    assert.equal(errorCode, NONE)
    assert.deepEqual(next, { ...owner, producerEpoch: owner.producerEpoch + 1 })
    return next
  }

  test('records and offsets join a transaction when they are written, and each transaction has an epoch', async () => {
    const first = await begin('t')
    await raw.findGroup()
    assert.equal(await raw.write(first, 't', 0), NONE)
    assert.equal(await raw.commitOffset(first, 't'), NONE)
    assert.deepEqual([await raw.lastStableOffset('t'), await raw.committedOffset('t')], [0, null])
    // The next transaction may begin at once: its first request waits until this one has ended everywhere.
    const second = await end(first, true)
    assert.equal(await raw.write(second, 't', 0), NONE)
    assert.equal(await raw.commitOffset(second, 't'), NONE)
    assert.equal(await raw.lastStableOffset('t'), 2)
    await end(second, false)
    while ((await raw.committedOffset('t')) === null);
    assert.equal(await raw.committedOffset('t'), 1)
    while ((await raw.lastStableOffset('t')) < 4);
    assert.equal((await cluster.records('t')).length, 1)
  })

  test('what comes late is fenced, wherever its producer had written before', async () => {
    const first = await begin('t', 'other')
    await raw.findGroup()
    assert.equal(await raw.write(first, 't', 0), NONE)
    const second = await end(first, true)
    assert.equal(await raw.write(second, 't', 0), NONE)
    for (const topic of ['t', 'other'])
      assert.equal(await raw.write(first, topic, 1), INVALID_PRODUCER_EPOCH, topic)
    assert.equal(await raw.commitOffset(first, 't'), INVALID_PRODUCER_EPOCH)
    await end(second, true)
    while ((await raw.lastStableOffset('t')) < 4);
    assert.deepEqual([await raw.lastStableOffset('t'), await raw.lastStableOffset('other')], [4, 0])
  })

  test('an end that comes again is answered the same, and the other one is refused', async () => {
    const owner = await begin('t')
    await raw.write(owner, 't', 0)
    await end(owner, true)
    await end(owner, true)
    assert.equal((await raw.end(owner, false)).errorCode, INVALID_TXN_STATE)
  })

  test('a transaction is aborted in which nothing has arrived yet, and what arrives then is fenced', async () => {
    const owner = await begin('t')
    const next = await end(owner, false)
    assert.equal(await raw.write(owner, 't', 0), INVALID_PRODUCER_EPOCH)
    assert.equal((await raw.end(next, true)).errorCode, INVALID_TXN_STATE)
  })
})
