import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evictionsOf } from '../../../../src/storage-node/jobs/log/history-rules.ts'
import { ConsumerEnds } from '../../../../src/storage-node/shares/consumer-ends.ts'
import { OffsetRanges, RANGES_MAX } from '../../../../src/storage-node/shares/offset-ranges.ts'
import { Chance } from '../../../harness/chance.ts'

test('ranges of offsets have what a set has, through cuts and copies, and forget the lowest offsets past their limit', () => {
  const chance = new Chance(1)
  const [accepted, model] = [new OffsetRanges(), new Set<number>()]
  for (let i = 0; i < 2_000; i++) {
    const first = chance.between(0, 60)
    if (chance.happens(0.1)) {
      accepted.cut(first)
      for (const offset of model) if (offset >= first) model.delete(offset)
    } else {
      const end = first + chance.pick([1, 1, 1, 6])
      accepted.add({ first, end })
      for (let offset = first; offset < end; offset++) model.add(offset)
    }
    const copy = new ConsumerEnds()
    copy.accepted.add({ first: 0, end: 70 })
    copy.apply({ isWhole: true, accepted: accepted.all, dead: [] })
    for (let offset = 0; offset < 70; offset++) assert.equal(copy.accepted.has(offset), model.has(offset))
    assert.equal(accepted.size, [...model].filter(offset => !model.has(offset - 1)).length)
  }
  const many = new OffsetRanges()
  for (let i = 0; i <= RANGES_MAX; i++) many.add({ first: 2 * i, end: 2 * i + 1 })
  assert.deepEqual([many.size, many.has(0), many.has(2)], [RANGES_MAX, false, true])
})

test('a full node drops the completed jobs beyond a share first', () => {
  const all = [
    { name: 'small', size: 50, completed: 30 },
    { name: 'large', size: 150, completed: 70 },
    { name: 'dead or waiting', size: 200, completed: 0 },
  ]
  assert.deepEqual(
    evictionsOf(all, 300).map(({ owner, count }) => `${count} of ${owner.name}`),
    ['50 of large', '20 of large', '30 of small'],
  )
})
