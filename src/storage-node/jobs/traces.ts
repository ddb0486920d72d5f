// A job has another identity in each source. These tell a list that it has shown one already.

import { SCHEDULE_HEADERS } from '../../shared/protocol/kafka/scheduled-record.ts'
import type { Traces } from '../../shared/protocol/peers/bulk-messages.ts'
import { NO_PARTITION } from '../../shared/protocol/rest/job-limits.ts'
import { idBeside } from '../queues/tracked/status.ts'
import type { Found } from './source.ts'

/** `own`: what it leaves behind where it is now. `asked`: all that it may have left in this source or an earlier one. */
export function tracesOf(
  { job, source, letters: [letter], listed }: Found,
  queue: string,
): { readonly own: Traces; readonly asked: Traces } {
  const { id, status, partition, offset, phase, dueAt, record } = job
  const recordAt = (
    topic: string,
    place: { readonly partition: number; readonly offset: number },
  ): Pick<Traces, 'record'> => ({
    record: { partition: `${place.partition} ${topic}`, offset: place.offset },
  })
  if (status !== undefined) {
    const { origin } = listed ?? {}
    const names = [`status ${status.runId ?? status.id}`]
    if (origin === undefined) return { own: { names }, asked: { names } }
    const suffix = idBeside('', origin)
    const sentId = status.id.endsWith(suffix) ? status.id.slice(0, -suffix.length) : status.id
    const all = { names: [...names, delayedName(sentId, origin.dueAt)], ...recordAt(queue, origin) }
    // Its record is still in the topic while a direct queue takes it in.
    return { own: { names: [...names, `origin ${origin.partition} ${origin.offset}`] }, asked: all }
  }
  if (phase === 'scheduled') {
    const traces = { names: [delayedName(id!, dueAt!)] }
    return { own: traces, asked: { names: [] } }
  }
  const wasDueAt = record?.headers.findLast(({ name }) => name === SCHEDULE_HEADERS.dueAt)?.value
  const place = recordAt(partition === NO_PARTITION ? queue : (letter?.letter.topic ?? source.name), {
    partition: partition!,
    offset: offset!,
  })
  const names = [
    `origin ${partition} ${offset}`,
    ...(typeof wasDueAt === 'string' ? [delayedName(id!, Number(wasDueAt))] : []),
  ]
  // The dead letters of a direct queue are named by the hashes of their ids, which later jobs may have too.
  return partition! < 0
    ? { own: { names: [] }, asked: { names: [] } }
    : { own: { names: [], ...place }, asked: { names, ...place } }
}

function delayedName(id: string, dueAt: number | undefined): string {
  return `delayed ${dueAt} ${id}`
}

export function textOfTraces({ names, record }: Traces): string[] {
  return record === undefined ? names : [...names, `record ${record.offset} ${record.partition}`]
}
