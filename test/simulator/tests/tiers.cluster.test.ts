import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Feature } from '../features.ts'
import { assertSound } from './sound.ts'

/** Seeds with recoveries restore no snapshots. For more: npm run simulate -- --brokers 4 --tiers. */
const SEEDS: readonly [seed: number, beside: Feature[], restores: number][] = [
  [1, [], 0],
  [2, ['clients'], 2],
  [3, [], 2],
  [5, ['queues', 'shares'], 2],
  // A recovery waits for a damaged last object whose records were uploaded again.
  [50_416_303, ['clones', 'upgrades'], 0],
  // At level 18, moves begin in partitions that wait after a recovery.
  [995_246_172, ['upgrades'], 0],
]

for (const [seed, beside, restores] of SEEDS)
  test(`tiers: all rules hold in seed ${seed}`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['tiers', ...beside] })
    assert.ok(counts.remoteRecordsRead! > 0)
    assert.equal(counts.snapshotsRestored ?? 0, restores)
  })
