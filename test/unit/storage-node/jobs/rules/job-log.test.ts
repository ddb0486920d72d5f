import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type LogSpan, logAfter, shownLineCount } from '../../../../../src/storage-node/jobs/rules/job-log.ts'
import fc from '../../../../harness/fast-check.ts'

const LIMITS = { logLines: 5, logLength: 100 }
const EMPTY: LogSpan = { first: 0, end: 0, length: 0 }
const logOf = (lengths: number[], keep?: number, from = EMPTY) =>
  lengths.reduce((log, lineLength) => logAfter(log, { lineLength, keep }, LIMITS), from)

test('a log drops its oldest lines when they are too many or too long, and counts those', () => {
  assert.deepEqual(logOf([20, 20, 20, 20, 20]), { first: 0, end: 5, length: 100, dropped: undefined })
  assert.deepEqual(logOf([1, 1, 1, 1, 1, 1, 1]), { first: 2, end: 7, length: 5, dropped: 2 })
  assert.deepEqual(logOf([30, 30, 30, 60]), { first: 2, end: 4, length: 90, dropped: 2 })
  assert.deepEqual(logOf([30, 100]), { first: 1, end: 2, length: 100, dropped: 1 })
  assert.equal(shownLineCount(logOf([30, 100])), 2)
})

test('lines that the job itself lets go are not told of', () => {
  assert.deepEqual(logOf([1, 1, 1, 1], 2), { first: 2, end: 4, length: 2, dropped: undefined })
  assert.equal(logOf([60, 60, 60, 60], 3).dropped, 2)
  const cleared = logAfter(logOf([1, 1, 1, 1, 1, 1]), { lineLength: undefined, keep: 2 }, LIMITS)
  assert.deepEqual(cleared, { first: 4, end: 6, length: 2, dropped: undefined })
})

test('any log has its newest line, and stays within its limits', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(100), { minLength: 1, maxLength: 40 }), lengths => {
      const { first, end, length, dropped = 0 } = logOf(lengths)
      assert.deepEqual([end, dropped], [lengths.length, first])
      assert.ok(first < end && end - first <= LIMITS.logLines && length <= LIMITS.logLength)
    }),
  )
})
