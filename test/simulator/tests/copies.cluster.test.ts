import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --copies. */
const SEEDS = [1, 2, 3]

for (const seed of SEEDS)
  test(`dmq copy: in seed ${seed}, every command that exits with 0 has kept its promise`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['copies'] })
    assert.ok(counts.finishesJudged! > 0)
  })
