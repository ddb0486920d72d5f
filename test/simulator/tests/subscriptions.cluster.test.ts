import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --subscriptions. */
test('a subscription: in seed 5, each event is one job, also in a topic that is cut or made again', async () => {
  const { counts } = await assertSound({ seed: 5, brokers: 4, features: ['subscriptions'] })
  assert.ok(counts.eventsRun! > 0 && counts.eventsOfNewTopics! > 0 && counts.eventsBehindCuts! > 0)
})
