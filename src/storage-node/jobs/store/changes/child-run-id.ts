import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { idHash } from '../../log/id-hash.ts'

/**
 * Gives a child a run id that is derived from its parent's. A retry or a restore may add the child again, and
 * with a time-based run id its handler would take it for different work.
 */
export function withRunId(child: Descendant, parentQueue: string, parentRunId: string): Descendant {
  const [hash] = idHash(Buffer.from(`${parentQueue} ${child.queue} ${parentRunId}`))
  const runId = `${child.id.toWellFormed()}@${hash.toString(36)}`
  return { ...child, past: { attempts: 0, starts: 0, runId, ...child.past } }
}
