import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RepeatState } from '../../../../../src/storage-node/jobs/log/own-records.ts'
import {
  afterDefinition,
  afterDelivery,
  afterSkip,
  runsToAwait,
  withExtraRun,
} from '../../../../../src/storage-node/jobs/repeating/repeat-rules.ts'

const every = (everyMs: number) => ({ timing: { everyMs }, overlap: 'skip' }) as const
const defined = (...args: Parameters<typeof afterDefinition>) => afterDefinition(...args) as RepeatState
const at = (offset: number) => ({ partition: 0, offset })
const first = defined(null, every(1_000), 500)

test('a new timing counts from now, unless a run is due or asked for', () => {
  assert.equal(defined(first, every(7_000), 999).nextAt, 7_000)
  assert.equal(defined(withExtraRun(first, 'a', 600), every(7_000), 599).nextAt, 600)
  const due = defined(first, every(7_000), 1_000)
  assert.equal(due.nextAt, 1_000)
  const ran = afterDelivery(due, at(0), 1_001)
  assert.deepEqual([ran.last!.dueAt, ran.nextAt], [1_000, 7_000])
})

test('a usual run waits for the extra runs, and for the one that they have passed', () => {
  let state = afterDelivery(first, at(0), 1_000)
  for (const offset of [1, 2]) {
    state = withExtraRun(state, `${offset}`, 1_000)
    assert.deepEqual(runsToAwait(state), [])
    state = afterDelivery(state, at(offset), 1_000)
  }
  state = afterSkip(state, 2_000)
  assert.deepEqual(runsToAwait(state), [at(0), at(1), at(2)])
  assert.deepEqual(runsToAwait({ ...state, overlap: 'allow' }), [])
  assert.deepEqual(runsToAwait(afterDelivery(state, at(3), 3_000)), [at(3)])
})

test('of very many extra runs, the oldest and the last are waited for', () => {
  let state = first
  for (let i = 0; i < 100; i++) state = afterDelivery(withExtraRun(state, `${i}`, 600), at(i), 600)
  assert.deepEqual(runsToAwait(state), [0, 1, 2, 3, 4, 5, 6, 7, 99].map(at))
})
