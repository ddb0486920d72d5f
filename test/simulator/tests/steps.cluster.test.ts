import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STEP_COUNTERS } from '../steps/counters.ts'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --steps. */
test('steps, signals and published events count once, also in batches', async () => {
  const { counts } = await assertSound({ seed: 1, brokers: 4, features: ['steps'] })
  for (const name of Object.keys(STEP_COUNTERS) as (keyof typeof STEP_COUNTERS)[])
    assert.ok(counts[name]! > 0, name)
})
