import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Turn } from '../../../../../src/shared/protocol/kafka/batch-content.ts'
import { headerOf } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordBytes, sealedBatch } from '../../../../../src/shared/protocol/kafka/records.ts'
import { limitsOf } from '../../../../../src/storage-node/kafka-api/records/batch-faults.ts'
import { newestOfPlainBatch } from '../../../../../src/storage-node/kafka-api/records/plain-batch.ts'
import { RecordCheck } from '../../../../../src/storage-node/kafka-api/records/record-faults.ts'
import { Chance } from '../../../../harness/chance.ts'

const NOW = 1_700_000_000_000
const LIMITS = [
  {},
  { 'cleanup.policy': 'compact' },
  { 'message.timestamp.before.max.ms': '1000', 'message.timestamp.after.max.ms': '1000' },
].map(config => ({ ...limitsOf(config), version: 9, now: NOW, isInTransaction: false }))

function randomBatch(chance: Chance): Buffer {
  const bytes = () =>
    chance.happens(0.1) ? null : Buffer.alloc(chance.pick([0, 1, 3, 70]), chance.pick([0, 1, 2, 0x80]))
  const rarely = (usual: number, ...others: number[]) => (chance.happens(0.03) ? chance.pick(others) : usual)
  const records = Array.from({ length: chance.between(1, 4) }, (_, i) => {
    const headers = Array.from({ length: chance.pick([0, 0, 1, 2]) }, () => ({
      name: chance.pick(['', 'h']),
      value: bytes(),
    }))
    const delta = rarely(chance.between(-50, 50), -1_001, -1_000, 1_000, 1_001, 2 ** 27, -(2 ** 27), 2 ** 35)
    return recordBytes({ key: bytes(), value: bytes(), headers }, rarely(i, 0, i + 1), delta)
  })
  let content = Buffer.concat(records)
  while (chance.happens(0.4)) {
    const at = chance.between(0, content.length)
    const put = Array.from({ length: chance.between(0, 2) }, () =>
      chance.pick([0, 1, 2, 3, 0x7f, 0x80, 0x81, 0xff]),
    )
    content = Buffer.concat([
      content.subarray(0, at),
      Buffer.from(put),
      content.subarray(at + chance.between(0, 2)),
    ])
  }
  const [first, count] = [
    rarely(NOW, -1, 0),
    rarely(records.length, 0, records.length - 1, records.length + 1),
  ]
  return sealedBatch(content, { first, latest: first, lastDelta: count - 1, count, attributes: 0 })
}

test('the quick check takes no batch that the full one refuses or would change, and nearly all others', () => {
  const chance = new Chance(1)
  const seen = { good: 0, taken: 0 }
  for (let round = 0; round < 20_000; round++) {
    const [batch, limits] = [randomBatch(chance), chance.pick(LIMITS)]
    const full = new RecordCheck(batch, headerOf(batch), limits)
    full.scan.advance(new Turn())
    const isGood = full.fault === null && full.isNumbered
    const newest = newestOfPlainBatch(batch, headerOf(batch), limits, new Turn())
    if (isGood) seen.good += 1
    if (newest === null) continue
    seen.taken += 1
    assert.deepEqual([true, newest], [isGood, full.maxTimestamp], batch.toString('hex'))
  }
  assert.ok(seen.good > 5_000 && seen.good < 15_000 && seen.taken > 0.9 * seen.good, JSON.stringify(seen))
})

test('it counts towards the work of a turn, so a request of many small batches lets others in', () => {
  const batch = sealedBatch(recordBytes({ key: null, value: null }, 0, 0), {
    first: NOW,
    latest: NOW,
    lastDelta: 0,
    count: 1,
    attributes: 0,
  })
  const turn = new Turn(1)
  const check = () => newestOfPlainBatch(batch, headerOf(batch), LIMITS[0]!, turn)
  assert.deepEqual([check(), check()], [NOW, null])
})
