// Locks, backoffs and delays are stored as dates. So runs that judge those have clocks which differ by a known amount at most.

import type { Chance } from '../../harness/chance.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { epochAt } from '../clients/kafka-client.ts'

/** It also draws the memory for unfinished records and for their batches. */
export function withKnownSkew(plan: BrokerPlan, chance: Chance): BrokerPlan {
  const budgets = {
    jobBytes: chance.pick([1, 2 ** 17, 2 ** 24]),
    jobBatchBytes: chance.pick([1, 2 ** 20]),
    recordsPerIndex: chance.pick([5, 50]),
  }
  return { ...plan, skewMs: chance.pick([0, 0, 100, 1_500]), hastyFromMs: 5_000, budgets }
}

/** The dates of the storage nodes lie within so many milliseconds. */
export function skewMsOf({ brokerPlan }: BrokerRun): number {
  return 2 * brokerPlan.skewMs + 3
}

/** Makes a clock jump, forward or back, within the skew of the run. */
export function jumpClock(run: BrokerRun, chance: Chance): void {
  if (run.brokerPlan.skewMs === 0) return
  const { clock } = chance.pick(run.world.machines)
  clock.jump(epochAt(run.timeline.now) + chance.between(1, skewMsOf(run) - 5) - clock.epoch())
  run.coverage.add('clocksJumped')
}
