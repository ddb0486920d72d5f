import { stateOfPurge } from '../../shared/protocol/rest/bulk-counts.ts'
import { changeAllAnywhere, type OlderCalls } from '../../shared/protocol/rest/client/older-change-all.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { QueueError } from './errors.ts'
import { askQueue, type NamedQueue } from './job-info.ts'
import { keyInRequest } from './key-in-request.ts'
import { keysNeedUpgrade, removeDead } from './older-nodes.ts'
import { CHANGE_MS } from './queue-control.ts'
import type { PurgeOptions, Queue } from './types.ts'

/** Resolves with the number of the jobs that are dropped. */
export async function purge(queue: NamedQueue & Queue<unknown>, options: PurgeOptions): Promise<number> {
  const { state, key } = options
  const calls: OlderCalls = {
    change: body => askQueue(queue, routes.changeJobsAtStorage, { body }, CHANGE_MS),
    purge: body => askQueue(queue, routes.purgeQueueAtStorage, { body }, CHANGE_MS),
    other: () => removeDead(queue, key),
  }
  const change = {
    action: 'purge',
    state: stateOfPurge(state),
    ...(key !== undefined && { filter: keyInRequest(key) }),
  } as const
  let dropped = 0
  try {
    return (await changeAllAnywhere(calls, change, ({ changed }) => (dropped = changed))).changed
  } catch (cause) {
    if (dropped === 0 && key !== undefined) keysNeedUpgrade(cause)
    if (dropped === 0) throw cause
    const { code, message } = cause as QueueError
    throw new QueueError(code, `the purge has dropped ${dropped} jobs, and others may be left: ${message}`, {
      cause,
    })
  }
}
