import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --keys. */
test('a fair queue: in seed 1, no key exceeds its limits, and none starves', async () => {
  const { counts } = await assertSound({ seed: 1, brokers: 4, features: ['keys'] })
  assert.ok(counts.fairChoices! > 0)
})
