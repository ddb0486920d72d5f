import { DELAY_COUNTERS } from '../queues/counters.ts'

/** Events that a batch of runs with share groups must have had. Without them it proves nothing. */
export const SHARE_COUNTERS = {
  ...DELAY_COUNTERS,
  recordsAcquired: 'must',
  recordsAcquiredAgain: 'must',
  recordBackoffsKept: 'must',
  sessionLocksRenewed: 'must',
  sessionLocksLost: 'must',
  groupLimitsReached: 'must',
  groupLettersWritten: 'must',
  unfinishedRecordsDeleted: 'must',
  groupsReset: 'must',
  backlogsBeside: 'must',
  originalsLate: 'must',
  fullDisksFreed: 'must',
  groupsDrained: 'must',
} as const satisfies Record<string, 'must' | 'may'>
