// Finds a job by what is known of it, in whichever row it is.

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

/** With a run id it is that very job, whichever has the id now. */
export function jobOf(
  reader: Reader,
  { id = '', runId }: { readonly id?: string; readonly runId?: string },
): Status | undefined {
  const holder = reader.status(id.toWellFormed())
  return runId === undefined || (holder && runIdOfJob(holder)) === runId ? holder : jobOfRun(reader, runId)
}

/** Undefined: it is gone. */
export function jobWithFamily(reader: Reader, id: string, family: number): Status | undefined {
  const holder = reader.status(id)
  const job = holder?.children?.number === family ? holder : jobOfAlias(reader, ALIAS.family(family))
  return job?.children?.number === family ? job : undefined
}

export type Child = Status & { readonly parent: Parent }

/** Returns the job of a link from another queue. */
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

/** Returns the ranks of the aliases of the jobs that were sent with an id and are set aside. */
function namesakeRanks({ table }: Store, id: string): [first: number, end: number] {
  if (table.count('aliases') === 0) return [0, 0]
  const [hash] = hashOf('status', id)
  return [table.countUpTo('aliases', hash - 1), table.countUpTo('aliases', hash)]
}

export function hasNamesakes(store: Store, id: string): boolean {
  const [first, end] = namesakeRanks(store, id)
  return end > first
}

/** Resolves with the rows of up to `max` of those, the newest first. */
export async function namesakesOf(store: Store, id: string, max: number): Promise<string[]> {
  const [first, end] = namesakeRanks(store, id)
  const rows = store.table.slice('aliases', Math.max(first, end - max), end).reverse()
  const aliases = await Array.fromAsync(rows, row => store.valueAt<Alias>(row, 'alias'))
  return aliases.flatMap(alias => alias?.id ?? [])
}

/** A repeating job may have thousands of dead runs, so only the newest are read. */
export const NAMESAKES_READ = 20

/** Resolves with the job that a user means by an id: an unfinished one, or else the newest. */
export async function jobMeantBy(
  store: Store,
  id: string,
  prefersSuccessor = false,
): Promise<Status | undefined> {
  const holder = await store.read(reader => {
    const job = reader.status(id)
    return (prefersSuccessor && successorOf(reader, job)) || job
  })
  if ((holder !== undefined && !isFinished(holder)) || !hasNamesakes(store, id)) return holder
  const rows = await namesakesOf(store, id, NAMESAKES_READ)
  const others = await Array.fromAsync(rows, row => store.read(reader => reader.status(row)))
  return others.find(one => one !== undefined && !isFinished(one)) ?? holder ?? others[0]
}
