/** Events that a batch of runs with clients must have had. Without them it proves nothing. */
export const CLIENT_COUNTERS = {
  commitsAnswered: 'must',
  recordsCopied: 'must',
  transactionsAborted: 'must',
  producersFenced: 'must',
  clientsKilled: 'must',
  clientsSilenced: 'must',
  clientsReplaced: 'must',
  requestsDelayed: 'must',
  clientsSettled: 'must',
} as const satisfies Record<string, 'must' | 'may'>

export type ClientCounter = keyof typeof CLIENT_COUNTERS
export type ClientCoverage = { add(counter: ClientCounter, by?: number): void }
