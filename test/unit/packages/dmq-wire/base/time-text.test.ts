import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseTime } from 'dmq-wire/base/time-text'

test('only a time with its zone, or a day, is a time', () => {
  const evening = Date.UTC(2026, 11, 24, 18)
  for (const text of ['2026-12-24T18:00:00Z', '2026-12-24 18:00Z', '2026-12-24T19:00:00.000+01:00'])
    assert.equal(parseTime(text), evening, text)
  assert.equal(parseTime('2026-12-24'), Date.UTC(2026, 11, 24))
  for (const text of [
    'now-1',
    '2026',
    '2026-12-24T18:00:00',
    '2026-02-31',
    '2026-13-01',
    '2026-12-24T25:00Z',
    '',
  ])
    assert.equal(parseTime(text), null, text)
})
