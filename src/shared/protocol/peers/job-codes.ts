// The words in the messages about jobs. Their indexes are on the wire, so new ones go to the ends of their lists.

/** What a worker says of a job. */
export const OUTCOMES = ['accept', 'release', 'giveBack', 'reject', 'renew'] as const
/** How the attempt of a tracked job has ended whose record is accepted. */
export const ACCEPTED_ENDS = ['success', 'none', 'failure', 'last'] as const
/** What became of that. After `unknown` the request is repeated. */
export const ACKNOWLEDGE_RESULTS = ['applied', 'lockLost', 'unknown'] as const
/** `deleted`: the offset has no record any more, or another one. */
export const REOPEN_RESULTS = ['reopened', 'deleted', 'unknown'] as const
/** `missing`: no job waits with this id, or it is on its way. `changed`: it was written after the version that the request names. */
export const MOVE_RESULTS = ['moved', 'missing', 'unknown', 'changed'] as const
/** What an operator does with one job. */
export const JOB_ACTIONS = ['retry', 'remove'] as const
/**
 * `tooMany`: the partition remembers no further removed job that it has not met.
 * Only a request with `counts` is told the last two. `wasRunning`: it is removed, and a worker over HTTP had it.
 */
export const CHANGE_RESULTS = ['changed', 'tooMany', 'unknown', 'unchanged', 'wasRunning'] as const
export const FINISHED_RESULTS = ['finished', 'unfinished', 'unknown'] as const
/** `duplicate`: its id is taken. `noRoom`: the schedules of the leader are full. */
export const PUT_RESULTS = ['stored', 'duplicate', 'noRoom', 'unknown'] as const
/** `fenced`: the batch is not in the partition, and never will be. `searching`: it does not lie before the offset of the response. */
export const SETTLE_RESULTS = ['appended', 'fenced', 'searching', 'unknown'] as const
/** The jobs that a leader drops. `available` has the blocked ones too. `dying` is sent only from level 20 on. */
export const DROPPED_STATES = ['available', 'waiting', 'dying'] as const
/**
 * What has become of the record of a tracked job. `lost`: the log no longer has the record. `accepted`: by a share consumer; only a
 * request that names its runs gets that. `finished`: the queue is done with it, and does not know why.
 */
export const RECORD_FATES = ['unknown', 'waiting', 'running', 'finished', 'dead', 'lost', 'accepted'] as const
export type RecordFate = (typeof RECORD_FATES)[number]
