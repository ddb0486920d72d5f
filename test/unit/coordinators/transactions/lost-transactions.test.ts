import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupCoordinator } from '../../../../src/coordinators/groups/group-coordinator.ts'
import { ProducerIds } from '../../../../src/coordinators/producer-ids.ts'
import { LostTransactions } from '../../../../src/coordinators/transactions/lost-transactions.ts'
import { MarkerWriter } from '../../../../src/coordinators/transactions/marker-writer.ts'
import { TransactionCoordinator } from '../../../../src/coordinators/transactions/transaction-coordinator.ts'
import { TRANSACTIONS_TOPIC } from '../../../../src/metadata/internal-topics.ts'
import { TRANSACTIONAL } from '../../../../src/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/protocol/kafka/records.ts'
import { Brokers } from '../../broker/brokers.ts'
import { FakeClock } from '../../consensus/fake-clock.ts'
import { Machine } from '../../metadata/machine.ts'

test('a transaction that no coordinator knows is aborted, and one that is known goes on', async () => {
  await using brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic(TRANSACTIONS_TOPIC, 1, {}, [1])
  brokers.createTopic('t', 1, {}, [1])
  await brokers.start(1)
  const broker = brokers.broker(1)
  const clock = new FakeClock()
  const producerIds = new ProducerIds(async () => ({ first: 8, count: 1 }))
  const coordinator = new TransactionCoordinator({ broker, clock, producerIds, createTopic: async () => {} })
  const shard = await coordinator.shardOf('billing')
  assert.ok(typeof shard !== 'string')
  const owner = await shard.own('billing', { timeoutMs: 60_000, claim: null })
  assert.ok(typeof owner !== 'string')
  assert.equal(await shard.extend('billing', owner, new Map([['t', new Set([0])]])), null)

  const held = brokers.held(1)
  const write = (producer: { producerId: number; producerEpoch: number }) =>
    held.append(
      batchWith([{ key: null, value: Buffer.from('x') }], {
        timestamp: 1,
        producer,
        attributes: TRANSACTIONAL,
      }),
    )
  write({ producerId: 7, producerEpoch: 3 })
  write(owner)

  const markers = new MarkerWriter(broker, {} as GroupCoordinator)
  const abortedIds: number[] = []
  const lost = new LostTransactions({
    broker,
    clock,
    markers,
    aborted: ({ producerId }) => abortedIds.push(producerId),
  })
  await lost.look()
  assert.deepEqual(abortedIds, [], 'a coordinator may just be changing')
  await lost.look()
  assert.deepEqual(abortedIds, [7])
  assert.equal(held.stableEnd, 1, 'up to the transaction that is open')
  assert.ok(held.log.transactions.hasAborted(7, 0))
  lost.stop()
  coordinator.stop()
})
