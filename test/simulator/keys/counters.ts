/** Events that a batch of runs with a fair queue must have had. Without them it proves nothing. */
export const KEY_COUNTERS = {
  fairChoices: 'must',
  sendsBehindRecords: 'must',
  keysPaused: 'must',
  keysHeld: 'must',
  keysFull: 'must',
  keysFullForOtherQueues: 'must',
} as const satisfies Record<string, 'must' | 'may'>
