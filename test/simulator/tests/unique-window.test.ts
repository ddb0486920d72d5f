import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ControlInvariants } from '../invariants/controls.ts'

/** Judges two jobs of one id with a window of 3 s. The first is added at 10 s. */
function judge(secondAt: number, lags: ControlInvariants['lags']): number {
  const invariants = new ControlInvariants({ windowMs: 3_000, skewMs: 0 } as never)
  for (const [offset, addedAt] of [10_000, secondAt].entries())
    invariants.attempts.push({ id: 'window-1', value: `${offset}`, addedAt } as never)
  invariants.lags.push(...lags)
  return invariants.checkRuns(Number)
}

test("the judge of unique jobs lets a window end early by the lag of the schedule's clock at its start, and by no more", () => {
  const atStart = [{ from: 9_950, to: 10_050, ms: 1_000 }]
  assert.equal(judge(12_000, atStart), 1)
  assert.throws(() => judge(11_999, atStart), /takes until 12000/)

  const beforeAndAfter = [
    { from: 9_000, to: 9_100, ms: 1_000 },
    { from: 11_000, to: 11_100, ms: 1_000 },
  ]
  assert.equal(judge(13_000, beforeAndAfter), 1)
  assert.throws(() => judge(12_999, beforeAndAfter), /takes until 13000/)
})
