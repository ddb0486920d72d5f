/** Events that a batch of runs with shared hosts must have had. Without them it proves nothing. */
export const HOST_COUNTERS = {
  movesWithinHost: 'must',
} as const satisfies Record<string, 'must' | 'may'>
