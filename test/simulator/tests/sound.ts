import assert from 'node:assert/strict'
import type { Feature } from '../features.ts'
import type { RunResult } from '../run.ts'
import { runTask } from '../runner/task.ts'
import { failureText } from '../runner/totals.ts'

/** `brokers`: number of storage nodes, for a run of the whole system. Without it, only metadata nodes run. The seed draws no further features. */
export type Seed = {
  readonly seed: number
  readonly nodes?: number | null
  readonly brokers?: number
  readonly features?: readonly Feature[]
}

/** Runs a seed, in which nothing may go wrong. */
export async function assertSound(
  { seed, nodes = null, brokers, features = [] }: Seed,
  write: ((line: string) => void) | null = null,
): Promise<RunResult> {
  const task = { seed, nodes, brokers: brokers ?? null, joins: false, forced: features, allowed: [] }
  const result = await runTask(task, write)
  if (result.failure !== null) assert.fail(failureText(result, task))
  return result
}
