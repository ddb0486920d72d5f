import type { ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { ReadAnswer } from 'dmq-wire/rest/job-read-schemas'
import { anyStateOf, WAITING_CHILDREN } from 'dmq-wire/rest/status-limits'
import type { FlowJob } from '../invariants/flows.ts'
import type { QueueCalls } from '../queues/queue-calls.ts'

/** Without faults, all flows come to rest within this time. */
export const DRAIN_MS = 120_000

export async function statusOf(calls: Pick<QueueCalls, 'ask'>, { queue, id }: Pick<FlowJob, 'queue' | 'id'>) {
  return (await calls.ask<ReadAnswer>(queue, 'tracked/read', { ids: [id] })).jobs[0] ?? null
}

/** Null: the job has finished or is gone, or it waits only for children that have failed, or that wait for such. */
export async function unrestOf(
  calls: Pick<QueueCalls, 'ask' | 'askOnce'>,
  { queue, id }: Pick<FlowJob, 'queue' | 'id'>,
  isAwaited = false,
): Promise<string | null> {
  const status = await statusOf(calls, { queue, id })
  const state = status == null ? 'gone' : anyStateOf(status)
  if (state !== WAITING_CHILDREN)
    return !isAwaited && ['gone', 'completed', 'failed'].includes(state) ? null : `${id} is ${state}`
  // It may have finished meanwhile, and need not be kept.
  const page = await calls.askOnce<ChildrenPage>('POST', `queues/${queue}/tracked/children`, {
    id,
    state: 'open',
  })
  if (page === null) return `${id} waits, and its children are not listed`
  const { children } = page
  if (children.length === 0) return `${id} waits, and has no open child`
  for (const child of children.filter(({ hasFailed }) => !hasFailed)) {
    const why = await unrestOf(calls, child, true)
    if (why !== null) return `${id} waits, and ${why}`
  }
  return null
}
