import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LimitInvariants } from '../invariants/limits.ts'

const RULES = { perSecond: 10, burst: 2, runningMax: 2, runningPerKey: 1, skewMs: 0 }

test('the judge of limits counts the attempts that overlap, in whatever order it hears of them', () => {
  const judge = new LimitInvariants(RULES)
  const held = (key: string, from: number, to: number): boolean => judge.held({ name: '', key, from, to })
  assert.equal(held('', 10, 20), false)
  assert.equal(held('', 30, 40), false)
  assert.equal(held('', 0, 50), true)
  assert.throws(() => held('', 5, 11), /Q12.*at 10/)

  held('a', 100, 110)
  held('a', 110, 120)
  assert.throws(() => held('a', 95, 101), /Q12.*at 100/)
})

test('the judge of limits allows the burst, and then the rate', () => {
  const judge = new LimitInvariants(RULES)
  for (const at of [0, 0, 100]) judge.began(at, at)
  assert.throws(() => judge.began(199, 199), /Q12/)
})
