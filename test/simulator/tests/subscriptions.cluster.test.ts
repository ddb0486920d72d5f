import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --subscriptions. */
for (const [seed, counter, topic] of [
  [8, 'eventsOfNewTopics', 'made again'],
  [9, 'eventsBehindCuts', 'cut'],
] as const)
  test(`a subscription: in seed ${seed}, each event is one job, also in a topic that is ${topic}`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['subscriptions'] })
    assert.ok(counts.eventsRun! > 0 && counts[counter]! > 0)
  })
