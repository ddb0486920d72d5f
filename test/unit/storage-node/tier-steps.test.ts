import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_TIER, type TierRow } from '../../../src/shared/metadata/tier.ts'
import {
  isUploadDue,
  mayEvict,
  nextTierStep,
  type ReplicaView,
} from '../../../src/storage-node/broker/tiers/tier-steps.ts'
import { TIER_LIMITS } from '../../../src/storage-node/tiers/limits.ts'
import { mergedRanges, rangesWithin, rangesWithout } from '../../../src/storage-node/tiers/offset-ranges.ts'

const ROW: TierRow = {
  ...NO_TIER,
  start: 10,
  end: 20,
  last: { key: 'k', number: 1, footerAt: 0, footerBytes: 0 },
}
const LEADER: ReplicaView = {
  role: 'leader',
  adoption: null,
  agrees: true,
  start: 10,
  localStart: 15,
  compactedEnd: 0,
  stableEnd: 30,
  isUploadDue: false,
  needsSeal: false,
  toGiveUp: [],
}
const range = (from: number, to: number) => ({ from, to })

test('each state of a replica has one next step', () => {
  const cases: [Partial<ReplicaView>, object, Partial<TierRow>?][] = [
    [{}, { kind: 'idle' }],
    [{ role: 'follower', adoption: 'own', isUploadDue: true }, { kind: 'idle' }],
    [{ role: 'elected', adoption: 'snapshot' }, { kind: 'restore' }],
    [
      { role: 'elected', adoption: 'original' },
      { kind: 'adopt', folder: 'original' },
    ],
    [
      { role: 'elected', adoption: 'own', toGiveUp: [range(10, 12)] },
      { kind: 'adopt', folder: 'own' },
    ],
    [{ role: 'elected', isUploadDue: true }, { kind: 'idle' }],
    [{ role: 'elected', agrees: false }, { kind: 'resume' }],
    [{ role: 'elected', agrees: false, needsSeal: true }, { kind: 'seal' }],
    [
      { toGiveUp: [range(10, 12)], isUploadDue: true },
      { kind: 'giveUp', ranges: [range(10, 12)] },
    ],
    [
      { localStart: 25, isUploadDue: true },
      { kind: 'extend', unlisted: range(20, 25) },
    ],
    [{ localStart: 25, isUploadDue: true }, { kind: 'idle' }, { droppedEnd: 25 }],
    [
      { isUploadDue: true, needsSeal: true },
      { kind: 'upload', end: 30 },
    ],
    [{ needsSeal: true }, { kind: 'seal' }],
    [{ start: 12 }, { kind: 'raiseStart', start: 12 }],
    [
      { start: 22, localStart: 22 },
      { kind: 'upload', end: 22 },
    ],
    [{ start: 22, localStart: 22 }, { kind: 'idle' }, { start: 20 }],
  ]
  for (const [replica, step, row] of cases)
    assert.deepEqual(
      nextTierStep({ ...LEADER, ...replica }, { ...ROW, ...row }),
      step,
      JSON.stringify(replica),
    )
  assert.equal(nextTierStep({ ...LEADER, isUploadDue: true, compactedEnd: 21 }, ROW).kind, 'blocked')
})

test('a low disk hastens only uploads that free something', () => {
  const isDue = (bytes: number, isDiskLow: boolean, isTime = true) =>
    isUploadDue({ bytes, ms: 1_000 }, {}, TIER_LIMITS, { isTime, isDiskLow })
  const { lowDiskBytes, segmentBytes } = TIER_LIMITS
  assert.deepEqual(
    [isDue(lowDiskBytes - 1, true), isDue(lowDiskBytes, true), isDue(lowDiskBytes, false)],
    [false, true, false],
  )
  assert.deepEqual([isDue(segmentBytes - 1, true, false), isDue(segmentBytes, false, false)], [false, true])
})

test('records are evicted only if neither the log nor the tier has changed since their check', () => {
  const checked = { row: ROW, logNumber: 1, takesUploads: true }
  assert.equal(mayEvict(20, checked, { ...checked, row: { ...ROW, end: 30 } }), true)
  const rows = [null, { ...ROW, droppedEnd: 20 }, { ...ROW, recoveredAt: 1 }]
  for (const change of [{ logNumber: 2 }, { takesUploads: false }, ...rows.map(row => ({ row }))])
    assert.equal(mayEvict(20, checked, { ...checked, ...change }), false, JSON.stringify(change))
  assert.throws(() => mayEvict(21, checked, checked), /only offsets that the controller has committed/)
})

test('ranges of offsets are merged, cut and subtracted', () => {
  const ranges = [range(8, 9), range(0, 3), range(3, 5), range(7, 7), range(1, 2)]
  assert.deepEqual(mergedRanges(ranges), [range(0, 5), range(8, 9)])
  assert.deepEqual(rangesWithin(ranges, range(4, 20)), [range(4, 5), range(8, 9)])
  assert.deepEqual(rangesWithout([range(0, 10), range(12, 14)], [range(2, 3), range(9, 13)]), [
    range(0, 2),
    range(3, 9),
    range(13, 14),
  ])
})
