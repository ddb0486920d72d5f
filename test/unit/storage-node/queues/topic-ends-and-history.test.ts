import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RECORD_FATES } from '../../../../src/shared/protocol/peers/job-codes.ts'
import { evictionsOf, failedRowsMaxOf } from '../../../../src/storage-node/delivery/schedule/history-rules.ts'
import { ConsumerEnds } from '../../../../src/storage-node/queues/consumer-ends.ts'
import { OffsetRanges, RANGES_MAX } from '../../../../src/storage-node/queues/offset-ranges.ts'
import { findingOf } from '../../../../src/storage-node/queues/tracked/finding.ts'
import type { Active } from '../../../../src/storage-node/queues/tracked/status.ts'
import { Chance } from '../../../harness/chance.ts'

test('only an acceptance completes a job, and never the absence of its record', () => {
  const active = { list: 'active' } as Active
  assert.deepEqual(
    RECORD_FATES.filter(fate => findingOf(active, fate) === 'accepted'),
    ['accepted'],
  )
  assert.equal(findingOf(active, 'finished'), 'gone')
})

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

test('a full node drops history beyond a share first, and never the failed jobs within one', () => {
  const all = [
    { name: 'small', size: 50, completed: 30, failed: 20, extraFailed: 0, links: 0 },
    { name: 'large', size: 150, completed: 10, failed: 90, extraFailed: 0, links: 0 },
    { name: 'backlog', size: 100, completed: 0, failed: 5, extraFailed: 0, links: 0 },
  ]
  const evictions = () =>
    evictionsOf(all, 300).map(({ owner, list, count }) => `${count} ${list} of ${owner.name}`)
  const usual = ['10 completed of large', '40 failed of large', '30 completed of small']
  assert.deepEqual(evictions(), usual)

  all[1]!.links = 40
  assert.deepEqual(evictions(), ['10 completed of large', '30 completed of small'])
  all[1]!.links = 0

  all[0]!.extraFailed = 7
  all[1]!.extraFailed = 45
  assert.deepEqual(evictions(), [...usual, '5 failed of large', '7 failed of small'])
})

test('no dead job gives way for links that may belong to completed parents', () => {
  const listsOf = (completed: number) =>
    evictionsOf([{ size: 150, completed, failed: 40, extraFailed: 0, links: 60 }], 100).map(
      ({ list }) => list,
    )
  assert.deepEqual([listsOf(1), listsOf(0)], [['completed'], ['failed']])
})

test('dead jobs can free what is beyond the share of their queue, or beyond its history, and their links', () => {
  const idle = { size: 0, completed: 0, failed: 0, extraFailed: 0, links: 0 }
  const rowsOf = (own: object) => failedRowsMaxOf([idle, { ...idle, ...own }], 200)
  assert.deepEqual(
    [
      rowsOf({ size: 100, failed: 60, links: 40 }),
      rowsOf({ size: 100, failed: 60, links: 40, extraFailed: 5 }),
      rowsOf({ size: 150, failed: 110, completed: 10, links: 30 }),
      rowsOf({ size: 150, failed: 7 }),
    ],
    [0, 45, 70, 7],
  )
})
