import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Feature } from '../../simulator/features.ts'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --tiers. */
const SEEDS: readonly [seed: number, beside: Feature[]][] = [
  [1, []],
  [2, ['clients']],
  [3, []],
  [5, ['queues']],
]

for (const [seed, beside] of SEEDS)
  test(`tiers: all rules hold in seed ${seed}`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['tiers', ...beside] })
    assert.ok(counts.remoteRecordsRead! > 0)
    assert.equal(counts.snapshotsRestored ?? 0, beside.length > 0 ? 2 : 0)
  })
