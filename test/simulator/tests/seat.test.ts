import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { type TestContext, test } from 'node:test'
import { Seat, STALL_MS } from '../runner/seat.ts'
import { STEPS_MAX, STEPS_PER_TURN, Steps, turns } from '../world/steps.ts'

const TASK = { seed: 7, nodes: null, brokers: null, joins: false, forced: [], allowed: [] }

function startRun(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const worker = Object.assign(new EventEmitter(), { send: t.mock.fn(), kill: t.mock.fn() })
  return { worker, result: new Seat(() => worker as unknown as ChildProcess).run(TASK) }
}

test('seat: a run that takes steps is not stopped, however long it lasts', async t => {
  const { worker, result } = startRun(t)
  for (let i = 0; i < 5; i++) {
    t.mock.timers.tick(STALL_MS - 1)
    worker.emit('message', 'turn')
  }
  worker.emit('message', { seed: 7, failure: null })
  t.mock.timers.tick(STALL_MS)
  assert.deepEqual([await result, worker.kill.mock.callCount()], [{ seed: 7, failure: null }, 0])
})

test('seat: a run that no longer takes steps fails, and its process is killed', async t => {
  const { worker, result } = startRun(t)
  worker.emit('message', 'turn')
  t.mock.timers.tick(STALL_MS)
  assert.equal((await result).failure?.text, 'process: it hangs: fewer than 20000 steps in 600 s')
  assert.equal(worker.kill.mock.callCount(), 1)
})

test('steps: each turn is announced, and an endless run violates I19', async t => {
  const announced = t.mock.fn()
  turns.on('turn', announced)
  t.after(() => turns.off('turn', announced))
  const steps = new Steps()
  while (steps.count < STEPS_MAX) {
    steps.add()
    if (steps.isTurnDue) await steps.yieldTurn()
  }
  assert.equal(announced.mock.callCount(), STEPS_MAX / STEPS_PER_TURN)
  assert.throws(() => steps.add(), { invariant: 'I19' })
})
