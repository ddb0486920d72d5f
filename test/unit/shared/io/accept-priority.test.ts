import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AcceptPriority, HOLD_MS_MAX } from '../../../../src/shared/io/accept-priority.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'

test('accept priority: held requests are served in their order after the first turn that accepts nobody', async () => {
  const clock = new FakeClock()
  const priority = new AcceptPriority(clock)
  const served: number[] = []
  for (const request of [1, 2, 3]) {
    priority.noteAccepted()
    priority.whenReleased(() => served.push(request))
    await clock.runPending()
  }
  assert.equal(served.length, 0)
  await clock.runPending()
  assert.deepEqual([served, priority.isHolding, clock.pending], [[1, 2, 3], false, 0])
})

test('accept priority: an endless flood of connections holds no request long, and gets a fifth of the time', async () => {
  const clock = new FakeClock()
  const priority = new AcceptPriority(clock)
  const holdsMs: number[] = []
  while (clock.now < 20_000) {
    const began = clock.now
    priority.noteAccepted()
    for (; priority.isHolding; await clock.runPending()) {
      priority.noteAccepted()
      clock.now += 1
    }
    holdsMs.push(clock.now - began)
    clock.now += 40
  }
  assert.equal(holdsMs[0], HOLD_MS_MAX)
  assert.deepEqual(new Set(holdsMs.slice(1)), new Set([10]))
})
