import type { Parts } from '../coverage.ts'
import { featuresOf } from '../features.ts'
import { runJoinsSeed } from '../joins/run.ts'
import { runMixedSeed } from '../mixed-run.ts'
import { type RunResult, runSeed } from '../run.ts'

/** One run, as the options describe it. */
export type Task = Parts & { readonly seed: number; readonly nodes: number | null }

export function runTask(task: Task, write: ((line: string) => void) | null): Promise<RunResult> {
  const { seed, nodes, brokers } = task
  if (brokers === null) return (task.joins ? runJoinsSeed : runSeed)({ seed, nodes, write })
  return runMixedSeed({ seed, nodes, write, brokers, features: featuresOf(seed, task) })
}
