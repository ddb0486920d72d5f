import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parsePastTime } from '../../../../src/shared/base/past-time.ts'

const NOW = Date.UTC(2027, 0, 8)

test('a past time is a time ago, or one with its zone', () => {
  assert.deepEqual(
    ['7d', ' 2h ', '2026-12-24T18:00:00+01:00'].map(text => parsePastTime(text, NOW)),
    [Date.UTC(2027, 0, 1), Date.UTC(2027, 0, 7, 22), Date.UTC(2026, 11, 24, 17)],
  )
})

test('a bare number is none, since it could be an offset', () => {
  for (const text of ['17', '1.5', '', 'yesterday']) assert.equal(parsePastTime(text, NOW), null, text)
})
