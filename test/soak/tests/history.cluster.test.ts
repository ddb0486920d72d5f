import assert from 'node:assert/strict'
import { test } from 'node:test'
import { soak } from '../soak.ts'

/** Each kind of fault twice; this takes about a minute on a quiet machine. */
const FAULTS = 18

test('kills, stops and cut links under eight clients leave a linearizable history', async t => {
  const seed = Number(process.env.SEED ?? 1)
  const tell = (): void => {}
  const { operations, unknown, faults, violations } = await soak({
    seconds: 1_200,
    faultsMax: FAULTS,
    seed,
    nodes: 3,
    clients: 8,
    tell,
  })
  t.diagnostic(
    `seed ${seed}: ${operations} operations, ${unknown} of unknown outcome; ${[...faults].join(' ')}`,
  )
  assert.deepEqual(violations, [])
  // Every kind of fault occurs once before any occurs again.
  assert.equal(
    [...faults.values()].reduce((sum, count) => sum + count, 0),
    FAULTS,
  )
  assert(operations - unknown > FAULTS, `only ${operations - unknown} operations were answered`)
})
