import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** Tests the whole system with clients in groups and transactions. For more: npm run simulate -- --brokers 4 --clients. */
const FRESH_FIRST = 9_000
const FRESH = 8

async function isSound(seed: number): Promise<string> {
  const { digest } = await assertSound({ seed, brokers: 4, features: ['clients'] })
  return digest
}

test(`${FRESH} seeds with clients from ${FRESH_FIRST} on are sound`, async () => {
  for (let i = 0; i < FRESH; i++) await isSound(FRESH_FIRST + i)
})

test('one seed with clients is one run', async () => {
  assert.equal(await isSound(2), await isSound(2))
})
