// How a link, a request and a command name one job.

import { commandLine } from 'dmq-wire/base/command-line'
import type { FoundJob, WhichJob } from 'dmq-wire/rest/one-job-schemas'
import { positionText } from '../../../../../shared/base/position-text.ts'
import { href, type Route } from '../../../state/route.ts'

const POSITION = /^(\d{1,7}):(\d{1,15})$/

/** `job`: an id, or a position such as `0:250`. `by`: it is an id or a run id, whatever it looks like. */
export type JobAddress = {
  readonly job: string
  readonly by: 'id' | 'run' | null
}

/** A user who may not read the job can name it by its position. */
export function addressOf({ runId, status, partition, offset }: FoundJob): JobAddress {
  if (runId !== undefined) return { job: runId, by: 'run' }
  if (offset !== null) return { job: positionText({ partition, offset }), by: null }
  return { job: status.id, by: POSITION.test(status.id) ? 'id' : null }
}

export function whichOf({ job, by }: JobAddress): WhichJob {
  if (by === 'run') return { runId: job }
  const [, partition, offset] = (by === null && POSITION.exec(job)) || []
  if (offset === undefined) return { id: job }
  return { partition: Number(partition), offset: Number(offset) }
}

export function addressIn({ job, by }: Route['query']): JobAddress | null {
  return job === undefined ? null : { job, by: by === 'id' || by === 'run' ? by : null }
}

export function keyOf(found: FoundJob): string {
  const { job, by } = addressOf(found)
  return `${by} ${job}`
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

export function keyHref(queue: string, key: string): string {
  return href(['queues', queue, 'keys'], { key })
}
