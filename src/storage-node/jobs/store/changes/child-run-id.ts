import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import { idHash } from '../../log/id-hash.ts'

/** A retry or a restore may add a child again. With a run id from a clock, its handler would take it for other work. */
export function withRunId(child: Descendant, parentQueue: string, parentRunId: string): Descendant {
  const [hash] = idHash(Buffer.from(`${parentQueue} ${child.queue} ${parentRunId}`))
  const runId = `${child.id.toWellFormed()}@${hash.toString(36)}`
  return { ...child, past: { attempts: 0, starts: 0, runId, ...child.past } }
}
