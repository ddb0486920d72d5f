import { CLONE_COUNTERS } from './clones/counters.ts'
import { COPY_COUNTERS } from './copies/counters.ts'
import { HOST_COUNTERS } from './hosts/counters.ts'
import { JOIN_COUNTERS } from './joins/counters.ts'
import { QUEUE_COUNTERS } from './queues/counters.ts'
import { SCHEMA_COUNTERS } from './schemas/counters.ts'
import { TIER_COUNTERS } from './tiers/counters.ts'

/** Runs that judge one feature, each by the flag of its name, with the events that they must have. All but `joins` have storage nodes. */
export const SCENARIOS = {
  copies: COPY_COUNTERS,
  schemas: SCHEMA_COUNTERS,
  queues: QUEUE_COUNTERS,
  hosts: HOST_COUNTERS,
  clones: CLONE_COUNTERS,
  tiers: TIER_COUNTERS,
  joins: JOIN_COUNTERS,
}

export type Scenario = keyof typeof SCENARIOS
export type ScenarioCounter = { [Name in Scenario]: keyof (typeof SCENARIOS)[Name] }[Scenario]
