/** Events that a batch of runs with tiered topics must have had. Without them it proves nothing. */
export const TIER_COUNTERS = {
  segmentsCommitted: 'must',
  remoteRecordsRead: 'must',
  logsResumed: 'must',
  requestsFailed: 'must',
  uploadsLate: 'must',
  objectsDeleted: 'must',
  objectsDamaged: 'must',
  objectsReplaced: 'must',
  tiersAdopted: 'must',
  tiersSwitchedOff: 'must',
  abortsTiered: 'must',
  tiersSettled: 'must',
  snapshotsRestored: 'must',
  volumesMountedLate: 'must',
  keptLogsTakenBack: 'may',
  missingRecordsNamed: 'may',
} as const satisfies Record<string, 'must' | 'may'>
