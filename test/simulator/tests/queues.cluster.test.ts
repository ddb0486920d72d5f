import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerRun } from '../brokers/run.ts'
import { EventJobs } from '../queues/events.ts'
import { QueueTrials } from '../queues/trials.ts'
import { resultOf } from '../run.ts'
import { assertSound } from './sound.ts'

/** For more: npm run simulate -- --brokers 4 --queues. */
for (const seed of [3, 4])
  test(`queues: in seed ${seed}, no job is lost, locked twice, or delivered early`, async () => {
    const { counts } = await assertSound({ seed, brokers: 4, features: ['queues'] })
    for (const name of ['jobsAccepted', 'recordsDelayed', 'resultsStored', 'runsRepeated'] as const)
      assert.ok(counts[name]! > 0, name)
  })

test('queues: those that are created after an upgrade amid the faults keep all rules', async () => {
  const { counts } = await assertSound({ seed: 1, brokers: 4, features: ['queues', 'upgrades'] })
  assert.ok(counts.jobsAccepted! > 0)
})

class TrialRun extends BrokerRun {
  protected override async phases(): Promise<void> {
    const trials = this.layers[0]!
    trials.attach(this)
    await this.boot()
    await trials.prepare!()
  }
}

for (const [turn, counter, rule] of [
  [
    0,
    'partitionsAbsent',
    'an absent partition holds up no other, and an undecided receipt does not look confirmed',
  ],
  [1, 'poisonJobsAlone', 'a poison job dies alone'],
] as const)
  test(`queues: ${rule}`, async () => {
    // The second layer only gives the run the plan of one with queues.
    const layers = [new QueueTrials(turn), new EventJobs()]
    const run = new TrialRun({ seed: 1, nodes: null, brokers: 4, write: null, layers })
    const { failure, counts } = await resultOf(run, 1)
    assert.equal(failure, null, failure?.text)
    assert.equal(counts[counter], 1)
  })
