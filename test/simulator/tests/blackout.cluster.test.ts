import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BlackoutRun, FATES } from '../brokers/blackout.ts'
import { resultOf } from '../run.ts'

for (const [i, fate] of FATES.entries())
  test(`all storage nodes lose power, and each in turn ${fate}: all partitions lead again, and nothing is missing`, async () => {
    for (const victim of [0, 1, 2]) {
      const seed = 10 * i + victim
      const { failure, counts } = await resultOf(
        new BlackoutRun({ seed, nodes: null, write: null }, { victim, fate }),
        seed,
      )

      assert.equal(failure, null, `seed ${seed}: ${failure?.text}`)
      assert.ok(counts.recordsAcknowledged! > 0)
    }
  })
