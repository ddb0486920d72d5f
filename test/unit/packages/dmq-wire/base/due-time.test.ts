import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DELAY_MS_MAX, parseDelay, parseDueTime } from 'dmq-wire/base/due-time'
import { type Result, unwrap } from 'dmq-wire/base/result'

const EVE = Date.UTC(2026, 11, 24, 18)

const errorOf = (result: Result<number>): string =>
  result.ok ? assert.fail(`${result.value} was read`) : result.error

test('delays are taken as people write them, and one that is over is none', () => {
  const given = ['3d', '90s', '1h30m', ' 250 ', '1.5h', 40, 0.2, -5, '366d']
  assert.deepEqual(
    given.map(one => unwrap(parseDelay(one))),
    [259_200_000, 90_000, 5_400_000, 250, 5_400_000, 40, 1, 0, DELAY_MS_MAX],
  )
})

test('a delay that cannot be says why', () => {
  assert.match(errorOf(parseDelay('soon')), /"soon" is not understood; expected milliseconds, or with a unit/)
  assert.match(errorOf(parseDelay(Number.NaN)), /NaN is not understood/)
  assert.match(errorOf(parseDelay('367d')), /longer than a year, which is the limit$/)
  assert.match(errorOf(parseDelay(EVE)), /looks like a time/)
})

test('times are taken as a Date, as milliseconds, and as ISO 8601 with any zone', () => {
  const texts = ['2026-12-24T18:00:00Z', '2026-12-24 19:00+01:00', '2026-12-24t13:00:00.000-0500', `${EVE}`]
  for (const given of [new Date(EVE), EVE, ...texts])
    assert.equal(unwrap(parseDueTime(given, EVE + 1)), EVE, `${given}`)
  assert.equal(unwrap(parseDueTime(0)), 0)
})

test('a time that cannot be names the cause', () => {
  const said = (given: Date | number | string): string => errorOf(parseDueTime(given, EVE))
  assert.match(said('2026-12-24T18:00:00'), /has no zone/)
  assert.match(said('2026-12-24'), /has no zone/)
  assert.match(
    said(EVE / 1_000),
    new RegExp(`looks like seconds since 1970; expected milliseconds, such as ${EVE}`),
  )
  assert.match(said(new Date(EVE / 1_000)), /made from seconds/)
  assert.match(said(EVE * 1_000), /looks like microseconds/)
  assert.match(said(5_000), /give it as a delay/)
  assert.match(said('3d'), /looks like a delay/)
  assert.match(said('2026-02-31T10:00:00Z'), /is not understood/)
  assert.match(said(new Date('never')), /Invalid Date/)
  assert.match(said(EVE + DELAY_MS_MAX + 1), /more than a year ahead/)
})
