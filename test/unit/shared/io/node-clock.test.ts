import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../../src/shared/io/clock.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'

const DAY_MS = 86_400_000

test('a timer of more than 24.8 days does not fire at once', async () => {
  const timer = nodeClock.timer(40 * DAY_MS, () => assert.fail('it has fired'))
  await sleep(nodeClock, 5)
  timer.cancel()
})

test('a timer of 40 days fires after 40 days, and can be cancelled after 30', ({ mock }) => {
  mock.timers.enable({ apis: ['setTimeout'] })
  const fired: string[] = []
  nodeClock.timer(40 * DAY_MS, () => fired.push('kept'))
  const other = nodeClock.timer(40 * DAY_MS, () => fired.push('cancelled'))
  mock.timers.tick(2 ** 31 - 1)
  other.cancel()
  mock.timers.tick(40 * DAY_MS - 2 ** 31)
  assert.deepEqual(fired, [])
  mock.timers.tick(1)
  assert.deepEqual(fired, ['kept'])
})
