import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { until } from '../../../src/testing/until.ts'

test('a costly attempt is followed by a pause of its length, in which the cluster has its thread', async () => {
  const attemptMs = 40
  const begins: number[] = []
  const attempt = () => {
    begins.push(performance.now())
    if (begins.length === 2) return true
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, attemptMs)
    return null
  }
  // Node counts busy time from the first turn of its loop on.
  await nextTurn()
  await until(attempt, 600_000, () => 'never')
  // Timers count in whole milliseconds.
  assert.ok(begins[1]! - begins[0]! >= 2 * attemptMs - 2, `${begins}`)
})
