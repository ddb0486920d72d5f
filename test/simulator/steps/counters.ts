/** Events that a batch of runs with steps must have had. Without them it proves nothing. */
export const STEP_COUNTERS = {
  storedStepsSkipped: 'must',
  signalsTaken: 'must',
  jobsFailedInBatches: 'must',
  eventsPublished: 'must',
} as const satisfies Record<string, 'must' | 'may'>
