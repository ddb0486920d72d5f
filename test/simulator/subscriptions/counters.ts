/** Events that a batch of runs with a subscription must have had. Without them it proves nothing. */
export const SUBSCRIPTION_COUNTERS = {
  eventsRun: 'must',
  eventsParked: 'must',
  eventsOfNewTopics: 'must',
  eventsBehindCuts: 'must',
} as const satisfies Record<string, 'must' | 'may'>
