import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --flows. */
for (const seed of [1, 2])
  test(`flows: in seed ${seed}, no parent runs early, and none waits for ever`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['flows'] })
    assert.ok(counts.parentsRun! > 0)
  })
