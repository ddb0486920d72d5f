import type { Verdict } from './outcome.ts'

export const FIRST_SEED = 1
export const SEEDS_MAX = 300

export type FailedSeed = { readonly seed: number; readonly invariant: string }

/**
 * Judges the first seed that has failed with a bug; null: none has. A seed that fails anyway would seem to catch every bug, so
 * `withoutBug` runs it once more.
 */
export function bySeeds(first: FailedSeed | null, withoutBug: (seed: number) => FailedSeed | null): Verdict {
  if (first === null) return { caught: null, seeds: SEEDS_MAX }
  const seeds = first.seed - FIRST_SEED + 1
  const unsound = withoutBug(first.seed)
  return unsound === null ? { caught: first.invariant, seeds } : { caught: null, seeds, unsound }
}
