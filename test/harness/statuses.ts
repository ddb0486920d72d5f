// The statuses of tracked jobs as their leader has them, with more than `queue.job` shows.

import { askQueue } from '../../packages/dmq-queue/src/job-info.ts'
import { parsed, textIn } from '../../packages/dmq-queue/src/job-value.ts'
import * as routes from '../../src/shared/protocol/rest/routes.ts'

async function read(queue: any, body: object): Promise<any[]> {
  const { jobs } = await askQueue(queue, routes.readTrackedJobsAtStorage, {
    body: { ...body, withData: true },
  })
  return jobs.map(job => {
    if (job === null) return null
    const { data, lock: _, fields: __, position: ___, runId: ____, progress, result, ...status } = job
    const [value, key] = [parsed(textIn(data?.value ?? null)), textIn(data?.key ?? null)]
    return { ...status, value, key, progress: parsed(progress), result: parsed(result) }
  })
}

/** `queue`: one of `dmq-queue`. Null: there is no such job. */
export async function storedStatus(queue: object, id: string): Promise<any> {
  return (await read(queue, { ids: [id] }))[0]
}

/** Finished ones come from the newest on, and others in the order in which they run. */
export function storedStatuses(
  queue: object,
  { state, limit = 100 }: { state: string; limit?: number },
): Promise<any[]> {
  return read(queue, { page: { state, limit, isReversed: state === 'completed' || state === 'failed' } })
}

/** Returns how many dead jobs still wait for their dead letters. */
export async function countDying(queue: any): Promise<number> {
  return (await askQueue(queue, routes.describeQueueAtStorage, {})).dying
}
