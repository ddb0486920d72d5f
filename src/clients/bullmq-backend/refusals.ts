// Errors. Applications and BullMQ itself tell some of them by their messages, so those are worded as with Redis.

import type { IQueueBackend } from 'bullmq'
import { QueueError } from '../queue-library/errors.ts'

export function unsupported(what: string, advice: string): QueueError {
  return new QueueError('UNSUPPORTED', `DMQ does not support ${what}. ${advice}`)
}

export function noFlows(what: string): QueueError {
  return unsupported(`flows (${what})`, 'Let each job add the next, or keep this queue on Redis')
}

export function noLifo(): QueueError {
  return unsupported('lifo', 'Give urgent jobs no priority, and the others one')
}

export function missingJob(id: string, command: string): QueueError {
  return new QueueError('UNKNOWN_JOB', `Missing key for job ${id}. ${command}`)
}

export function missingLock(id: string, command: string): QueueError {
  return new QueueError('LOCK_LOST', `Missing lock for job ${id}. ${command}`)
}

export function otherLock(id: string, command: string): QueueError {
  return new QueueError('LOCK_LOST', `Lock mismatch for job ${id}. Cmd ${command} from active`)
}

export function notInState(id: string, state: string, command: string): QueueError {
  return new QueueError('WRONG_JOB_STATE', `Job ${id} is not in the ${state} state. ${command}`)
}

const refusing = (what: string) => (): Promise<never> => Promise.reject(noFlows(what))

/** No job has children, so what asks for them gets none: Bull Board does that for every job. */
export const FLOWS = {
  addFlow: refusing('FlowProducer'),
  moveToWaitingChildren: refusing('moveToWaitingChildren'),
  removeUnprocessedChildren: refusing('removeUnprocessedChildren'),
  removeChildDependency: refusing('removeChildDependency'),
  getDependencyCounts: async (_id, types) => types.map(() => 0),
  getDependencies: async () => ({ processed: {}, unprocessed: [], ignored: {}, failed: [] }),
  getProcessedChildrenValues: async () => ({}),
  getIgnoredChildrenFailures: async () => ({}),
  paginate: async () => ({ cursor: '0', items: [], total: 0, jobs: [] }),
} satisfies Partial<IQueueBackend>
