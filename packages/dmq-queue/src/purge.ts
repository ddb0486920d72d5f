import { stateOfPurge } from 'dmq-wire/rest/bulk-counts'
import { changeAll } from 'dmq-wire/rest/client/change-all'
import { keyInRequest } from 'dmq-wire/rest/key-in-request'
import * as routes from 'dmq-wire/rest/routes'
import { QueueError } from './errors.ts'
import { askQueue, type NamedQueue } from './job-info.ts'
import { CHANGE_MS } from './queue-control.ts'
import type { PurgeOptions } from './types.ts'

/** Resolves with the number of the jobs that are dropped. */
export async function purge(queue: NamedQueue, options: PurgeOptions): Promise<number> {
  const { state, key } = options
  const change = {
    action: 'purge',
    state: stateOfPurge(state),
    ...(key !== undefined && { filter: keyInRequest(key) }),
  } as const
  let dropped = 0
  const sums = await changeAll(
    body => askQueue(queue, routes.changeJobsAtStorage, { body }, CHANGE_MS),
    change,
    ({ changed }) => (dropped = changed),
  ).catch(cause => {
    if (dropped === 0) throw cause
    const { code, message } = cause as QueueError
    throw new QueueError(code, `the purge has dropped ${dropped} jobs, and others may be left: ${message}`, {
      cause,
    })
  })
  await queue.shared.tracked(queue.name).calls.applied(sums)
  return sums.changed
}
