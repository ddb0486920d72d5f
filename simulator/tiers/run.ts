import { runBrokerSeed } from '../brokers/run.ts'
import { runClientsSeed } from '../clients/run.ts'
import { runQueuesSeed } from '../queues/run.ts'
import type { RunOptions, RunResult } from '../run.ts'
import { Tiering } from './tiering.ts'

const RUNS = [runQueuesSeed, runBrokerSeed, runClientsSeed, runBrokerSeed]

/** Runs one seed with tiered topics. */
export function runTiersSeed(options: RunOptions & { readonly brokers: number }): Promise<RunResult> {
  const run = RUNS[options.seed % RUNS.length]!
  const layer = new Tiering({ hasClients: run !== runBrokerSeed })
  return run({ ...options, layer }).finally(() => layer.detach())
}
