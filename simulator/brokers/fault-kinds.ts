/** Faults that strike storage nodes. */
export const BROKER_FAULT_KINDS = [
  'kill',
  'flicker',
  'powerFailure',
  'rackOutage',
  'pause',
  'cleanStop',
  'stopTwice',
  'lostDisk',
  'cutFromController',
  'cutFromMetadata',
  'cutFromBrokers',
  'cutOneWay',
  'slow',
  'controllerToo',
  'strandProposer',
  'overtakeProposal',
  'strikeMove',
] as const

/** Faults of their disks. A run has all of them, or none. */
export const DISK_FAULT_KINDS = [
  'failedWrite',
  'fullDisk',
  'damagedRecords',
  'damagedJournal',
  'stuckDisk',
] as const

export type BrokerFaultKind = (typeof BROKER_FAULT_KINDS | typeof DISK_FAULT_KINDS)[number]
