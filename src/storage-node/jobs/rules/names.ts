// The run id is the job, and the id is its name. A row is found by the name, so of several jobs with one name all but one are *set aside*:
// their rows are named after their run ids. *Aliases* are small rows that lead to such a job from what else is known of it.

import type { Parent } from './family.ts'
import type { Status } from './status.ts'

/** No sender may choose an id that begins with this. */
export const ASIDE_PREFIX = 'dmq~'

/** Returns the id with which a job was sent. */
export function givenIdOf({ id, formerId = id }: Pick<Status, 'id' | 'formerId'>): string {
  return formerId
}

/** Returns the key for idempotence that the handler of a job gets. */
export function runIdOfJob(job: Pick<Status, 'id' | 'formerId' | 'addedAt' | 'serial' | 'runId'>): string {
  const { addedAt, serial, runId } = job
  if (runId !== undefined) return runId
  return `${givenIdOf(job)}@${addedAt.toString(36)}${serial === undefined ? '' : `_${serial.toString(36)}`}`
}

/** Returns the ids that a run id tells by itself. */
export function idsInRunId(runId: string): string[] {
  const at = runId.lastIndexOf('@')
  return at > 0 ? [runId.slice(0, at), runId] : [runId]
}

/** Names the records with its data, result and log. They stay where they are when its row moves. */
export function partsIdOf({ id, serial, partsId }: Pick<Status, 'id' | 'serial' | 'partsId'>): string {
  return partsId ?? (serial === undefined ? id : `\0${serial.toString(36)}`)
}

/** Returns the same job in the row with this id. */
export function withId<Job extends Status>(job: Job, id: string): Job {
  const givenId = givenIdOf(job)
  const partsId = job.serial === undefined ? partsIdOf(job) : undefined
  return { ...job, id, formerId: id === givenId ? undefined : givenId, partsId }
}

export const ALIAS = {
  /** These are sorted by the ids with which their jobs were sent. */
  namesake: (id: string): string => `n ${id}`,
  run: (runId: string): string => `r ${runId}`,
  family: (number: number): string => `f ${number}`,
  child: ({ queue, token }: Pick<Parent, 'queue' | 'token'>): string => `c ${token} ${queue}`,
} as const

const NONE: readonly string[] = []

/** Most jobs need none. */
export function aliasesOf({ id, formerId, runId, parent, children }: Status): readonly string[] {
  if (formerId === undefined)
    return runId === undefined || runId === id || idsInRunId(runId)[0] === id ? NONE : [ALIAS.run(runId)]
  return [
    ALIAS.namesake(id),
    ...(parent === undefined ? [] : [ALIAS.child(parent)]),
    ...(children === undefined ? [] : [ALIAS.family(children.number)]),
  ]
}
