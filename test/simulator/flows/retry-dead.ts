import type { ChangedJobs } from '../../../src/shared/protocol/rest/bulk-schemas.ts'
import type { QueueCalls } from '../queues/queue-calls.ts'

/** A bulk retry of all dead jobs. It ends at the first request that fails. */
export async function retryDead(calls: Pick<QueueCalls, 'askOnce'>, queue: string): Promise<void> {
  for (let after: string | null | undefined; after !== null;) {
    const body: object = { action: 'retry', state: 'dead', after }
    after = (await calls.askOnce<ChangedJobs>('POST', `queues/${queue}/change-jobs`, body))?.next ?? null
  }
}
