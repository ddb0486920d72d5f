import { runBrokerSeed } from '../brokers/run.ts'
import { runClientsSeed } from '../clients/run.ts'
import { runClonesSeed } from '../clones/run.ts'
import { runCopiesSeed } from '../copies/run.ts'
import { runHostsSeed } from '../hosts/run.ts'
import { runJoinsSeed } from '../joins/run.ts'
import { runQueuesSeed } from '../queues/run.ts'
import { type RunResult, runSeed } from '../run.ts'
import type { Scenario } from '../scenarios.ts'
import { runSchemasSeed } from '../schemas/run.ts'
import { runTiersSeed } from '../tiers/run.ts'

const RUNS = {
  copies: runCopiesSeed,
  schemas: runSchemasSeed,
  queues: runQueuesSeed,
  hosts: runHostsSeed,
  clones: runClonesSeed,
  tiers: runTiersSeed,
} satisfies Record<Exclude<Scenario, 'joins'>, unknown>

/** One run, as the options describe it. */
export type Task = {
  readonly seed: number
  readonly nodes: number | null
  readonly brokers: number | null
  /** Set when clients run beside storage nodes. */
  readonly clients: boolean
  readonly scenario: Scenario | null
}

export function runTask(task: Task, write: ((line: string) => void) | null): Promise<RunResult> {
  const { brokers, clients, scenario } = task
  if (scenario === 'joins') return runJoinsSeed({ ...task, write })
  if (brokers === null) return runSeed({ ...task, write })
  if (scenario !== null) return RUNS[scenario]({ ...task, brokers, write })
  return (clients ? runClientsSeed : runBrokerSeed)({ ...task, brokers, write })
}
