// Counts and changes all jobs that match, through as many requests as that takes.

import type { ChangedJobs, ChangeJobsBody } from 'dmq-wire/rest/bulk-schemas'
import { type Change, type ChangeSums, changeAll } from 'dmq-wire/rest/client/change-all'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { PHASES_OF, STATE_FILTERS, type StateFilter } from 'dmq-wire/rest/job-phases'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { ofGroup, write } from '../../../api/client.ts'
import { count, some } from '../../../text/numbers.ts'
import type { Action } from './actions.ts'
import { onceApplied } from './await-flow.ts'

/** A change goes on where it was, once a new leader is there. */
const RETRY = { times: 60, ms: 500 }

export type Bulk = {
  readonly queue: string
  readonly action: Action
  readonly phases: readonly Phase[]
  readonly filter: DeadFilter | undefined
}

/** A purge reads no record. It has no filter, and takes the blocked jobs with the available ones. */
export function isPurge({ action, phases, filter }: Bulk): boolean {
  return action.name === 'remove' && filter === undefined && phases.length === 1
}

export function stateOf({ phases }: Bulk): StateFilter {
  return (
    STATE_FILTERS.find(one => PHASES_OF[one].toSorted().join() === phases.toSorted().join()) ?? phases[0]!
  )
}

function run(
  bulk: Bulk,
  more: Pick<Change, 'dryRun' | 'asOf'>,
  onProgress?: (sums: ChangeSums) => void,
  signal?: AbortSignal,
): Promise<ChangeSums> {
  const { queue, action, filter } = bulk
  const ask = async (body: ChangeJobsBody): Promise<ChangedJobs> => {
    for (let tries = 1; ; tries++)
      try {
        signal?.throwIfAborted()
        return await write(routes.changeJobs, { ...ofGroup(queue), body })
      } catch (error) {
        // A step can be repeated, also if nobody knows whether it was carried out.
        const isStep = (body.after ?? body.asOf) !== undefined
        const mayPass =
          error instanceof RequestFailed &&
          (error.mayRetry || error.isOutcomeUnknown || error.code === 'NO_ANSWER')
        if (!isStep || !mayPass || tries === RETRY.times) throw error
        await new Promise(resolve => setTimeout(resolve, RETRY.ms))
      }
  }
  return changeAll(
    ask,
    {
      action: isPurge(bulk) ? 'purge' : action.name,
      state: stateOf(bulk),
      ...(filter && { filter }),
      ...more,
    },
    onProgress,
  ).then(sums => onceApplied(queue, sums))
}

export function countMatches(bulk: Bulk, signal: AbortSignal): Promise<ChangeSums> {
  return run(bulk, { dryRun: true }, undefined, signal)
}

/** Changes the jobs that were counted, and no others. Resolves with the outcome in words. */
export async function changeMatches(
  bulk: Bulk,
  counted: ChangeSums,
  onProgress: (text: string) => void,
): Promise<string> {
  const { done } = bulk.action
  const { changed, spared, cancelled, idTaken } = await run(bulk, { asOf: counted.asOf! }, sums =>
    onProgress(`${some(sums.changed, 'job')} ${done} so far.`),
  )
  const moved = counted.changed - changed - idTaken
  return [
    `${some(changed, 'job')} ${done}.`,
    moved > 0 && `Gone or in another state by now: ${count(moved)}.`,
    spared > 0 && `Left, since they are the next runs of job schedulers: ${count(spared)}.`,
    cancelled > 0 && `Left out, since their flows are cancelled: ${count(cancelled)}.`,
    idTaken > 0 && `Still dead, since jobs with the same ids are unfinished: ${count(idTaken)}.`,
  ]
    .filter(Boolean)
    .join(' ')
}
