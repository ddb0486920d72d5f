import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LAWS } from '../../laws/judge/judge.ts'
import { planOf, play, reportFailure } from '../../laws/seed.ts'
import { Tally } from '../../laws/tally.ts'

/** Only a seed that breaks a law waits for so long. */
const PATIENCE_MS = 150_000

/** For more: npm run laws. */
export function testSeeds(seeds: readonly number[]): void {
  const tally = new Tally()
  for (const seed of seeds)
    test(`laws: seed ${seed} breaks none`, async () => {
      const plan = planOf(seed)
      const ruling = await play(plan, PATIENCE_MS)
      tally.add(ruling)
      if (ruling.open.length > 0) assert.fail(reportFailure(plan, ruling))
    })

  test('laws: each had something to judge in these seeds', () => {
    assert.deepEqual(
      LAWS.filter(law => tally.judgedBy(law) === 0).map(({ name }) => name),
      [],
    )
  })
}
