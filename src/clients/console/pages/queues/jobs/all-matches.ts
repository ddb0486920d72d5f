// Counts and changes all jobs that match, through as many requests as that takes.

import { printable } from '../../../../../shared/base/printable.ts'
import type { Phase } from '../../../../../shared/protocol/rest/job-phases.ts'
import type { DeadFilter, Redriven } from '../../../../../shared/protocol/rest/letter-schemas.ts'
import { redriveAll } from '../../../../../shared/protocol/rest/queue-counts.ts'
import { requestOf } from '../../../../../shared/protocol/rest/request.ts'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { ofGroup, send, write } from '../../../api/client.ts'
import { count, some } from '../../../text/numbers.ts'
import type { Action } from './actions.ts'

const COUNTED_AT_ONCE = 1_000

export type Bulk = {
  readonly queue: string
  readonly action: Action
  readonly phases: readonly Phase[]
  readonly filter: DeadFilter | undefined
}

/** A purge drops a million jobs as fast as one. It has no filter, and takes the blocked jobs with the available ones. */
export function isPurge({ action, phases, filter }: Bulk): boolean {
  return action.name === 'remove' && filter === undefined && phases.length === 1
}

async function purge({ queue, phases: [state] }: Bulk, dryRun: boolean): Promise<number> {
  const body = state === 'dead' ? { dead: true, dryRun } : { state: state!, dryRun }
  const { jobs, scheduled, dead, completed = 0 } = await write(routes.purgeQueue, { ...ofGroup(queue), body })
  return jobs + scheduled + dead + completed
}

/** `phases`: those of the bulk whose jobs the queue can change. `inStates`: the count of all jobs in them. */
export async function countAll(
  bulk: Bulk,
  phases: readonly Phase[],
  inStates: number | null,
  signal: AbortSignal,
): Promise<number | null> {
  if (isPurge(bulk)) return purge(bulk, true)
  if (bulk.filter === undefined) return inStates
  let sum = 0
  for (const phase of phases) {
    let after: string | undefined
    do {
      const { found, next } = await countPage(bulk, phase, after, signal)
      sum += found
      after = next ?? undefined
    } while (after !== undefined)
  }
  return sum
}

async function countPage(
  { queue, filter }: Bulk,
  state: Phase,
  after: string | undefined,
  signal: AbortSignal,
): Promise<{ readonly found: number; readonly next: string | null }> {
  const { params, query: named } = ofGroup(queue)
  if (state === 'dead') {
    const query = { ...named, ...filter, before: after }
    const { count: found, next } = await send(requestOf(routes.countReasons, { params, query }), { signal })
    return { found, next }
  }
  const query = { ...named, ...filter, state, after, limit: COUNTED_AT_ONCE }
  const { jobs, next } = await send(requestOf(routes.searchJobs, { params, query }), { signal })
  return { found: jobs.length, next }
}

/** Resolves with the outcome in words. `append`: a dead job whose record is deleted is sent from its dead letter. */
export async function changeAll(
  bulk: Bulk,
  append: boolean,
  onProgress: (text: string) => void,
): Promise<string> {
  const { queue, action, phases, filter } = bulk
  if (isPurge(bulk)) return `${some(await purge(bulk, false), 'job')} ${action.done}.`

  let changed = 0
  let spared = 0
  const tell = (jobs: number): void => onProgress(`${some(jobs, 'job')} ${action.done} so far.`)
  for (const state of phases.filter(phase => phase !== 'dead')) {
    let after: string | undefined
    do {
      const body = { action: action.name, state, filter, after }
      const page = await write(routes.changeJobs, { ...ofGroup(queue), body })
      changed += page.changed
      spared += page.spared
      after = page.next ?? undefined
      tell(changed)
    } while (after !== undefined)
  }
  const how = action.name === 'remove' ? { drop: true } : { append }
  const dead = phases.includes('dead')
    ? await redriveAll(
        next =>
          write(routes.redriveQueue, {
            ...ofGroup(queue),
            body: { ...how, filter, next: next ?? undefined },
          }),
        sums => tell(changed + takenBy(sums)),
      )
    : null
  return [
    `${some(changed + (dead === null ? 0 : takenBy(dead)), 'job')} ${action.done}.`,
    spared > 0 && `Left, since they are the next runs of job schedulers: ${count(spared)}.`,
    ...(dead === null ? [] : leftBy(dead)),
  ]
    .filter(Boolean)
    .join(' ')
}

function takenBy({ reopened, appended, dropped = 0 }: Redriven): number {
  return reopened + appended + dropped
}

function leftBy({ deleted, unusable, idTaken = 0, stalled }: Redriven): (string | false)[] {
  return [
    deleted > 0 && `Still dead, since their records are deleted: ${count(deleted)}.`,
    idTaken > 0 && `Still dead, since unique jobs with the same ids are unfinished: ${count(idTaken)}.`,
    unusable > 0 &&
      `Still dead, since their dead letters have no copy that the topic accepts: ${count(unusable)}.`,
    stalled !== null && `It has ended early: ${printable(stalled)}.`,
  ]
}
