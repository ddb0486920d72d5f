/** Events that a batch of runs with a clone must have had. Without them it proves nothing. */
export const CLONE_COUNTERS = {
  clonedControllersRefused: 'must',
  clonedBrokersRefused: 'must',
  topicsDeletedInClone: 'must',
} as const satisfies Record<string, 'must' | 'may'>
