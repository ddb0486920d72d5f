// Finds a job by its id, its run id or its place in a flow, even if it has moved to another row.

import { hashOf } from '../log/job-keys.ts'
import type { Parent } from '../rules/family.ts'
import { ALIAS, idsInRunId, runIdOfJob } from '../rules/names.ts'
import { isFinished, type Status } from '../rules/status.ts'
import { asideIdOf } from './job-id.ts'
import type { Reader } from './reader.ts'
import type { Store } from './store.ts'
import type { Alias } from './transaction.ts'

function jobOfAlias(reader: Reader, alias: string): Status | undefined {
  const id = reader.row<Alias>('alias', alias)?.id
  return id === undefined ? undefined : reader.status(id)
}

export function jobOfRun(reader: Reader, runId: string): Status | undefined {
  const isMeant = (job: Status | undefined): boolean => job !== undefined && runIdOfJob(job) === runId
  const told = [asideIdOf(runId), ...idsInRunId(runId)].map(id => reader.status(id)).find(isMeant)
  return told ?? [jobOfAlias(reader, ALIAS.run(runId))].find(isMeant)
}

/** Given a run id, this returns exactly that job, even if another job has its id now. */
export function jobOf(
  reader: Reader,
  { id = '', runId }: { readonly id?: string; readonly runId?: string },
): Status | undefined {
  const holder = reader.status(id.toWellFormed())
  return runId === undefined || (holder && runIdOfJob(holder)) === runId ? holder : jobOfRun(reader, runId)
}

/** Returns the parent with this family number, or undefined if it no longer exists. */
export function jobWithFamily(reader: Reader, id: string, family: number): Status | undefined {
  const holder = reader.status(id)
  const job = holder?.children?.number === family ? holder : jobOfAlias(reader, ALIAS.family(family))
  return job?.children?.number === family ? job : undefined
}

export type Child = Status & { readonly parent: Parent }

/** Returns the child that was added for a link in its parent's queue. */
export function childOf(
  reader: Reader,
  id: string,
  link: Pick<Parent, 'queue' | 'token'>,
): Child | undefined {
  const isMeant = (job: Status | undefined): job is Child =>
    job?.parent?.token === link.token && job.parent.queue === link.queue
  const holder = reader.status(id)
  return isMeant(holder) ? holder : [jobOfAlias(reader, ALIAS.child(link))].find(isMeant)
}

export function successorOf(reader: Reader, job: Status | undefined): Status | undefined {
  const next = job?.successor === undefined ? undefined : reader.status(job.successor)
  return next?.isSuccessor ? next : undefined
}

/**
 * Returns the range of the alias list that points to the jobs which were sent with this id, but are stored
 * under their run ids because another job has taken the id.
 */
function sameIdRanks({ table }: Store, id: string): [first: number, end: number] {
  if (table.count('aliases') === 0) return [0, 0]
  const [hash] = hashOf('status', id)
  return [table.countUpTo('aliases', hash - 1), table.countUpTo('aliases', hash)]
}

export function hasJobsWithSameId(store: Store, id: string): boolean {
  const [first, end] = sameIdRanks(store, id)
  return end > first
}

/** Resolves with the row names of up to `max` other jobs that were sent with this id, newest first. */
export async function jobsWithSameId(store: Store, id: string, max: number): Promise<string[]> {
  const [first, end] = sameIdRanks(store, id)
  const rows = store.table.slice('aliases', Math.max(first, end - max), end).reverse()
  const aliases = await Array.fromAsync(rows, row => store.valueAt<Alias>(row, 'alias'))
  return aliases.flatMap(alias => alias?.id ?? [])
}

/** A repeating job may have thousands of dead runs, so only the newest are read. */
export const SAME_ID_JOBS_READ = 20

/**
 * Resolves with the job that a user means by an id. That is an unfinished job if there is one, and otherwise
 * the newest.
 */
export async function jobMeantBy(
  store: Store,
  id: string,
  prefersSuccessor = false,
): Promise<Status | undefined> {
  const holder = await store.read(reader => {
    const job = reader.status(id)
    return (prefersSuccessor && successorOf(reader, job)) || job
  })
  if ((holder !== undefined && !isFinished(holder)) || !hasJobsWithSameId(store, id)) return holder
  const rows = await jobsWithSameId(store, id, SAME_ID_JOBS_READ)
  const others = await Array.fromAsync(rows, row => store.read(reader => reader.status(row)))
  return others.find(one => one !== undefined && !isFinished(one)) ?? holder ?? others[0]
}
