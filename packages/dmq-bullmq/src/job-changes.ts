// Changes of single jobs, and of all in a state.

import type { IQueueBackend } from 'bullmq'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { NEXT_RUN, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { removeKey } from './adding.ts'
import type { LinkTo } from './flows/add-flow.ts'
import { hasRunningDescendant } from './flows/dependencies.ts'
import { delayMsOf, jobJsonOf, priorityOf } from './job-json.ts'
import type { Link } from './link.ts'
import { stateNamed } from './lookups.ts'
import { bullmqError, missingJob, notInState, ofScheduler } from './refusals.ts'

/** What a retry by hand clears. A completed job keeps the reason of an earlier attempt. */
const RETRIED = { failed: { processedOn: '', failedReason: '' }, completed: { processedOn: '' } }

export function jobChanges(link: Link, linkTo: LinkTo) {
  async function move(command: string, given: ChangeOf<'move'>): Promise<void> {
    const { id, from } = given
    const { error, state } = await link.tryChange('manage', { move: given })
    if (error === undefined) return
    if (error.code === 'UNKNOWN_JOB' && command !== 'promote') throw missingJob(id, command)
    // Redis has no such refusal: a job that waits for a signal is delayed, and cannot be moved.
    if (state !== undefined && from?.includes(state)) throw bullmqError('JobNotInState', error.message)
    throw notInState(id, from![0]!, command)
  }

  /** On Redis, a parent that is moved with others runs without its failed children. */
  async function moveAll(given: ChangeOf<'moveAll'>): Promise<number> {
    // Cancelled jobs stay, and BullMQ keeps no cursor. If they fill a whole page, each of its calls would meet only those.
    for (let from = 0; ;) {
      const { ids, count, passed } = await link.change('manage', {
        moveAll: { ...given, leavesChildren: true, from },
      })
      if (count === 0 || ids!.length > 0) return count! > 0 ? 1 : 0
      from = passed!
    }
  }

  return {
    changeDelay: async (id, delay) =>
      move('changeDelay', {
        id,
        from: ['delayed'],
        delayMs: delayMsOf(delay),
        fields: { delay: `${delay}` },
      }),

    async changePriority(id, priority, lifo) {
      await move('changePriority', { id, priority: priorityOf(priority), ...(lifo && { lifo }) })
    },

    promote: id => move('promote', { id, from: ['delayed'] }),

    async retryFinishedJob({ id, opts }, state, { resetAttemptsMade, resetAttemptsStarted } = {}) {
      const resets = [
        ...(resetAttemptsMade ? ['attempts' as const] : []),
        ...(resetAttemptsStarted ? ['starts' as const] : []),
      ]
      return move('reprocessJob', {
        id: id!,
        from: [state],
        resets,
        fields: RETRIED[state],
        ...(opts.lifo && !opts.priority && !opts.delay && { lifo: true }),
        leavesChildren: true,
      })
    },

    async remove(id, removesChildren) {
      const status = await link.status(id)
      if (status === null) return 1
      if (status.fields[NEXT_RUN]) throw ofScheduler(id)
      const withDescendants = removesChildren && status.children !== undefined
      if (withDescendants && (await hasRunningDescendant(linkTo, link, status))) return 0
      const remove = { id: status.id, ...(withDescendants && { withDescendants }) }
      if ((await link.tryChange('manage', { remove })).error?.code === 'WRONG_JOB_STATE') return 0
      const { deduplicationId } = jobJsonOf(status, status.data!)
      if (deduplicationId !== undefined) await removeKey(link, deduplicationId, status.id)
      return 1
    },

    // All are done in one call, up to a fixed time: jobs that fail again meanwhile must not keep it going.
    async retryFinishedJobs(state = 'failed', count = STATUS_LIMITS.page, timestamp) {
      const [newest] = (await link.read({ page: { state, limit: 1, isReversed: true } })).jobs
      const before = timestamp === undefined ? (newest?.finishedAt ?? 0) : await link.clusterTimeOf(timestamp)
      while (await moveAll({ state, before, limit: pageOf(count), fields: RETRIED[state] }));
      return 0
    },

    promoteJobs: (count = STATUS_LIMITS.page) => moveAll({ state: 'delayed', limit: pageOf(count) }),

    // Unread events go before the waiting jobs, whose place they would take.
    async drain(hasDelayed) {
      for (const state of [
        ...(hasDelayed ? ['delayed' as const] : []),
        'prioritized' as const,
        'waiting' as const,
      ])
        await removeAll(link, {
          state,
          unlessField: NEXT_RUN,
          ...(state === 'prioritized' && { skipsUnread: true }),
        })
    },

    async cleanJobsByState(name, timestamp, limit) {
      const state = stateNamed(name)
      const isFinished = state === 'completed' || state === 'failed'
      const filter = {
        // A job is added at the time of its sender, and finishes at that of the cluster.
        before: isFinished ? await link.clusterTimeOf(timestamp) : Math.max(0, Math.floor(timestamp)),
        ...(!isFinished && { unlessField: NEXT_RUN }),
      }
      // BullMQ leaves the active jobs that have a lock, and here all have one.
      const ids =
        state === null || state === 'active'
          ? []
          : await removeAll(link, { state, ...filter }, limit || undefined)
      await link.tell('cleaned', { count: `${ids.length}` })
      return ids
    },

    // A job has no parts that could outlive it.
    removeOrphanedJobs: async () => 0,
    removeDeprecatedPriorityKey: async () => 0,
  } satisfies Partial<IQueueBackend>
}

function pageOf(count: number): number {
  return Math.max(1, Math.min(STATUS_LIMITS.page, Math.floor(count) || 1))
}

/** Resolves with the ids of the removed jobs. Those that come into the state meanwhile do not keep it going. */
export async function removeAll(
  link: Link,
  filter: ChangeOf<'removeAll'>,
  max = Number.POSITIVE_INFINITY,
): Promise<string[]> {
  const all: string[] = []
  for (let from = 0, left = 1, limit = max; left > 0 && all.length < limit;) {
    const { ids, count, passed } = await link.change('manage', {
      removeAll: { ...filter, from, limit: pageOf(limit - all.length) },
    })
    all.push(...ids!)
    limit = Math.min(limit, all.length + count!)
    left = count!
    from = passed!
  }
  return all
}
