/** Events that a batch of runs with flows must have had. Without them it proves nothing. */
export const FLOW_COUNTERS = {
  flowsAdded: 'must',
  parentsRun: 'must',
  childrenAddedByHandlers: 'must',
  flowsRetried: 'must',
  flowsCancelled: 'must',
  flowsRedriven: 'must',
  cancelledFlowsLeftOut: 'must',
  flowsRefusedForRoom: 'must',
  handlersRefusedForRoom: 'may',
  flowJobsRemoved: 'must',
  flowQueuesPurged: 'may',
  flowsCompleted: 'must',
  restoredParentsRun: 'may',
  copiedParentsRun: 'may',
} as const satisfies Record<string, 'must' | 'may'>
