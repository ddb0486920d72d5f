import assert from 'node:assert/strict'
import { test } from 'node:test'
import { markerBatch } from '../../../../src/shared/protocol/kafka/end-marker.ts'
import { TRANSACTIONAL } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import { HostedPartition } from '../../../../src/storage-node/broker/hosted-partition.ts'
import { nextRecord, retentionAt } from '../../../../src/storage-node/broker/positions.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { openRecords } from '../records/store.ts'
import { appendTo } from './brokers.ts'

const PRODUCER = { producerId: 7, producerEpoch: 0 }
const RECORD = { key: null, value: Buffer.from('x') }
const NOW = 1_000
const clock = new FakeClock()

async function leaderOf(...batches: readonly Buffer[]): Promise<HostedPartition> {
  const { image } = new Machine().withBrokers(1).withTopic('t', [[1]])
  const { records } = await openRecords(new MemoryDisk())
  const hosted = new HostedPartition(
    { records, brokerId: 1, clock: clock, expiryClock: clock, truncated() {}, damaged() {} },
    image.partition(0),
    null,
  )
  hosted.follow(image.partition(0), image, true, 0)
  for (const batch of batches) appendTo(hosted, batch)
  await new Promise(resolve => hosted.whenCommitted(hosted.end, resolve))
  return hosted
}

const ageBehind = async (...at: Parameters<typeof nextRecord>) => (await nextRecord(...at))?.ageMs ?? 0

test('a consumer is behind since the first record that it has not read, not since the latest of its batch', async () => {
  const batch = batchWith(
    [100, 200, 900].map(timestamp => ({ ...RECORD, timestamp })),
    { timestamp: 0 },
  )
  const hosted = await leaderOf(batch)
  const expiryClock = await Promise.all([0, 1, 2, 3].map(offset => ageBehind(hosted, offset, NOW)))
  assert.deepEqual(expiryClock, [900, 800, 100, 0])
})

test('a consumer is not behind because of the end of a transaction, or of records that were aborted', async () => {
  const inTransaction = (timestamp: number) =>
    batchWith([RECORD], { timestamp, producer: PRODUCER, attributes: TRANSACTIONAL })
  const end = (isCommitted: boolean) => markerBatch({ ...PRODUCER, isCommitted, coordinatorEpoch: 0 }, 1)
  const aborted = [inTransaction(200), inTransaction(300), end(false)]

  const hosted = await leaderOf(inTransaction(100), end(true), ...aborted)
  assert.deepEqual([await ageBehind(hosted, 0, NOW), await ageBehind(hosted, 1, NOW)], [900, 0])
  const more = await leaderOf(inTransaction(100), end(true), ...aborted, inTransaction(400))
  assert.equal(await ageBehind(more, 1, NOW), 600)
})

test('a timestamp in the future, or none, hides no lag: the leader knows how long it has had the record', async () => {
  const hosted = await leaderOf(...[NOW + 3_600_000, -1].map(timestamp => batchWith([RECORD], { timestamp })))
  const expiryClock = () => Promise.all([0, 1, 2].map(offset => ageBehind(hosted, offset, NOW)))
  assert.deepEqual(await expiryClock(), [1, 1, 0])
  await clock.pass(90_000)
  assert.deepEqual(await expiryClock(), [90_000, 90_000, 0])
})

test('the share of retention.bytes counts the unread part of the bucket too', () => {
  const tierRow = { start: 0, end: 100, bytes: 1_000 }
  const hosted: any = {
    tierRow,
    localStart: 80,
    bytesFrom: (from: number) => 10 * (120 - Math.max(80, from)),
  }
  const usedAt = (offset: number) =>
    retentionAt(hosted, offset, { 'retention.bytes': '2000' }).retentionBytesUsed
  assert.deepEqual([0, 40, 100].map(usedAt), [0.6, 0.4, 0.1])
})
