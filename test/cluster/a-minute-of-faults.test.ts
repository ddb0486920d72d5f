import assert from 'node:assert/strict'
import { test } from 'node:test'
import { records } from '../../soak/records.ts'

// `npm run test-long` has each fault once, and `npm run soak -- records` five times.
test('a minute of faults and power failures: acknowledged records are there once, and in order', async t => {
  const tell = (line: string): void => t.diagnostic(line)
  const { violations } = await records({ seconds: 45, seed: 2, clients: 3, losesPower: true, tell })
  assert.deepEqual(violations, [])
})
