/** Events that a batch of runs with voters that join by themselves must have had. Without them it proves nothing. */
export const JOIN_COUNTERS = {
  disksLost: 'must',
  disksSwapped: 'must',
  swapsCalledOff: 'must',
  oldDisksBack: 'must',
  disksSetAside: 'must',
  majoritiesWiped: 'must',
  impostors: 'must',
  votersGrown: 'must',
  grownUnderOldList: 'must',
  removedStayedOut: 'must',
  removedAddedAgain: 'must',
  electedWithTwoDisks: 'must',
} as const satisfies Record<string, 'must' | 'may'>
