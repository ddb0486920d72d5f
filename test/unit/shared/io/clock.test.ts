import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Clock, within } from '../../../../src/shared/io/clock.ts'

/** A clock that stands still until a timer is called by hand. */
function stillClock() {
  const timers = new Set<() => void>()
  const clock: Clock = {
    monotonic: () => 0,
    epoch: () => 0,
    afterPending: callback => setImmediate(callback),
    timer(_, callback) {
      timers.add(callback)
      return { cancel: () => void timers.delete(callback) }
    },
  }
  return { clock, timers }
}

test('within resolves with what comes in time, or with what stands for late; no timer is left', async () => {
  const { clock, timers } = stillClock()
  assert.equal(await within(Promise.resolve('here'), 5_000, clock, 'late'), 'here')
  assert.equal(timers.size, 0)

  const waiting = within(new Promise<string>(() => {}), 5_000, clock, 'late')
  for (const over of timers) over()
  assert.equal(await waiting, 'late')
  assert.equal(timers.size, 0)
})
