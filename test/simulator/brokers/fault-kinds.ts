/** Faults that strike storage nodes. */
export const BROKER_FAULT_KINDS = [
  'kill',
  'flicker',
  'powerFailure',
  'rackOutage',
  'blackout',
  'pause',
  'stillFollower',
  'cleanStop',
  'rollingRestart',
  'stopTwice',
  'longAbsence',
  'lateRegistration',
  'lostDisk',
  'missingVolume',
  'cutFromController',
  'cutFromMetadata',
  'cutFromBrokers',
  'cutFromCluster',
  'cutOneWay',
  'slow',
  'controllerToo',
  'strandProposer',
  'overtakeProposal',
  'strikeMove',
] as const

/** Faults of their disks. A run has all of them, or none. */
export const DISK_FAULT_KINDS = [
  'failedCall',
  'fullDisk',
  'lowDisk',
  'badReads',
  'damagedRecords',
  'damagedJournal',
  'damagedCheckpoint',
  'stuckDisk',
] as const

export type DiskFaultKind = (typeof DISK_FAULT_KINDS)[number]
export type BrokerFaultKind = (typeof BROKER_FAULT_KINDS)[number] | DiskFaultKind
