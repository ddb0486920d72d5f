// The flows of queues that were restored. Each of those may be of another moment.

import type { ChildrenPage } from 'dmq-wire/rest/flow-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { Taken } from 'dmq-wire/rest/take-schemas'
import { excused } from '../excuses.ts'
import { type FlowInvariants, jobsIn, runIdIn } from '../invariants/flows.ts'
import { violated } from '../invariants/violation.ts'
import { changeAll } from '../queues/bulk-changes.ts'
import type { QueueCalls } from '../queues/queue-calls.ts'
import { DRAIN_MS, statusOf, unrestOf } from './unrest.ts'

const LOCK_MS = 600_000
const AGAIN_MS = 500

export type RestoredQueues = Pick<QueueCalls, 'ask' | 'askOnce'> & {
  readonly timeline: { readonly now: number }
  pass(ms: number): Promise<void>
}

/** Retries the dead jobs, and completes each job that can run. A job may run again here, but no parent may run early or wait for ever. */
export async function finishRestoredFlows(
  cluster: RestoredQueues,
  queues: readonly string[],
  judge: FlowInvariants,
  parentHasRun: () => void,
): Promise<void> {
  const { ask } = cluster
  const roots = new Map<string, JobStatus | null>()
  for (const { root } of judge.flows) roots.set(root.id, await statusOf(cluster, root))
  let requests = 0
  const runSome = async (queue: string): Promise<void> => {
    const take = { worker: 'restored', request: `${++requests}`, max: 100, lockMs: LOCK_MS }
    const { results } = await ask<{ results: { taken: Taken }[] }>(queue, 'tracked/change', {
      changes: [{ take }],
    })
    for (const { status, headers } of results[0]!.taken.jobs) {
      const { id, lock, children } = status
      const rootId = judge.flowOf(id).root.id
      const root = roots.get(rootId)
      if (id === rootId && root?.isCancelled) violated('Q28', `${id} runs, and was restored as cancelled`)
      if (!excused('restore-has-other-send', root != null && root.runId !== judge.runIdOf(rootId), rootId))
        judge.hasRunId(id, runIdIn(headers))
      excused('restored-job-runs-again', judge.isCompleted(id), id)
      const page =
        children && (await cluster.askOnce<ChildrenPage>('POST', `queues/${queue}/tracked/children`, { id }))
      excused('restored-parent-is-gone', page === null, id)
      if (page) {
        judge.toldOf(id, page.children)
        parentHasRun()
      }
      const result = `${id} after a restore`
      judge.completing(id, result)
      await ask(queue, 'tracked/change', { changes: [{ end: { id, lock, outcome: 'completed', result } }] })
    }
  }

  const untilAtRest = async (): Promise<void> => {
    const end = cluster.timeline.now + DRAIN_MS
    for (const job of judge.flows.flatMap(({ root }) => jobsIn(root)).reverse())
      for (let why = await unrestOf(cluster, job); why !== null; why = await unrestOf(cluster, job)) {
        if (cluster.timeline.now > end) violated('Q24', `not within ${DRAIN_MS} ms of a restore: ${why}`)
        for (const queue of queues) await runSome(queue)
        await cluster.pass(AGAIN_MS)
      }
  }

  // A retry sends links again, and would hide that a parent was stuck.
  await untilAtRest()
  for (const queue of queues) await changeAll(cluster, queue, 'retry', 'dead')
  await untilAtRest()
}
