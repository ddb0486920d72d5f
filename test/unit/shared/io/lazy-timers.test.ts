import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { LazyTimers } from '../../../../src/shared/io/lazy-timers.ts'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'

function timersOf(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const timer = t.mock.fn(nodeClock.timer)
  const pass = (ms: number) => {
    for (let i = 0; i < ms; i++) t.mock.timers.tick(1)
  }
  return { timers: new LazyTimers({ timer, monotonic: () => Date.now() }), made: timer.mock, pass }
}

test('waits that are cancelled soon share one timer', t => {
  const { timers, made, pass } = timersOf(t)
  for (let i = 0; i < 200; i++) {
    const wait = timers.timer(1_000, () => assert.fail())
    pass(1)
    wait.cancel()
  }
  pass(2_000)
  assert.equal(made.callCount(), 1)
})

test('each wait ends at its time, short or long, unless it is cancelled before', t => {
  const { timers, pass } = timersOf(t)
  const ended: number[] = []
  const wait = (ms: number) => timers.timer(ms, () => ended.push(Date.now()))
  const cancelledLate = wait(900)
  for (const ms of [5, 250, 251, 1_000]) wait(ms)
  pass(249)
  wait(300)
  pass(500)
  cancelledLate.cancel()
  wait(600)
  pass(2_000)
  assert.deepEqual(ended, [5, 250, 251, 549, 1_000, 1_349])
})
