import type { Status } from './status.ts'

/** Returns the key for idempotence that the handler of a job gets. */
export function runIdOfJob({ id, addedAt, runId }: Pick<Status, 'id' | 'addedAt' | 'runId'>): string {
  return runId ?? `${id}@${addedAt.toString(36)}`
}
