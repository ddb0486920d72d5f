import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --clones. */
// In the last, a request of a metadata node arrives after that node has restarted.
for (const seed of [1, 2, 3, 319014155])
  test(`clones: in seed ${seed}, all rules hold for a cluster whose copy runs beside it`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['clones'] })
    assert.ok(counts.clonedControllersRefused! > 0)
  })
