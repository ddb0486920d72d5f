import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ControlInvariants } from '../invariants/controls.ts'

/** Judges two jobs of one id, whose window is 3 s. The first is added at 10 s, and accepted at 11 s. */
function judge(id: string, secondAt: number, lagMs: number): number {
  const invariants = new ControlInvariants({ everyMs: 1_000, windowMs: 3_000, skewMs: 0 })
  for (const [offset, addedAt] of [10_000, secondAt].entries())
    invariants.attempts.push({ id, value: `${offset}`, addedAt, acceptedAt: addedAt + 1_000 } as never)
  return invariants.checkRuns(Number, lagMs)
}

test("the judge of unique jobs times a window by the queue's own clock, however far that is behind", () => {
  assert.equal(judge('window-1', 13_000, 1_000), 1)
  assert.throws(() => judge('window-1', 12_999, 1_000), /takes until 13000/)
})

test("it lets an id be free before the acceptance by the lag of the queue's clock, and by no more", () => {
  assert.equal(judge('once-1', 10_600, 400), 1)
  assert.throws(() => judge('once-1', 10_599, 400), /takes until 10600/)
})
