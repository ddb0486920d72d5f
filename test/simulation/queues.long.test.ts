import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --queues. */
for (const { seed, isDirect } of [
  { seed: 3, isDirect: true },
  { seed: 4, isDirect: false },
])
  test(`queues: in seed ${seed}, no job is lost, locked twice, or delivered early`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['queues'] })
    assert.ok(counts.jobsAccepted! > 0 && counts.jobsScheduled! > 0)
    assert.equal(counts.directLocks! > 0 && counts.queuesSwitchedBack! > 0, isDirect)
  })
