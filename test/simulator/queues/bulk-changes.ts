// Changes of many jobs, which take several requests. Each ends at the first request that fails.

import type { ChangedJobs, ChangeJobsBody } from 'dmq-wire/rest/bulk-schemas'
import type { Redriven } from 'dmq-wire/rest/letter-schemas'
import type { BrokerRun } from '../brokers/run.ts'
import { violated } from '../invariants/violation.ts'
import type { QueueCalls } from './queue-calls.ts'

/** Resolves with whether the change has come to its end. */
export async function changeAll(
  calls: Pick<QueueCalls, 'askOnce'>,
  queue: string,
  action: ChangeJobsBody['action'],
  state: ChangeJobsBody['state'],
): Promise<boolean> {
  for (let after: string | null | undefined; after !== null;) {
    const body: object = { action, state, after }
    after = (await calls.askOnce<ChangedJobs>('POST', `queues/${queue}/change-jobs`, body))?.next
    if (after === undefined) return false
  }
  return true
}

export async function redrive({ operator, trace }: BrokerRun, queue: string) {
  const sum = { reopened: 0, cancelled: 0, isWhole: false }
  for (let body = {}; !sum.isWhole;) {
    const answer = await operator.ask('POST', `/queues/${queue}/redrive`, body)
    trace.note(0, 'redrive', () => `${queue} -> ${JSON.stringify(answer)}`)
    if (answer?.status === 500) violated('Q6', `a redrive fails: ${JSON.stringify(answer.body)}`)
    if (answer?.status !== 200) break
    const { reopened, cancelled = 0, next } = answer.body as Redriven
    sum.reopened += reopened
    sum.cancelled += cancelled
    sum.isWhole = next === null
    body = { next }
  }
  return sum
}
