import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSACTIONS_TOPIC } from '../../../../../src/shared/metadata/internal-topics.ts'
import { startCoordinators } from '../../../../../src/storage-node/coordinators/coordinators.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../../broker/brokers.ts'
import { inTransaction, lostMarker, visibleKeys } from '../../records/transactional.ts'

/** One broker with its coordinators. The producer `billing` has a transaction under way. */
async function started() {
  const brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic(TRANSACTIONS_TOPIC, 1, {}, [1])
  brokers.createTopic('t', 1, {}, [1])
  await brokers.start(1)

  const told: number[] = []
  const coordinators = startCoordinators(
    { groupDelayMs: 0, groupHeartbeatMs: 5_000 },
    {
      broker: brokers.broker(1),
      clock: new FakeClock(),
      uuid: () => '',
      allocateProducerIds: async () => ({ first: 8, count: 1 }),
      createTopic: async () => {},
      transactionLost: ({ producerId }) => told.push(producerId),
    },
  )
  const shard = await coordinators.transactions.shardOf('billing')
  assert.ok(typeof shard !== 'string')
  const owner = await shard.own('billing', { timeoutMs: 60_000, claim: null })
  assert.ok(typeof owner !== 'string')
  assert.equal(await shard.extend('billing', owner, new Map([['t', new Set([0])]])), null)

  const stop = async () => {
    coordinators.stop()
    await brokers[Symbol.asyncDispose]()
  }
  return {
    hosted: brokers.hosted(1),
    lost: coordinators.lostTransactions,
    shard,
    owner,
    told,
    [Symbol.asyncDispose]: stop,
  }
}

for (const isCommitted of [true, false])
  test(`lost transactions: one that no coordinator knows waits for an operator's ${isCommitted ? 'commit' : 'abort'}`, async () => {
    await using node = await started()
    const { hosted, lost, owner, told } = node
    appendTo(hosted, inTransaction('unknown', 0))
    appendTo(hosted, inTransaction('under way', 0, owner))

    await lost.runDueWork()
    assert.deepEqual([told, lost.all], [[], []], 'the transaction may just have ended')
    for (let i = 0; i < 3; i++) await lost.runDueWork()
    assert.deepEqual(told, [7])
    assert.deepEqual(lost.all, [{ topic: 't', partition: 0, producerId: 7, producerEpoch: 0, first: 0 }])
    assert.equal(hosted.end, 2, 'no marker is written on a guess')

    assert.ok(await lost.decide(lost.all[0]!, isCommitted))
    assert.equal(hosted.lastStableOffset, 1, 'up to the transaction that is under way')
    assert.deepEqual(await visibleKeys(hosted.log), isCommitted ? ['unknown'] : [])
    assert.deepEqual(lost.all, [])
  })

test('lost transactions: the coordinator gives the outcome if the producer has an epoch for each transaction', async () => {
  await using node = await started()
  const { hosted, lost, shard, owner, told } = node
  appendTo(hosted, inTransaction('account', 0, owner))
  hosted.log.replicate(await lostMarker(1, hosted.replica.epoch))
  await shard.endWithEpoch('billing', owner, true)
  await until(
    () => 'the marker is committed',
    () => hosted.highWatermark === 3,
  )
  assert.equal(lost.all.length, 1)

  while (lost.all.length > 0) {
    await lost.runDueWork()
    await new Promise(resolve => setImmediate(resolve))
  }
  assert.deepEqual([await visibleKeys(hosted.log), told], [['account'], []])
})
