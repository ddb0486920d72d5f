import assert from 'node:assert/strict'
import { test } from 'node:test'
import { minority } from '../minority.ts'

/** A short run: it ends after a number of refused writes, not after a time. For the memory of a long run: `npm run soak -- minority`. */
for (const gone of ['stop', 'kill'] as const)
  test(`two of three nodes are gone (${gone}): the third refuses 300 writes, and none of them is there later`, async () => {
    const { figures, violations } = await minority({
      seconds: 1_200,
      refusalsMax: 300,
      clients: 8,
      gone,
      tell: () => {},
    })
    assert.deepEqual(violations, [])
    assert(Number(figures.refused) >= 300)
  })
