/** Events that a batch of runs with copies must have had. Without them it proves nothing. */
export const COPY_COUNTERS = {
  backupsJudged: 'must',
  standbysJudged: 'must',
  finishesJudged: 'must',
  finishesRefused: 'must',
  followsJudged: 'must',
  copiesFailed: 'must',
  copiesKilled: 'must',
  copiesLostPower: 'must',
  copiesSkippedLost: 'must',
  backupsMended: 'must',
  groupsReset: 'must',
  sourcesTrimmed: 'must',
} as const satisfies Record<string, 'must' | 'may'>

export type CopyCoverage = { add(counter: keyof typeof COPY_COUNTERS, by?: number): void }
