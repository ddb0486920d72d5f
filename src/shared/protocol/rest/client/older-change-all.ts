// Nodes before release 0.8 take a purge, the dead jobs and each other state by a request of its own, and count nothing ahead.

import { phasesToChange, totalOf } from '../bulk-counts.ts'
import type { ChangedJobs, ChangeJobsBody, Purged } from '../bulk-schemas.ts'
import type { Phase } from '../job-phases.ts'
import type { PurgeBody } from '../purge-schemas.ts'
import { type Change, type ChangeSums, changeAll, NOTHING_CHANGED, withPage } from './change-all.ts'

export type OlderCalls = {
  change(body: ChangeJobsBody): Promise<ChangedJobs>
  purge(body: PurgeBody): Promise<Purged>
  /** Counts the jobs of one phase for a dry run, or changes the dead ones. */
  other(phase: Phase): Promise<Omit<ChangedJobs, 'next'>>
}

/** A job that moves meanwhile mostly goes to a later one. */
const ORDER: readonly Phase[] = [
  'scheduled',
  'blocked',
  'retrying',
  'available',
  'running',
  'completed',
  'dead',
]

/** Does what {@link changeAll} does, at a node of any release. */
export function changeAllAnywhere(
  calls: OlderCalls,
  change: Change,
  onProgress: (sums: ChangeSums) => void,
): Promise<ChangeSums> {
  let done = NOTHING_CHANGED
  const noteProgress = (sums: ChangeSums): void => {
    done = sums
    onProgress(sums)
  }
  return changeAll(calls.change, change, noteProgress).catch(async error => {
    if (!isOlderNode(error)) throw error
    const rest = await olderChangeAll(calls, change)
    // During an upgrade a newer node may have served the first requests. The jobs that it has left are met again.
    const { changed, counts, mayMiscount, flows } = change.dryRun === true ? NOTHING_CHANGED : done
    return withPage({ ...NOTHING_CHANGED, changed, counts, mayMiscount, flows }, rest)
  })
}

function isOlderNode({ code, message }: { readonly code?: string; readonly message: string }): boolean {
  return (
    code === 'NOT_FOUND' ||
    (code === 'INVALID_REQUEST' && /^(body\b.*)?\b(action|dryRun)\b|one without dead jobs/.test(message))
  )
}

async function olderChangeAll(
  calls: OlderCalls,
  { action, state, filter, dryRun }: Change,
): Promise<ChangeSums> {
  if (action === 'purge' && filter === undefined) {
    const counts = await purgeAll(calls, purgeBodyOf(state), dryRun === true)
    return { ...NOTHING_CHANGED, changed: totalOf(counts), counts }
  }
  let sums = NOTHING_CHANGED
  for (const phase of ORDER.filter(one => phasesToChange(action, state).includes(one))) {
    const { changed, spared, staysDead } = await (dryRun === true || phase === 'dead'
      ? calls.other(phase)
      : changeAll(calls.change, {
          action: action === 'retry' ? action : 'remove',
          state: phase,
          ...(filter && { filter }),
        }))
    const name = phase === 'scheduled' || phase === 'completed' || phase === 'dead' ? phase : 'jobs'
    sums = withPage(sums, {
      changed,
      spared,
      counts: { ...NOTHING_CHANGED.counts, [name]: changed },
      ...(staysDead && { staysDead }),
    })
  }
  return sums
}

/** It uses the words that a node of release 0.6 knows. */
function purgeBodyOf(state: Change['state']): PurgeBody {
  if (state === 'dead' || state === 'failed') return { dead: true }
  return state === 'unfinished' || state === 'all' ? {} : { state: state === 'retrying' ? 'waiting' : state }
}

/** It asks again for as long as the number of jobs falls, and resolves with what the queue had at first. */
async function purgeAll({ purge }: OlderCalls, body: PurgeBody, isDryRun: boolean): Promise<Purged> {
  const first = await purge({ ...body, dryRun: true })
  for (let left = totalOf(first); !isDryRun; )
    try {
      const last = await purge({ ...body, dryRun: false })
      return totalOf(last) < totalOf(first) ? first : last
    } catch (error) {
      const { code, isOutcomeUnknown } = error as { code?: string; isOutcomeUnknown?: boolean }
      const now =
        code === 'COMMIT_TIMEOUT' || isOutcomeUnknown === true
          ? totalOf(await purge({ ...body, dryRun: true }))
          : left
      if (now >= left) throw error
      left = now
    }
  return first
}
