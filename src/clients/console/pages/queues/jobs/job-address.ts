// How a link, a request and a command name one job.

import { commandLine } from '../../../../../shared/base/command-line.ts'
import type { FoundJob, WhichJob } from '../../../../../shared/protocol/rest/one-job-schemas.ts'
import type { Route } from '../../../state/route.ts'

const POSITION = /^(\d{1,7}):(\d{1,15})$/

/** `job`: an id, or a position such as `0:250`. `by`: it is an id or a run id, whatever it looks like. `letter`: where the search for its dead letter begins. */
export type JobAddress = {
  readonly job: string
  readonly by: 'id' | 'run' | null
  readonly letter?: string | undefined
}

/** Plain jobs may share an id, so their position names them. A tracked job gets another position with each retry. */
export function addressOf({ id, runId, status, partition, offset, before }: FoundJob): JobAddress {
  if (runId !== undefined && (partition ?? -1) < 0) return { job: runId, by: 'run' }
  const isByPosition = offset !== null && (status === undefined || id === null)
  if (isByPosition) return { job: `${partition}:${offset}`, by: null, letter: before }
  const job = status?.id ?? id ?? ''
  return { job, by: POSITION.test(job) ? 'id' : null }
}

export function whichOf({ job, by, letter }: JobAddress): WhichJob {
  if (by === 'run') return { runId: job }
  const [, partition, offset] = (by === null && POSITION.exec(job)) || []
  if (offset === undefined) return { id: job }
  return { partition: Number(partition), offset: Number(offset), ...(letter && { before: letter }) }
}

export function addressIn({ job, by, letter }: Route['query']): JobAddress | null {
  return job === undefined ? null : { job, by: by === 'id' || by === 'run' ? by : null, letter }
}

export function keyOf(found: FoundJob): string {
  const { job, by } = addressOf(found)
  return `${found.topic ?? ''} ${by} ${job}`
}

export function commandOf(verb: string, queue: string, found: FoundJob): string {
  const { job, by } = addressOf(found)
  if (by === 'run') return commandLine(`job ${verb}`, [queue], { '--run': job })
  return commandLine(`job ${verb}`, [queue, job], { '--id': by !== null })
}

/** Its id needs READ on the topic. */
export function titleOf(found: FoundJob): string {
  return found.id ?? (addressOf(found).job || 'not shown')
}
