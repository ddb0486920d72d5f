import { SCHEDULE_HEADERS } from '../../shared/protocol/kafka/scheduled-record.ts'
import { NAME_HEADER } from '../../shared/protocol/rest/tracked-limits.ts'
import { idBeside } from '../queues/tracked/status.ts'

type Position = { readonly partition: number; readonly offset: number }
type Headers = readonly { readonly name: string; readonly value: unknown }[]

/** Returns the id of a job as its handler sees it. A record that another producer has written is named by its position. */
export function jobIdOf(headers: Headers, { partition, offset }: Position): string {
  const value = headers.findLast(({ name }) => name === SCHEDULE_HEADERS.id)?.value
  return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : `${partition}-${offset}`
}

export function jobNameOf(headers: Headers): string | null {
  const value = headers.findLast(({ name }) => name === NAME_HEADER)?.value
  return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : null
}

/** True if a status with `id` can be that of the record with `recordId` at this position. */
export function isStatusIdOf(id: string, recordId: string, position: Position): boolean {
  return id === recordId || id === idBeside(recordId, position)
}
