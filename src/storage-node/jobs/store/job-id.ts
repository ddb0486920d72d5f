import { firstCharacters } from 'dmq-wire/base/characters'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { NAME_HEADER, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { fingerprint } from '../../../shared/io/fingerprint.ts'
import type { Position } from '../rules/attempt.ts'
import { ASIDE_PREFIX } from '../rules/names.ts'
import { idBeside } from '../rules/status.ts'

export type Headers = readonly { readonly name: string; readonly value: unknown }[]

/** Returns the last header with a name, as text. */
export function headerText(headers: Headers, name: string): string | undefined {
  const value = headers.findLast(header => header.name === name)?.value
  return typeof value === 'string' || Buffer.isBuffer(value) ? value.toString() : undefined
}

/** Returns the id of a job as its handler sees it. A record that another producer has written is named by its position. */
export function jobIdOf(headers: Headers, { partition, offset }: Position): string {
  return headerText(headers, SCHEDULE_HEADERS.id) ?? `${partition}-${offset}`
}

/** All records of one job have the same run id, and so have its status and its dead letters. */
export function runIdIn(headers: Headers, position: Position): string {
  const runId = headerText(headers, SCHEDULE_HEADERS.runId) ?? jobIdOf(headers, position)
  return firstCharacters(runId, STATUS_LIMITS.runIdLength)
}

export function jobNameOf(headers: Headers): string | null {
  return headerText(headers, NAME_HEADER) ?? null
}

/** True if a status with `id` can be that of the record with `recordId` at this position. */
export function isStatusIdOf(id: string, recordId: string, position: Position): boolean {
  return id === recordId || id === idBeside(recordId, position)
}

/** Leaves room for the prefix and a fingerprint within the longest id. */
const RUN_ID_KEPT = 400

/** Returns the name of the row of a job that is set aside. */
export function asideIdOf(runId: string): string {
  if (runId.length <= RUN_ID_KEPT) return `${ASIDE_PREFIX}${runId}`
  return `${ASIDE_PREFIX}${runId.slice(0, RUN_ID_KEPT).toWellFormed()}~${fingerprint(runId)}`
}
