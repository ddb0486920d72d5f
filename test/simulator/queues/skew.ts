// Locks, backoffs and delays are stored as dates. So runs that judge those have clocks which differ by a known amount at most.

import type { Chance } from '../../harness/chance.ts'
import type { BrokerPlan } from '../brokers/plan.ts'
import type { BrokerRun } from '../brokers/run.ts'
import { epochAt } from '../clients/kafka-client.ts'

const LOOK_EVERY_MS = 50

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

/** A queue goes by the earlier of its node's clock and the controller's. That may run slow, and the next controller's is right again. */
export class QueueSkew {
  readonly #run: BrokerRun
  #lagMs = 0

  constructor(run: BrokerRun) {
    this.#run = run
    this.#lookLater()
  }

  /** A time that a queue has stored until now may end earlier by so much. */
  get ms(): number {
    return skewMsOf(this.#run) + this.lagMs
  }

  /** The most by which it has been behind the world so far. */
  get lagMs(): number {
    this.#look()
    return this.#lagMs
  }

  #look(): void {
    const { world, timeline } = this.#run
    for (const { clock, process } of world.machines) {
      const time = clock.epoch() - (process?.broker?.clusterView.clockAheadMs ?? 0)
      this.#lagMs = Math.max(this.#lagMs, Math.ceil(epochAt(timeline.now) - time))
    }
  }

  #lookLater(): void {
    this.#look()
    this.#run.timeline.after(LOOK_EVERY_MS, () => this.#lookLater())
  }
}

/** Returns rules whose `skewMs` is that of the moment. */
export function withSkew<Rules>(rules: Rules, skew: QueueSkew): Rules & { readonly skewMs: number } {
  return {
    ...rules,
    get skewMs() {
      return skew.ms
    },
  }
}

/** Makes a clock jump, forward or back, within the skew of the run. */
export function jumpClock(run: BrokerRun, chance: Chance): void {
  if (run.brokerPlan.skewMs === 0) return
  const { clock } = chance.pick(run.world.machines)
  clock.jump(epochAt(run.timeline.now) + chance.between(1, skewMsOf(run) - 5) - clock.epoch())
  run.coverage.add('clocksJumped')
}
