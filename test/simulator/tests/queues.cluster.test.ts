import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUPS_TOPIC, INTERNAL_PARTITIONS } from '../../../src/shared/metadata/internal-topics.ts'
import { QueuesRun } from '../queues/run.ts'
import { resultOf } from '../run.ts'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --queues. */
for (const { seed, isDirect } of [
  { seed: 3, isDirect: true },
  { seed: 4, isDirect: false },
])
  test(`queues: in seed ${seed}, no job is lost, locked twice, or delivered early`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['queues'] })
    assert.ok(counts.jobsAccepted! > 0 && counts.jobsScheduled! > 0)
    assert.equal(counts.directLocks! > 0 && counts.queuesTakenOver! > 0, isDirect)
  })

const UPGRADES = {
  'a unique job that is sent before and after it keeps its run id': 957849691,
  'a node that has not heard of it hands out no tracked job as a plain one': 957849768,
}
for (const [rule, seed] of Object.entries(UPGRADES))
  test(`queues beside an upgrade: ${rule}`, async () => {
    await assertSound({ seed, brokers: 4, features: ['clients', 'queues', 'clones', 'upgrades'] })
  })

test("queues: the window of a unique job goes by the cluster's clock, which catches up after a slow controller", async () => {
  await assertSound({ seed: 775364451, brokers: 4, features: ['clients', 'queues', 'upgrades'] })
})

class TrialRun extends QueuesRun {
  turn = 0

  protected override async phases(): Promise<void> {
    await this.boot()
    await this.createTopic(GROUPS_TOPIC, INTERNAL_PARTITIONS)
    await this.whileHealthy(this.turn)
  }
}

test('queues: an absent partition and a backlog hold up no others, a poison job dies alone, a late original does nothing, full disks are freed, and a cut lock costs nothing', async () => {
  const missing = new Set([
    'partitionsAbsent',
    'backlogsBeside',
    'poisonJobsAlone',
    'originalsLate',
    'fullDisksFreed',
    'earlyLocksCut',
  ] as const)
  for (let seed = 1; missing.size > 0; seed++) {
    const { failure, counts } = await resultOf(
      Object.assign(new TrialRun({ seed, nodes: null, brokers: 4, write: null }), { turn: seed }),
      seed,
    )
    assert.equal(failure, null, `seed ${seed}: ${failure?.text}`)
    for (const name of missing) if (counts[name]! > 0) missing.delete(name)
  }
})
