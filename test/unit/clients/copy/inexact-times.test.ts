import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inexactFault, type TimeSpan, withSpan } from '../../../../src/clients/copy/inexact-times.ts'

test('spans that overlap are joined, and the moment between two stays exact', () => {
  const spans = [
    { from: 30, to: 40 },
    { from: 10, to: 20 },
    { from: 20, to: 30 },
    { from: 35, to: 50 },
  ].reduce(withSpan, [])
  assert.deepEqual(spans, [
    { from: 10, to: 20 },
    { from: 20, to: 30 },
    { from: 30, to: 50 },
  ])
  const refused = [9, 10, 11, 20, 21, 30, 40, 50].filter(time => inexactFault(spans, time) !== null)
  assert.deepEqual(refused, [11, 21, 40])
})

test('of too many spans the oldest become one, so no time turns exact', () => {
  let spans: TimeSpan[] = []
  for (let i = 1; i <= 150; i++) spans = withSpan(spans, { from: 10 * i, to: 10 * i + 5 })
  assert.deepEqual([spans.length, spans[0]], [100, { from: 10, to: 515 }])
})
