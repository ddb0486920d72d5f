import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { resultOf } from '../run.ts'
import { SharesRun } from '../shares/run.ts'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --shares. */
for (const seed of [3, 4])
  test(`share groups: in seed ${seed}, no record is lost, delivered early, or beyond a limit`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['shares'] })
    for (const name of ['recordsAcquiredAgain', 'recordsDelayed', 'groupLimitsReached'] as const)
      assert.ok(counts[name]! > 0, name)
  })

class TrialRun extends SharesRun {
  turn = 0

  protected override async phases(): Promise<void> {
    await this.boot()
    await this.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await this.whileHealthy(this.turn)
  }
}

for (const [turn, counter, rule] of [
  [0, 'backlogsBeside', 'share groups: an ordered backlog holds up no other group'],
  [1, 'originalsLate', 'delayed records: the late original of a move does nothing'],
  [2, 'fullDisksFreed', 'share groups: the end of a backlog frees full disks'],
] as const)
  test(rule, async () => {
    const run = Object.assign(new TrialRun({ seed: 1, nodes: null, brokers: 4, write: null }), { turn })
    const { failure, counts } = await resultOf(run, 1)
    assert.equal(failure, null, failure?.text)
    assert.equal(counts[counter], 1)
  })
