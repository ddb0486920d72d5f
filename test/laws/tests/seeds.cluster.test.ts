import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LAWS } from '../judge/judge.ts'
import { planOf, play, reportFailure } from '../seed.ts'
import { Tally } from '../tally.ts'

/** Only a seed that breaks a law waits for so long. */
const PATIENCE_MS = 150_000

/** The first in which the topic of a queue is made again, and gets events afterwards. */
const NEW_TOPIC = 166
/** For more: npm run laws. */
const SEEDS = [1, 2, 3, ...Array.from({ length: 20 }, (_, i) => 11 + i), NEW_TOPIC]

const tally = new Tally()
for (const seed of SEEDS)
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
  const rare = ['weightsShareSlots', 'undoneJobStaysAway', 'restoreBringsAll', 'runIdOutlastsRestore']
  assert.deepEqual(
    tally.blindClauses.filter(clause => rare.includes(clause)),
    [],
  )
})
