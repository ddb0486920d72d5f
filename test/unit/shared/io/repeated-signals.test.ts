import assert from 'node:assert/strict'
import { test } from 'node:test'
import { stopThenGiveUp } from '../../../../src/shared/io/repeated-signals.ts'

test('signals: one Ctrl-C that arrives twice stops in order, and a second press gives up', () => {
  const calls: string[] = []
  let now = 0
  const listener = stopThenGiveUp(
    () => calls.push('stop'),
    () => calls.push('give up'),
    () => now,
  )
  for (now of [0, 5, 2_000]) listener('SIGINT')
  assert.deepEqual(calls, ['stop', 'give up'])
})
