import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LATEST } from '../../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { appendTo, Brokers, until } from '../broker/brokers.ts'
import { producedBatch } from '../records/batches.ts'
import { Client } from './client.ts'

const { NONE, OFFSET_NOT_AVAILABLE, LEADER_NOT_AVAILABLE } = KAFKA_ERRORS

test('a new leader names no end, and calls no time too late, before it knows what consumers were shown', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  await brokers.start(1)
  for (const timestamp of [1, 2, 3]) appendTo(brokers.hosted(1), producedBatch({ timestamp }))
  await until(
    () => 'the records are synced',
    () => brokers.hosted(1).durableEnd === 3,
  )
  await brokers.start(1)
  const client = new Client(brokers.broker(1))
  for (const time of [LATEST, 2]) {
    assert.deepEqual(await client.offsetAt(time), [OFFSET_NOT_AVAILABLE, -1])
    assert.deepEqual(await client.offsetAt(time, 4), [LEADER_NOT_AVAILABLE, -1])
  }
  await brokers.start(2)
  await until(
    () => 'all is known to be committed',
    () => brokers.hosted(1).highWatermark === 3,
  )
  assert.deepEqual(await client.offsetAt(LATEST), [NONE, 3])
  assert.deepEqual(await client.offsetAt(2), [NONE, 1])
  assert.deepEqual(await client.offsetAt(4), [NONE, -1])
})
