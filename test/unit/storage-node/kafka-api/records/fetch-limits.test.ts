import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BATCH_HEADER_BYTES } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { answerBytesMax } from '../../../../../src/storage-node/kafka-api/records/fetch.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { appendTo, Brokers, until } from '../../broker/brokers.ts'
import { batchOf } from '../../records/batches.ts'
import { Client } from '../client.ts'

const MIB = 2 ** 20

/** Starts the leader of partitions with one batch each, of these sizes. */
async function leaderWith(...batchBytes: readonly number[]): Promise<Brokers> {
  const brokers = new Brokers(new Machine().withBrokers(1))
  brokers.createTopic('t', batchBytes.length, {}, [1])
  await brokers.start(1)
  for (const [partition, bytes] of batchBytes.entries()) {
    const hosted = brokers.hosted(1, 't', partition)
    appendTo(hosted, batchOf({ payload: Buffer.alloc(bytes - BATCH_HEADER_BYTES) }))
    await until(
      () => 'the records are committed',
      () => hosted.highWatermark === hosted.end,
    )
  }
  return brokers
}

test('a fetch response has at most 16 MiB, unless its first batch is larger', async () => {
  await using brokers = await leaderWith(16 * MIB - 100, 100, 100, 16 * MIB + 1)
  const client = new Client(brokers.broker(1))
  const bytesOf = async (...partitions: number[]) => {
    const positions = partitions.map(partition => ({ partition, partitionMaxBytes: 2 ** 30 }))
    const { topics } = await client.fetch(positions, { maxBytes: 2 ** 30 })
    return topics[0]!.partitions.map(({ records }) => Buffer.concat(records as never).length)
  }
  assert.deepEqual(await bytesOf(0, 1, 2), [16 * MIB - 100, 100, 0])
  assert.deepEqual(await bytesOf(3, 1), [16 * MIB + 1, 0])
})

test('a fetch response is smaller on a node with little memory', () => {
  assert.equal(answerBytesMax({ memory: { memoryBytesMax: 48 * MIB } } as never, 2 ** 30), 8 * MIB)
})

test('a fetch that asks to wait for an hour is answered after a minute', async () => {
  await using brokers = await leaderWith(100)
  const [broker, clock] = [brokers.broker(1), new FakeClock()]
  const onFakeClock = new Proxy(broker, {
    get(target, name) {
      const value = name === 'clock' ? clock : Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
  let isAnswered = false
  void new Client(onFakeClock).fetch([{ fetchOffset: 1 }], { maxWaitMs: 3_600_000 }).then(() => {
    isAnswered = true
  })
  await clock.runAll()
  await clock.pass(59_999)
  assert.equal(isAnswered, false)
  await clock.pass(1)
  await clock.runAll()
  assert.equal(isAnswered, true)
})
