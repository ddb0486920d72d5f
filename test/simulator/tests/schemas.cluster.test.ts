import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --schemas. */
for (const seed of [1, 2, 3])
  test(`schema registry: in seed ${seed}, no id has two schemas, and no answered change is lost`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['schemas'] })
    assert.ok(counts.schemasRegistered! > 0)
  })
