import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RunResult } from '../run.ts'
import { failureText } from '../runner/totals.ts'

test('a run whose process has died is replayed with its storage nodes and its choice of features', () => {
  const result = { seed: 7, failure: { invariant: 'process', text: 'it died' } } as RunResult
  assert.match(
    failureText(result, { nodes: null, brokers: 4, joins: false, forced: ['queues'], allowed: ['tiers'] }),
    /simulate -- --seed 7 --brokers 4 --queues --draw tiers --trace\n$/,
  )
})
