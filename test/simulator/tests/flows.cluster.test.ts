import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --flows. */
for (const seed of [1, 2])
  test(`flows: in seed ${seed}, no parent runs early, and none waits for ever`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['flows'] })
    assert.ok(counts.parentsRun! > 0)
  })

test('flows: nor does one in a cluster that is restored from snapshots of different moments', async () => {
  const { counts } = await assertSound({ seed: 1, brokers: 4, features: ['flows', 'tiers'] })
  assert.ok(counts.restoredParentsRun! > 0)
})
