import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Countdown, remainingText } from '../../../../src/clients/cli/countdown.ts'

test('what is left takes as long as what has gone lately', () => {
  const countdown = new Countdown()
  assert.equal(countdown.remainingMs(1_000, 0), null)
  assert.equal(countdown.remainingMs(1_000, 5_000), null)
  assert.equal(countdown.remainingMs(900, 10_000), 90_000)
  assert.equal(countdown.remainingMs(300, 30_000), 12_857)
  // The first measurements are long ago, and the work has become slower since.
  assert.equal(countdown.remainingMs(200, 60_000), 60_000)
})

test('a duration is told roughly', () => {
  assert.deepEqual([null, 10, 150_000].map(remainingText), [null, 'about 2 seconds', 'about 3 minutes'])
})
