/** Events that a batch of runs with upgrades must have had. Without them it proves nothing. */
export const UPGRADE_COUNTERS = {
  levelsRaisedInFaults: 'must',
} as const satisfies Record<string, 'must' | 'may'>
