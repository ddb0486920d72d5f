// The words in the messages about jobs. Their indexes are on the wire, so new ones go to the ends of their lists.

/** `missing`: no job waits with this id, or it is on its way. `changed`: it was written after the version that the request names. */
export const MOVE_RESULTS = ['moved', 'missing', 'unknown', 'changed'] as const
/** `fenced`: the batch is not in the partition, and never will be. `searching`: it does not lie before the offset of the response. */
export const SETTLE_RESULTS = ['appended', 'fenced', 'searching', 'unknown'] as const
